/**
 * Stores in PostgreSQL what consumers report about their messages. A consumer that received a
 * message may report to any node. A subscriber reports to the node that pushed the message to it.
 */

import { isOfOneCall } from '../../../../core/storage/index.ts'
import { cutError } from '../../../../core/wire/index.ts'
import type { PostgresClaim, PostgresOutcome, PostgresRemoved } from '../../../storage/index.ts'
import type { DeadLetterReason } from '../../../wire/index.ts'
import { errorOf, GIVEN_BACK, isPostponed, isUnseen, TIMED_OUT } from '../../front/dead-letters.ts'
import type { Queue } from '../../front/queue.ts'
import type { Settlements } from '../../front/queue-engine.ts'
import type {
  Extension,
  MessageAttempt,
  Rejection,
  StoredMessage,
} from '../../front/stored-message.ts'
import { PostgresJobs } from './postgres-jobs.ts'
import type { PostgresLetters } from './postgres-letters.ts'
import { type PostgresRows, retried } from './postgres-rows.ts'
import { PUSH_GRACE_SECONDS, PushedMessages } from './pushed-messages.ts'
import { TakenMessages } from './taken-messages.ts'

export class PostgresSettlements implements Settlements {
  readonly #rows: PostgresRows
  readonly #letters: PostgresLetters
  readonly pushed: PushedMessages
  /** Set only if the node takes measurements. */
  readonly taken: TakenMessages | undefined
  readonly jobs: PostgresJobs
  #onLeftFlight: (() => void) | undefined

  constructor(rows: PostgresRows, letters: PostgresLetters) {
    const { number, recentJobs, state, store, wakeUps } = rows
    const { clock } = state.env
    const meters = state.observer?.meters
    this.#rows = rows
    this.#letters = letters
    this.taken = meters && new TakenMessages(clock, meters, state.name)
    this.pushed = new PushedMessages(clock, {
      complete: ({ attempt, message, token }) =>
        this.#complete({ id: message.message_id, consumer: undefined, attempt, token }),
      fail: (stored) => this.#pushFailed(stored),
    })
    this.jobs = new PostgresJobs(state, store.jobs, {
      number,
      acknowledge: (...args) => this.acknowledge(...args),
      complete: (claim) => this.#complete(claim),
      completeAll: (claims) => this.#completeAll(claims),
      suspended: (claim, ms) => this.#acknowledged(claim, { hasKey: true, ms }, clock.monotonic()),
      changed: () => wakeUps.wakeAllNodes(),
      wakes: store.wakes,
      recent: recentJobs,
      slots: rows.slots,
      absences: rows.absences,
    })
  }

  /** Sets the listener that is called whenever a delivery has ended. */
  onLeftFlight(listener: () => void): void {
    this.#onLeftFlight = listener
  }

  acknowledge(id: string, consumer: string, attempt?: number, token?: string): Promise<boolean> {
    return (
      this.pushed.settle(id, consumer, attempt) ?? this.#complete({ id, consumer, attempt, token })
    )
  }

  async acknowledgeMany(messages: readonly MessageAttempt[], consumer: string): Promise<string[]> {
    const outcomes = await (this.pushed.size > 0
      ? Promise.all(
          messages.map(([id, attempt, token]) => this.acknowledge(id, consumer, attempt, token)),
        )
      : this.#completeAll(
          messages.map(([id, attempt, token]) => ({ id, consumer, attempt, token })),
        ))
    return messages.filter((_, index) => !outcomes[index]).map(([id]) => id)
  }

  async reject(id: string, consumer: string, rejection: Rejection): Promise<boolean> {
    const { attempt, token } = rejection
    const pushed = this.pushed.settle(id, consumer, attempt, rejection)
    if (pushed !== undefined) return pushed
    const claim = { id, consumer, attempt, token }
    if (isUnseen(rejection) && (await this.#release(claim, rejection.unreadSeconds))) return true
    const detail = rejection.detail ?? `${consumer} ${GIVEN_BACK}`
    return this.#fail(claim, 'Max retries exceeded', detail, rejection)
  }

  extend(id: string, consumer: string, { attempt, seconds, token }: Extension): Promise<boolean> {
    const { number, store } = this.#rows
    const claim = this.#claimOf(id, consumer, attempt, token)
    const pushed = this.pushed.find(id, consumer, attempt)
    if (pushed === undefined) return store.extend(number, claim, seconds)
    const wanted = seconds ?? pushed.message.options.acknowledgment_timeout_seconds
    this.pushed.extend(pushed, wanted)
    return store.extend(number, claim, wanted + PUSH_GRACE_SECONDS)
  }

  async noteProgress(
    ...[id, consumer, text, attempt, token]: Parameters<Queue['noteProgress']>
  ): Promise<boolean> {
    const { number, store } = this.#rows
    const claim = this.#claimOf(id, consumer, attempt, token)
    const noted = await store.recordProgress(number, claim, consumer, text)
    if (noted?.isJob === true) this.#rows.wakeUps.wakeAllNodes()
    return noted !== undefined
  }

  /**
   * Called when the poll has ended a delivery that a consumer on any node did not acknowledge in
   * time.
   */
  timedOut(outcome: PostgresOutcome): Promise<void> {
    if (!outcome.isCancelled) this.taken?.failed(outcome.id, undefined, TIMED_OUT.detail)
    return this.#countFailure(outcome, TIMED_OUT.reason)
  }

  /** The database identifies a pushed message by the node that holds it, not by its subscriber. */
  #claimOf(
    id: string,
    consumer: string,
    attempt: number | undefined,
    token?: string,
  ): PostgresClaim {
    const pushed = this.pushed.find(id, consumer, attempt)
    return pushed === undefined
      ? { id, consumer, attempt, token }
      : { id, consumer: undefined, attempt: pushed.attempt, token: pushed.token }
  }

  #complete(claim: PostgresClaim): Promise<boolean> {
    const { number, state, store } = this.#rows
    return retried(state, async () =>
      this.#removed(claim, await store.remove(number, claim), state.env.clock.monotonic()),
    )
  }

  async #completeAll(claims: readonly PostgresClaim[]): Promise<boolean[]> {
    const { number, state, store } = this.#rows
    const apart = () => Promise.all(claims.map((claim) => this.#complete(claim)))
    if (claims.length < 2) return apart()
    try {
      return await retried(state, async () => {
        const removed = await store.removeAll(number, claims)
        const nowMs = state.env.clock.monotonic()
        return claims.map((claim, at) => this.#removed(claim, removed[at], nowMs))
      })
    } catch (error) {
      // A claim that the server rejects must not keep the others open.
      if (isOfOneCall(error)) return apart()
      throw error
    }
  }

  #removed(claim: PostgresClaim, removed: PostgresRemoved | undefined, nowMs: number): boolean {
    if (removed === undefined) return false
    this.#acknowledged(claim, removed, nowMs)
    this.jobs.completed(claim, removed)
    this.#rows.slots.look()
    return true
  }

  #acknowledged(
    claim: PostgresClaim,
    { hasKey, ms }: { hasKey: boolean; ms: number },
    nowMs: number,
  ): void {
    const { counts, state, wakeUps } = this.#rows
    counts.add('inFlight', -1)
    this.#onLeftFlight?.()
    if (hasKey || (state.config.max_in_flight_per_key ?? null) !== null) wakeUps.wakeAllNodes()
    this.taken?.handled(claim.id, claim.consumer, ms, nowMs)
    state.tally.acknowledged({ message_id: claim.id }, ms)
  }

  /** Requeues a message that no handler has seen, without counting the attempt. */
  #release(claim: PostgresClaim, delaySeconds?: number): Promise<boolean> {
    const { counts, number, state, store, wakeUps } = this.#rows
    return retried(state, async () => {
      if (!(await store.release(number, claim, delaySeconds))) return false
      counts.move('inFlight', 'waiting')
      this.#onLeftFlight?.()
      wakeUps.wakeAllNodes()
      return true
    })
  }

  #pushFailed({
    attempt,
    deliveries,
    failure,
    message,
    rejection,
    token,
  }: StoredMessage): Promise<boolean> {
    const { detail = null, reason = 'All deliveries failed' } = failure ?? {}
    const consumers = deliveries.map(({ subscriber }) => subscriber)
    const claim = { id: message.message_id, consumer: undefined, attempt, token }
    if (rejection?.unreadSeconds) return this.#release(claim, rejection.unreadSeconds)
    return this.#fail(claim, reason, detail, rejection, consumers)
  }

  #fail(
    claim: PostgresClaim,
    why: DeadLetterReason,
    said: string | null,
    rejection: Rejection = {},
    consumers?: readonly string[],
  ): Promise<boolean> {
    const { number, state, store } = this.#rows
    const { delaySeconds, error: thrown, requeue = true } = rejection
    const reason = requeue ? why : 'Rejected by consumer'
    const detail = said && cutError(said)
    const errorJson = thrown && JSON.stringify(thrown)
    const failure = {
      reason,
      detail,
      requeue,
      delaySeconds,
      consumers,
      errorJson,
      isPostponed: isPostponed(rejection),
    } as const
    return retried(state, async () => {
      const outcome = await store.fail(number, claim, failure)
      if (outcome === undefined) return false
      const error = errorOf({ reason, detail })
      if (!outcome.isCancelled) {
        this.taken?.failed(claim.id, claim.consumer, error)
        state.tally.attemptFailed(claim.id, error, detail, claim.attempt ?? 1)
      }
      if (outcome.isDead) this.#letters.countError(claim.id, error)
      await this.#countFailure(outcome, reason, claim.consumer)
      return true
    })
  }

  async #countFailure(
    { id, isCancelled, isDead }: PostgresOutcome,
    reason: DeadLetterReason,
    consumer?: string,
  ): Promise<void> {
    const { counts, state, wakeUps } = this.#rows
    if (isCancelled) counts.add('inFlight', -1)
    else counts.move('inFlight', isDead ? 'dead' : 'waiting')
    if (isDead) state.tally.failed({ message_id: id }, reason)
    else if (!isCancelled) state.tally.requeued()
    this.#onLeftFlight?.()
    // Other messages with the same key may have been waiting for this delivery to end.
    wakeUps.wakeAllNodes()
    if (isDead)
      await Promise.all([this.#letters.added(id), this.jobs.measureEnd(id, 'failed', consumer)])
  }
}

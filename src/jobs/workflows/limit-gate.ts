/**
 * Lets the attempts of a step begin only with a permit of each of its limits, which it asks for in
 * their order. A step that gets none stores its ticket, and waits for that limit's signal as it
 * would for any other, without a worker. The earlier limits reserve its place meanwhile.
 */
import { defined, describeThrown, unlessAborted } from '../../core/base/index.ts'
import { ClientClosedError } from '../../core/client/errors.ts'
import { workflowQueue } from '../../core/wire/browser.ts'
import { mayPass } from '../client/delivery-requests.ts'
import {
  CLEANUP_LANE,
  JOB_RELAY_PREFIX,
  type LimitAnswer,
  type LimitWaiter,
  type StepLimit,
  type StepRecord,
} from '../wire/browser.ts'
import { laneOf } from './lanes.ts'
import type { StepChange, StepHost, StepMove } from './open-step.ts'
import { askLimit, Permit } from './permit.ts'
import { WorkflowDefinitionError } from './workflow-errors.ts'

/**
 * Without a signal, a step asks again when its wait has doubled, within these bounds in seconds. A
 * step in the line does so only in case the line has been lost.
 */
const IN_LINE = { min: 60, max: 900 }
const UNANSWERED = { min: 0.5, max: 30 }

type Attempt = (permits: readonly Permit[]) => Promise<StepChange | undefined>

/** The answer of the last limit that was asked, which is undefined if it cannot be reached. */
interface Taken {
  readonly limit: StepLimit
  readonly answer: LimitAnswer | undefined
}

export interface GateOptions {
  readonly limit?: StepLimit | readonly StepLimit[] | undefined
  /** Whether the step obeys only the numbers of its limit. */
  readonly skipsPause?: boolean
}

export class LimitGate {
  readonly skipsPause: boolean
  readonly #host: StepHost
  readonly #limits: readonly StepLimit[]
  /** Set while the step may be in the line. */
  #ticket: string | undefined
  #asking: AbortController | undefined

  /**
   * Returns undefined if nothing can hold the step back. Such a step does not ask, so that it does
   * not wait for a node that is down.
   */
  static of(host: StepHost, { limit, skipsPause = false }: GateOptions): LimitGate | undefined {
    if (limit === undefined) return undefined
    const limits = [limit]
      .flat()
      .filter((one) => !skipsPause || (one.concurrency ?? one.perSecond) !== undefined)
    return limits.length === 0 ? undefined : new LimitGate(host, limits, skipsPause)
  }

  private constructor(host: StepHost, limits: readonly StepLimit[], skipsPause: boolean) {
    this.skipsPause = skipsPause
    this.#host = host
    this.#limits = limits.map((limit) => ({ ...defined(limit), name: limit.name }))
  }

  /** Call it only when the delay after a failed attempt is over. */
  nextMove(waiting: StepRecord | undefined, attempt: Attempt): StepMove {
    const { history, readAt } = this.#host.store
    const wait = waiting?.limit
    const signal = wait && history.unusedSignal(JOB_RELAY_PREFIX + wait.ticket)?.place
    if (wait && this.#placeOf(waiting) >= 0 && signal === undefined && readAt < wait.ask_at)
      return { to: 'pause', until: wait.ask_at }
    const act = async () => {
      const change = await this.#pass(waiting, attempt)
      return change && { ...change, signal }
    }
    return { to: 'act', act }
  }

  /** Stops waiting for the answer to a request. */
  abort(): void {
    this.#asking?.abort()
  }

  /** Gives up the step's place. If that fails, the place expires when its turn comes. */
  leave(waiting: StepRecord | undefined): void {
    const ticket = this.#ticket ?? waiting?.limit?.ticket
    if (ticket !== undefined) void this.#leave(this.#limits, ticket)
  }

  #leave(limits: readonly StepLimit[], ticket: string): Promise<unknown> {
    const { client } = this.#host.deps
    return Promise.allSettled(
      limits.map((limit) => askLimit(client, limit, { to: 'leave', ticket })),
    )
  }

  /** Returns the index of the limit for which the step has been waiting, or -1. */
  #placeOf(waiting: StepRecord | undefined): number {
    return this.#limits.findIndex(({ name }) => name === waiting?.limit?.name)
  }

  async #pass(waiting: StepRecord | undefined, attempt: Attempt): Promise<StepChange | undefined> {
    const { deps, store } = this.#host
    const started_at = waiting?.limit === undefined ? store.now() : waiting.started_at
    const lane = this.skipsPause ? CLEANUP_LANE : laneOf(store)
    const ticket =
      waiting?.limit?.ticket ??
      `${lane}-${started_at.toFixed(3).padStart(16, '0')}-${deps.env.random.ulid()}`
    const waiter = { ticket, queue: workflowQueue(deps.workflow), run: store.message.messageId }
    const permits: Permit[] = []
    this.#ticket = ticket
    this.#asking = new AbortController()
    const { signal } = this.#asking
    const taking = this.#takeAll(permits, waiter, this.#placeOf(waiting))
    const taken = await unlessAborted(taking, signal).catch((error: unknown) => {
      if (signal.aborted) return
      for (const granted of permits.slice(0, -1)) void granted.release()
      throw error
    })
    const answer = taken?.answer
    if (answer?.isGranted && !store.isCurrent) await store.read()
    const isWanted = !signal.aborted && store.failure === undefined
    if (answer?.isGranted && isWanted && permits.every(({ isFresh }) => isFresh)) {
      this.#ticket = undefined
      return attempt(permits)
    }
    const isInLine = answer?.isGranted === false
    // A request without an answer may have been granted too.
    if (!isInLine) taking.then(() => permits.map((one) => one.release())).catch(() => {})
    if (!isWanted || !taken) return undefined
    const { max, min } = isInLine ? IN_LINE : UNANSWERED
    const limit = {
      name: taken.limit.name,
      ticket,
      failures: waiting?.attempt ?? waiting?.limit?.failures ?? 0,
      ask_at: store.now() + Math.min(max, Math.max(min, store.now() - started_at)),
      ...(answer?.isPaused && { trouble: 'paused' as const }),
      ...(!isInLine && { trouble: 'unreachable' as const }),
    }
    return { state: 'waiting', started_at, limit, postponed: waiting?.postponed }
  }

  /**
   * Asks the limits until one grants nothing.
   * @param permits Each permit is added to it before it is asked for.
   * @param reached The index of the limit for which the step has been waiting.
   */
  async #takeAll(permits: Permit[], waiter: LimitWaiter, reached: number): Promise<Taken> {
    const { signal } = this.#asking as AbortController
    for (let at = 0; ; at++) {
      const limit = this.#limits[at] as StepLimit
      const permit = new Permit(this.#host.deps, limit)
      permits.push(permit)
      const answer = await this.#take(
        permit,
        limit,
        at > 0 || reached > 0 ? { ...waiter, holdsOthers: true } : waiter,
      )
      if (answer?.isGranted === false && !signal.aborted && this.#limits.length > 1) {
        const reserving = permits.slice(0, at).map((one) => one.reserve(waiter))
        await Promise.all([
          ...reserving,
          this.#leave(this.#limits.slice(at + 1, reached + 1), waiter.ticket),
        ])
      }
      if (!answer?.isGranted || signal.aborted || at === this.#limits.length - 1)
        return { limit, answer }
    }
  }

  /** Resolves with undefined if the limit cannot be reached. */
  async #take(
    permit: Permit,
    { name }: StepLimit,
    waiter: LimitWaiter,
  ): Promise<LimitAnswer | undefined> {
    const { deps } = this.#host
    try {
      return await permit.take(waiter)
    } catch (cause) {
      if (cause instanceof ClientClosedError) throw cause
      const problem = `limit '${name}' cannot be used (${describeThrown(cause).message})`
      if (!mayPass(cause)) throw new WorkflowDefinitionError(problem, { cause })
      const reason = `${problem}, so its steps wait until it can`
      deps.adviseOnce('limit is unavailable', { reason })
      return undefined
    }
  }
}

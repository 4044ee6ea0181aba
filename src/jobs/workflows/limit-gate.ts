/**
 * Lets the attempts of a step begin only with a permit of its limit. A step that gets none stores
 * its ticket, and waits for the limit's signal as it would for any other, without a worker.
 */
import { defined, describeThrown, unlessAborted } from '../../core/base/index.ts'
import { ClientClosedError } from '../../core/client/errors.ts'
import { workflowQueue } from '../../core/wire/browser.ts'
import { isUnknownToNode, mayPass } from '../client/delivery-requests.ts'
import {
  CLEANUP_LANE,
  JOB_RELAY_PREFIX,
  type LimitAnswer,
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

type Attempt = (permit: Permit) => Promise<StepChange | undefined>

export interface GateOptions {
  readonly limit?: StepLimit | undefined
  /** Whether the step obeys only the numbers of its limit. */
  readonly skipsPause?: boolean
}

export class LimitGate {
  readonly skipsPause: boolean
  readonly #host: StepHost
  readonly #limit: StepLimit
  /** Set while the step may be in the line. */
  #ticket: string | undefined
  #asking: AbortController | undefined

  /**
   * Returns undefined if nothing can hold the step back. Such a step does not ask, so that it waits
   * neither for a node that is down, nor for one of release 0.5.0, which pauses every lane.
   */
  static of(host: StepHost, { limit, skipsPause = false }: GateOptions): LimitGate | undefined {
    const isFree = skipsPause && (limit?.concurrency ?? limit?.perSecond) === undefined
    return limit === undefined || isFree ? undefined : new LimitGate(host, limit, skipsPause)
  }

  private constructor(host: StepHost, limit: StepLimit, skipsPause: boolean) {
    this.skipsPause = skipsPause
    this.#host = host
    this.#limit = { ...defined(limit), name: limit.name }
  }

  /** Call it only when the delay after a failed attempt is over. */
  nextMove(waiting: StepRecord | undefined, attempt: Attempt): StepMove {
    const { history, readAt } = this.#host.store
    const wait = waiting?.limit
    const signal = wait && history.unusedSignal(JOB_RELAY_PREFIX + wait.ticket)?.place
    if (wait?.name === this.#limit.name && signal === undefined && readAt < wait.ask_at)
      return { to: 'pause', until: wait.ask_at, wantsSignal: true }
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
    if (ticket !== undefined)
      askLimit(this.#host.deps.client, this.#limit, { to: 'leave', ticket }).catch(() => {})
  }

  async #pass(waiting: StepRecord | undefined, attempt: Attempt): Promise<StepChange | undefined> {
    const { deps, store } = this.#host
    const started_at = waiting?.limit === undefined ? store.now() : waiting.started_at
    const lane = this.skipsPause ? CLEANUP_LANE : laneOf(store)
    const ticket =
      waiting?.limit?.ticket ??
      `${lane}-${started_at.toFixed(3).padStart(16, '0')}-${deps.env.random.ulid()}`
    const permit = new Permit(deps, this.#limit)
    this.#ticket = ticket
    this.#asking = new AbortController()
    const { signal } = this.#asking
    const taking = this.#take(permit, ticket)
    const answer = await unlessAborted(taking, signal).catch((error: unknown) => {
      if (!signal.aborted) throw error
    })
    if (answer?.isGranted && !store.isCurrent) await store.read()
    const isWanted = !signal.aborted && store.failure === undefined
    if (answer?.isGranted && isWanted && permit.isFresh) {
      this.#ticket = undefined
      return attempt(permit)
    }
    const isInLine = answer?.isGranted === false
    // A request without an answer may have been granted too.
    if (!isInLine) taking.then(() => permit.release()).catch(() => {})
    if (!isWanted) return undefined
    const { max, min } = isInLine ? IN_LINE : UNANSWERED
    const limit = {
      name: this.#limit.name,
      ticket,
      failures: waiting?.attempt ?? waiting?.limit?.failures ?? 0,
      ask_at: store.now() + Math.min(max, Math.max(min, store.now() - started_at)),
      ...(answer?.isPaused && { trouble: 'paused' as const }),
      ...(!isInLine && { trouble: 'unreachable' as const }),
    }
    return { state: 'waiting', started_at, limit, postponed: waiting?.postponed }
  }

  /** Resolves with undefined if the limit cannot be reached. */
  async #take(permit: Permit, ticket: string): Promise<LimitAnswer | undefined> {
    const { deps, store } = this.#host
    const queue = workflowQueue(deps.workflow)
    try {
      return await permit.take({ ticket, queue, run: store.message.messageId })
    } catch (cause) {
      if (cause instanceof ClientClosedError) throw cause
      const problem = `limit '${this.#limit.name}' cannot be used (${describeThrown(cause).message})`
      const remedy = isUnknownToNode(cause) ? ': limits need nodes of release 0.5.0 or later' : ''
      if (!mayPass(cause)) throw new WorkflowDefinitionError(problem + remedy, { cause })
      const reason = `${problem}, so its steps wait until it can${remedy}`
      deps.adviseOnce('limit is unavailable', { reason })
      return undefined
    }
  }
}

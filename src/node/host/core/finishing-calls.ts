/**
 * Lets the calls of the application's functions finish while their node stops. Built-in functions
 * are not waited for, because they either finish at once or wait for an event.
 */
import {
  type Cancel,
  callingWork,
  counted,
  type Env,
  portableTraceKey,
} from '../../../core/base/index.ts'
import type { Executor, RequestSource, RunningRequest } from '../../../core/rpc/index.ts'
import { DRAIN_MS, until, WORK_SECONDS_MIN } from './graceful-stop.ts'

export interface FinishingCallsDeps {
  readonly env: Pick<Env, 'clock' | 'log' | 'timers'>
  readonly executor: Pick<Executor, 'refuse' | 'runs'>
  readonly drainSeconds: number
  isBuiltin(name: string): boolean
}

const NESTING_KINDS = ['call', 'message', 'step']

function isFromOutside({ caller }: RequestSource): boolean {
  return caller.connectionId !== ''
}

export class FinishingCalls {
  readonly #deps: FinishingCallsDeps
  #isWaitSkipped = false

  constructor(deps: FinishingCallsDeps) {
    this.#deps = deps
  }

  /**
   * Returns the unanswered requests for the application's functions.
   * @param inFlight Those of one source. By default, all are returned.
   */
  running(inFlight?: RequestSource['inFlight']): readonly RunningRequest[] {
    const { executor, isBuiltin } = this.#deps
    return executor
      .runs(inFlight)
      .filter(({ request }) => request.cmds.some(({ fun }) => !isBuiltin(fun)))
  }

  /**
   * Returns the calls for whose sake the consumers go on. The call of a handler or a step is not
   * among them, or the consumers would begin new messages while they finish the old ones. For a
   * nested call, the outer one decides.
   */
  needingConsumers(): readonly RunningRequest[] {
    return this.running().filter(({ mayBeEndless, source }) => {
      const { kind } = callingWork(source.origin?.caller ?? '')
      return !mayBeEndless && (isFromOutside(source) || !NESTING_KINDS.includes(kind))
    })
  }

  /** Refuses the new calls of some callers, with an error that says that they have not begun. */
  refuse(isRefused: (source: RequestSource, fun: string) => boolean): Cancel {
    const { executor, isBuiltin } = this.#deps
    return executor.refuse((source, fun) => !isBuiltin(fun) && isRefused(source, fun))
  }

  /**
   * Returns whether a call of a client or another node is new work. A call in the trace of a
   * running call is not, because that call may be waiting for it.
   */
  isNewWork(source: RequestSource): boolean {
    const { traceKey } = source
    if (!isFromOutside(source)) return false
    if (traceKey === undefined) return true
    return !this.running().some((run) => portableTraceKey(run.traceKey) === traceKey)
  }

  /** Ends the present and all later waits. The stop then fails the calls that are still running. */
  skipWait(): void {
    this.#isWaitSkipped = true
  }

  /**
   * Waits for these requests until 30 s or `drainSeconds` after the stop began, whichever is later.
   * A call that began during the stop gets its own 30 s. Streams and waits for events may be
   * endless, so they get only `drainSeconds`. Whatever still runs after that is aborted.
   * @param beganMs When the stop began, on the monotonic clock.
   */
  async finish(
    runs: readonly RunningRequest[],
    beganMs: number,
    secondsMax = Number.POSITIVE_INFINITY,
  ): Promise<void> {
    const { drainSeconds, env } = this.#deps
    const nowMs = env.clock.monotonic()
    const drainEndMs = beganMs + drainSeconds * 1000
    const endOf = ({ mayBeEndless, startedMs }: RunningRequest): number =>
      mayBeEndless ? nowMs + DRAIN_MS : Math.max(beganMs, startedMs) + WORK_SECONDS_MIN * 1000
    await until(env, secondsMax * 1000, () => {
      const atMs = env.clock.monotonic()
      const isOverdue = (run: RunningRequest) => atMs >= Math.max(drainEndMs, endOf(run))
      return this.#isWaitSkipped || runs.every((run) => run.answered || isOverdue(run))
    })
    if (this.#isWaitSkipped) return
    const left = runs.filter((run) => !run.answered)
    const calls = left.filter((run) => !run.mayBeEndless).length
    for (const run of left) run.stop()
    if (calls === 0) return
    env.log
      .scope('server')
      .warn(
        `the node aborts ${counted(calls, 'call')} still running after ${Math.round((env.clock.monotonic() - beganMs) / 1000)} s. Raise drain_seconds to wait longer`,
      )
  }
}

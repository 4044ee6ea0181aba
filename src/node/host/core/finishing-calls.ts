/**
 * Lets the calls of the application's functions finish while their node stops. Built-in functions
 * are not waited for, because they either finish at once or wait for an event.
 */
import { type Cancel, counted, type Env } from '../../../core/base/index.ts'
import type { Executor, RequestSource, RunningRequest } from '../../../core/rpc/index.ts'
import { DRAIN_MS, until, WORK_SECONDS_MIN } from './graceful-stop.ts'

export interface FinishingCallsDeps {
  readonly env: Pick<Env, 'clock' | 'log' | 'timers'>
  readonly executor: Pick<Executor, 'refuse' | 'runs'>
  readonly drainSeconds: number
  isBuiltin(name: string): boolean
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

  /** Refuses the new calls of some callers, with an error that says that they have not begun. */
  refuse(isRefused: (source: RequestSource) => boolean): Cancel {
    const { executor, isBuiltin } = this.#deps
    return executor.refuse((source, fun) => isRefused(source) && !isBuiltin(fun))
  }

  /** Ends the present and all later waits. The stop then fails the calls that are still running. */
  skipWait(): void {
    this.#isWaitSkipped = true
  }

  /**
   * Waits for these requests for 30 s, or until `drainSeconds` have passed since the stop began,
   * whichever is later. Streams and waits for events may be endless, so they get only
   * `drainSeconds`. Whatever still runs after that is aborted.
   * @param beganMs When the stop began, on the monotonic clock.
   */
  async finish(
    runs: readonly RunningRequest[],
    beganMs: number,
    secondsMax = Number.POSITIVE_INFINITY,
  ): Promise<void> {
    const { drainSeconds, env } = this.#deps
    const nowMs = env.clock.monotonic()
    const drainMs = beganMs + drainSeconds * 1000 - nowMs
    const limitMs = Math.min(Math.max(drainMs, WORK_SECONDS_MIN * 1000), secondsMax * 1000)
    const streamsUntilMs = nowMs + Math.max(drainMs, DRAIN_MS)
    await until(env, limitMs, () => {
      const isLate = env.clock.monotonic() >= streamsUntilMs
      return (
        this.#isWaitSkipped || runs.every((run) => run.answered || (isLate && run.mayBeEndless))
      )
    })
    if (this.#isWaitSkipped) return
    const left = runs.filter((run) => !run.answered)
    const calls = left.filter((run) => !run.mayBeEndless).length
    for (const run of left) run.stop()
    if (calls === 0) return
    env.log
      .scope('server')
      .warn(
        `the node aborts ${counted(calls, 'call')} still running after ${Math.round(limitMs / 1000)} s. Raise drain_seconds to wait longer`,
      )
  }
}

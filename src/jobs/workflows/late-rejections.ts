/**
 * Decides about the rejections of callbacks that have outlived their run or step, such as the timer
 * of a client that a step has created.
 */
import { type DefaultFlags, type Env, hasRejectionListener } from '../../core/base/index.ts'

interface LateRejectionsDeps {
  readonly env: Env
  readonly workflow: string
  readonly flags: Pick<DefaultFlags, 'leavesLateRejections'>
  /** Whether {@link report} calls the application's `onError`. */
  readonly hasOnError?: boolean
  report(error: unknown, runId: string): void
}

export class LateRejections {
  readonly #deps: LateRejectionsDeps

  constructor(deps: LateRejectionsDeps) {
    this.#deps = deps
  }

  /**
   * Returns false if the rejection takes its usual way, to a listener or the end of the process.
   */
  take(reason: unknown, runId: string): boolean {
    const { env, flags, hasOnError, workflow } = this.#deps
    if (flags.leavesLateRejections) return false
    const hasListener = hasRejectionListener()
    if (hasOnError) this.report(reason, runId)
    else if (!hasListener)
      env.log
        .scope('client.api')
        .error(
          `no code has handled a rejection in a callback that has outlived run ${runId} of workflow ${workflow}`,
          reason,
        )
    return !hasListener
  }

  report(reason: unknown, runId: string): void {
    this.#deps.report(reason, runId)
  }
}

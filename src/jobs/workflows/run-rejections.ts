/** Keeps the rejections that a workflow's function has not handled, so that no process ends. */
import { hasRejectionListener, loggedError, type RejectionOwner } from '../../core/base/index.ts'
import { storedError, storedErrorText } from '../../core/wire/browser.ts'
import type { RunDeps } from './open-step.ts'
import { isCancellation, StepFailedError } from './workflow-errors.ts'

export class RunRejections implements RejectionOwner {
  readonly #deps: RunDeps
  readonly #runId: string
  readonly #unhandled = new Map<Promise<unknown>, unknown>()
  #isOver = false

  constructor(deps: RunDeps, runId: string) {
    this.#deps = deps
    this.#runId = runId
  }

  unhandled(promise: Promise<unknown>, reason: unknown): void {
    if (isCancellation(reason)) return
    const { env, report } = this.#deps
    if (this.#isOver) return report(reason, this.#runId)
    this.#unhandled.set(promise, reason)
    // The failure of a step has been logged already. The run may wait for weeks before it ends.
    if (reason instanceof StepFailedError) return
    const text = storedErrorText(storedError(loggedError(env.log, reason)))
    const outlook = hasRejectionListener() ? 'has not awaited' : 'will fail unless it awaits'
    env.log.scope('client.api').warn(`run ${this.#runId} ${outlook} this rejection: ${text}`)
  }

  handled(promise: Promise<unknown>): void {
    this.#unhandled.delete(promise)
  }

  /** Later rejections are only reported. */
  end(): void {
    this.#isOver = true
  }

  /**
   * Returns the errors with which the run fails, now that its function has ended. In a process with
   * a listener of its own, the function would have outlived them, so they are only reported. That
   * listener is not called, because it may end the process.
   */
  conclude(): Iterable<unknown> {
    this.end()
    if (!hasRejectionListener()) return this.#unhandled.values()
    for (const error of this.#unhandled.values()) this.#deps.report(error, this.#runId)
    return []
  }
}

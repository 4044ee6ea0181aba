/**
 * Runs the application's callbacks for a client. If a callback throws, the error is logged and the
 * client continues.
 */
import { isThenable, type LogScope } from '../base/index.ts'

export class OwnerCallbacks {
  readonly #log: LogScope

  constructor(log: LogScope) {
    this.#log = log
  }

  /** @param what The name of the callback in the log. */
  run(what: string, callback: () => unknown): void {
    try {
      const outcome = callback()
      // The promise is not awaited, so catch its rejection here or it would crash the process.
      if (isThenable(outcome)) outcome.then(undefined, (error: unknown) => this.failed(what, error))
    } catch (error) {
      this.failed(what, error)
    }
  }

  failed(what: string, error: unknown): void {
    this.#log.error(`${what} failed`, error)
  }
}

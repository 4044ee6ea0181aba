/**
 * Runs the callbacks of the program that owns a client. What one throws is logged, and the client
 * goes on.
 */
import { isThenable, type LogScope } from '../base/index.ts'

export class OwnerCallbacks {
  readonly #log: LogScope

  constructor(log: LogScope) {
    this.#log = log
  }

  /** @param what names the callback in the log */
  run(what: string, callback: () => unknown): void {
    try {
      const outcome = callback()
      // It is not awaited, so its rejection must end here and not the process.
      if (isThenable(outcome)) outcome.then(undefined, (error: unknown) => this.failed(what, error))
    } catch (error) {
      this.failed(what, error)
    }
  }

  failed(what: string, error: unknown): void {
    this.#log.error(`${what} failed`, error)
  }
}

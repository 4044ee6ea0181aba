/**
 * Keeps messages in order while an asynchronous schema validates some of them. With synchronous
 * schemas, no message has to wait.
 */
import { isThenable } from '../../base/index.ts'
import type { Conforming } from '../../wire/browser.ts'
import { TooManyPendingError } from '../errors.ts'

const WAITING_MAX = 10_000

export class InOrder {
  /** Resolves when the most recent message has been passed on or has failed. */
  #last: Promise<unknown> = Promise.resolve()
  #waiting = 0

  /** Resolves when the messages that wait now have been passed on. Undefined if none waits. */
  get pending(): Promise<unknown> | undefined {
    return this.#waiting > 0 ? this.#last : undefined
  }

  /**
   * Starts `check` immediately, and calls `pass` once it has been called for all earlier messages.
   * Later messages do not wait for the value that `pass` returns.
   * @returns The result of `pass`, wrapped in a promise if the message had to wait.
   * @throws Any error of `check` or `pass`, or TooManyPendingError if too many messages are
   *   waiting.
   */
  run<T>(
    check: () => Conforming | Promise<Conforming>,
    pass: (checked: Conforming) => T,
  ): T | Promise<T> {
    if (this.#waiting >= WAITING_MAX)
      throw new TooManyPendingError(`${WAITING_MAX} messages wait for an asynchronous schema`)
    const checked = check()
    if (this.#waiting === 0 && !isThenable(checked)) return pass(checked)
    this.#waiting++
    const { promise, reject, resolve } = Promise.withResolvers<T>()
    this.#last = Promise.allSettled([checked, this.#last])
      .then(([outcome]) => {
        this.#waiting--
        if (outcome.status === 'rejected') reject(outcome.reason)
        else resolve(pass(outcome.value))
      })
      .catch(reject)
    return promise
  }
}

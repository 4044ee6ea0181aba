/**
 * Keeps messages in their order while an asynchronous schema checks some of them. With synchronous
 * schemas, nothing waits.
 */
import { isThenable } from '../../base/index.ts'
import type { Conforming } from '../../wire/browser.ts'
import { TooManyPendingError } from '../errors.ts'

const WAITING_MAX = 10_000

export class InOrder {
  /** Resolves when the latest message has been passed on, or has failed. */
  #last: Promise<unknown> = Promise.resolve()
  #waiting = 0

  /** Resolves when the messages that wait now have been passed on. Undefined if none waits. */
  get pending(): Promise<unknown> | undefined {
    return this.#waiting > 0 ? this.#last : undefined
  }

  /**
   * Starts `check` at once, and calls `pass` after those of all earlier messages. Later ones do not
   * wait for what `pass` returns.
   * @returns what `pass` returns; as a promise if it had to wait
   * @throws what `check` and `pass` throw, and TooManyPendingError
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

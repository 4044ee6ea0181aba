import { isThenable } from './thenable.ts'

/**
 * Keeps a value that has to wait, such as for a schema or a key, from being overtaken by a later
 * one. While no value is a promise, none has to wait.
 */
export class InOrder {
  readonly #latest = new Map<string, Promise<unknown>>()
  #waiting = 0

  get waiting(): number {
    return this.#waiting
  }

  /** Resolves when the values that now wait in the default line have been passed on. */
  get pending(): Promise<unknown> | undefined {
    return this.#latest.get('')
  }

  /**
   * Calls `next` once the value is ready, and once the earlier values of its line have been passed
   * on or have failed. Later values do not wait for what `next` returns.
   */
  pass<T, R>(value: T | Promise<T>, next: (value: T) => R | Promise<R>, line = ''): R | Promise<R> {
    const before = this.#latest.get(line)
    if (!before && !isThenable(value)) return next(value as T)
    const turn = Promise.allSettled([value, before])
    this.#latest.set(line, turn)
    this.#waiting++
    return turn.then((outcomes) => {
      const [own] = outcomes
      // The next turn refers to this array, so a line that never empties would keep every value.
      outcomes.pop()
      this.#waiting--
      if (this.#latest.get(line) === turn) this.#latest.delete(line)
      if (own.status === 'rejected') throw own.reason
      return next(own.value as T)
    })
  }
}

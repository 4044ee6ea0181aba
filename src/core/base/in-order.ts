import { isThenable } from './thenable.ts'

/**
 * Keeps a value that has to wait, such as for a schema or a key, from being overtaken by a later
 * one. While no value is a promise, none has to wait.
 */
export class InOrder {
  /** The number of values that have not been passed on yet. */
  waiting = 0
  /** Resolves when those values have been passed on. It is undefined if none waits. */
  pending: Promise<unknown> | undefined

  /**
   * Calls `next` once the value is ready, and once the earlier values have been passed on or have
   * failed. Later values do not wait for what `next` returns.
   */
  pass<T, R>(value: T | Promise<T>, next: (value: T) => R | Promise<R>): R | Promise<R> {
    if (!this.pending && !isThenable(value)) return next(value as T)
    this.waiting++
    const turn = Promise.allSettled([value, this.pending])
    // It drops the outcomes. Otherwise a line that never empties would keep all of its values.
    this.pending = turn.then(() => {})
    return turn.then(([outcome]) => {
      if (--this.waiting === 0) this.pending = undefined
      if (outcome.status === 'rejected') throw outcome.reason
      return next(outcome.value as T)
    })
  }
}

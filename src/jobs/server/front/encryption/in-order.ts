import { isThenable } from '../../../../core/base/index.ts'
import type { MaybePromise } from '../intake.ts'

/** Keeps a write that has had to wait for its key from being overtaken by a later one. */
export class InOrder {
  readonly #latest = new Map<string, Promise<unknown>>()

  /** Calls `write` once the value is ready, and once the earlier writes of its line have begun. */
  pass<T, R>(
    line: string,
    value: MaybePromise<T>,
    write: (value: T) => MaybePromise<R>,
  ): MaybePromise<R> {
    const before = this.#latest.get(line)
    if (before === undefined && !isThenable(value)) return write(value as T)
    const turn = Promise.allSettled([value, before])
    this.#latest.set(line, turn)
    return turn.then(([own]) => {
      if (this.#latest.get(line) === turn) this.#latest.delete(line)
      if (own.status === 'rejected') throw own.reason
      return write(own.value as T)
    })
  }
}

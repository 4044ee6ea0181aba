import { isThenable } from '../../../../core/base/index.ts'
import type { MaybePromise } from '../intake.ts'

/** Like `InOrder`, but a write waits only for the earlier ones with which it shares a line. */
export class OrderedLines {
  /** Each promise resolves when the last write of its line has been passed on. */
  readonly #lasts = new Map<string, Promise<void>>()

  get isEmpty(): boolean {
    return this.#lasts.size === 0
  }

  pass<T, R>(
    lines: readonly string[],
    value: MaybePromise<T>,
    write: (value: T) => MaybePromise<R>,
  ): MaybePromise<R> {
    const earlier = lines.flatMap((line) => this.#lasts.get(line) ?? [])
    if (earlier.length === 0 && !isThenable(value)) return write(value as T)
    const turn = Promise.allSettled([value, ...earlier])
    const passed = turn.then(() => {})
    for (const line of lines) this.#lasts.set(line, passed)
    return turn.then(([outcome]) => {
      for (const line of lines) if (this.#lasts.get(line) === passed) this.#lasts.delete(line)
      if (outcome.status === 'rejected') throw outcome.reason
      return write(outcome.value as T)
    })
  }
}

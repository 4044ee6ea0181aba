/** Requests that wait until the state of the group has changed. */
import type { Timers } from '../../../base/index.ts'

export class Waiters {
  readonly #timers: Timers
  /** By what they wait for. Each tries again when it is called; `true` ends it with what it has. */
  readonly #waiters = new Map<string, Set<(isOver: boolean) => void>>()

  constructor(timers: Timers) {
    this.#timers = timers
  }

  /**
   * Resolves with what `find` returns, or with `otherwise` after `waitMs`, or as soon as this
   * member stops leading.
   */
  until<T>(
    subject: string,
    find: () => T | undefined,
    otherwise: () => T,
    waitMs: number,
  ): Promise<T> {
    const found = find()
    if (found !== undefined || waitMs <= 0) return Promise.resolve(found ?? otherwise())
    return new Promise((resolve, reject) => {
      const tryAgain = (isOver: boolean) => {
        try {
          const value = isOver ? otherwise() : find()
          if (value === undefined) return
          resolve(value)
        } catch (error) {
          // Only this request fails, and not the member that has applied the change.
          reject(error)
        }
        cancel()
        this.#remove(subject, tryAgain)
      }
      const cancel = this.#timers.after(waitMs, () => tryAgain(true))
      const others = this.#waiters.get(subject)
      if (others === undefined) this.#waiters.set(subject, new Set([tryAgain]))
      else others.add(tryAgain)
    })
  }

  notify(subject: string): void {
    for (const tryAgain of [...(this.#waiters.get(subject) ?? [])]) tryAgain(false)
  }

  endAll(): void {
    for (const all of [...this.#waiters.values()]) for (const tryAgain of [...all]) tryAgain(true)
  }

  #remove(subject: string, waiter: (isOver: boolean) => void): void {
    const others = this.#waiters.get(subject)
    others?.delete(waiter)
    if (others?.size === 0) this.#waiters.delete(subject)
  }
}

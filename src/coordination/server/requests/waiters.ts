/** Holds requests that are waiting for the group's state to change. */
import type { Timers } from '../../../core/base/index.ts'

export class Waiters {
  readonly #timers: Timers
  /**
   * The waiters, by the subject that they wait on. Calling a waiter makes it check again. Calling
   * it with `true` ends the wait with the fallback value.
   */
  readonly #waiters = new Map<string, Set<(isOver: boolean) => void>>()

  constructor(timers: Timers) {
    this.#timers = timers
  }

  /**
   * Resolves with the first defined result of `find`. Resolves with the result of `otherwise` after
   * `waitMs`, or as soon as this member is no longer the leader.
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
          // Fail only this request. The error must not reach the member that applied the change.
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

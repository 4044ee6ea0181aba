/**
 * Keeps the schedules and queue options that a replaced deployment has declared. After a rollback,
 * an instance runs its set-up before the scheduler's call makes it current, and never again.
 */
import type { LogScope } from '../../core/base/index.ts'
import { errorLine } from '../../core/wire/index.ts'

const HELD_MAX = 1_000

export class HeldDeclarations {
  readonly #log: LogScope
  readonly #held = new Map<string, () => Promise<unknown>>()

  constructor(log: LogScope) {
    this.#log = log
  }

  /** It replaces an earlier declaration of the same subject. */
  hold(subject: string, declare: () => Promise<unknown>): void {
    if (this.#held.size < HELD_MAX || this.#held.has(subject)) this.#held.set(subject, declare)
  }

  forget(subject: string): void {
    this.#held.delete(subject)
  }

  /** Resolves with whether there was any. One that fails is tried again the next time. */
  async repeat(): Promise<boolean> {
    let hasRepeated = false
    for (const [subject, declare] of [...this.#held]) {
      if (!this.#held.delete(subject)) continue
      try {
        await declare()
        hasRepeated = true
      } catch (error) {
        if (!this.#held.has(subject)) this.hold(subject, declare)
        this.#log.warn(`${subject} could not be restored after a rollback: ${errorLine(error)}`)
      }
    }
    return hasRepeated
  }
}

/**
 * Counts the calls of each function that have failed in a row at this node, where they entered the
 * fabric. That includes the calls which no node has run, and which therefore have no baseline.
 */
import { copiedText } from '../../core/base/index.ts'

export interface FailureStreak {
  readonly name: string
  readonly count: number
  /** When the first and the latest of these calls failed, in Unix seconds. */
  readonly since: number
  readonly lastAt: number
  /** Set if the name has never worked while others do, so it may be mistyped or forbidden. */
  readonly isDoubtful?: boolean
}

/** If there are more, the function that has not failed for the longest time is forgotten. */
const NAMES_MAX = 200
const NAME_CHARACTERS_MAX = 300
/** A function that is not called for this many of its usual pauses is no longer in use. */
const PAUSES_MAX = 5
const PAUSE_SECONDS_MIN = 5
const KEPT_SECONDS = 3_600
const WORKING_NAMES_MAX = 10_000

export class FailureStreaks {
  readonly #streaks = new Map<string, FailureStreak>()
  /** The functions that have ever answered. */
  readonly #working = new Set<string>()

  /** @param at Unix seconds. */
  failed(fun: string, at: number): void {
    const last = this.#streaks.get(fun)
    const known = last !== undefined && at - last.lastAt <= KEPT_SECONDS ? last : undefined
    const { count = 0, name = copiedText(fun, NAME_CHARACTERS_MAX), since = at } = known ?? {}
    this.#streaks.delete(name)
    this.#streaks.set(name, { name, count: count + 1, since, lastAt: at })
    if (this.#streaks.size > NAMES_MAX)
      this.#streaks.delete(this.#streaks.keys().next().value as string)
  }

  succeeded(commands: readonly { readonly fun: string }[]): void {
    for (const { fun } of commands) {
      if (this.#streaks.size > 0) this.#streaks.delete(fun)
      if (!this.#working.has(fun) && this.#working.size < WORKING_NAMES_MAX)
        this.#working.add(copiedText(fun, NAME_CHARACTERS_MAX))
    }
  }

  /** Returns the streaks of the functions that are still being called. */
  ongoing(now: number): FailureStreak[] {
    for (const { lastAt, name } of this.#streaks.values())
      if (now - lastAt > KEPT_SECONDS) this.#streaks.delete(name)
    return [...this.#streaks.values()].flatMap((streak) => {
      const { count, lastAt, name, since } = streak
      const pause = Math.max(PAUSE_SECONDS_MIN, (lastAt - since) / count)
      if (now - lastAt > PAUSES_MAX * pause) return []
      const isDoubtful = this.#working.size > 0 && !this.#working.has(name)
      return isDoubtful ? { ...streak, isDoubtful } : streak
    })
  }
}

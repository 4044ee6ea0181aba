/**
 * The names of one server's GraphQL operations. Clients choose them, so one counts only if it looks
 * like a name in code, if several requests have used it, and while there is room.
 */
import { copiedText, foldIds, withoutRandomTokens } from '../../../core/base/index.ts'

const NAME = /^[A-Za-z_]\w{0,79}$/
const NAMES_MAX = 200
const CANDIDATES_MAX = 1_000
const USES_MIN = 3
/** A name that no request has used for this long gives its place to a new one. */
const UNUSED_MS = 3_600_000
const OTHER = '(other)'

export class OperationNames {
  /** The time of each name's latest use, with the least recent first. */
  readonly #usedMs = new Map<string, number>()
  readonly #candidates = new Map<string, number>()

  /** Counts one use, and returns a name such as `query Checkout`. */
  of(type: string, given: unknown, nowMs: number): string {
    if (given === undefined) return type
    if (typeof given !== 'string' || !NAME.test(given)) return `${type} ${OTHER}`
    // A name may be a view into a long document.
    const name = copiedText(`${type} ${foldIds(withoutRandomTokens(given, '*'))}`)
    if (!this.#usedMs.delete(name) && !this.#admits(name, nowMs)) return `${type} ${OTHER}`
    this.#usedMs.set(name, nowMs)
    return name
  }

  #admits(name: string, nowMs: number): boolean {
    const uses = (this.#candidates.get(name) ?? 0) + 1
    if (uses === 1 && this.#candidates.size >= CANDIDATES_MAX) this.#candidates.clear()
    this.#candidates.set(name, uses)
    if (uses < USES_MIN || !this.#makeRoom(nowMs)) return false
    this.#candidates.delete(name)
    return true
  }

  #makeRoom(nowMs: number): boolean {
    if (this.#usedMs.size < NAMES_MAX) return true
    const [name, usedMs] = this.#usedMs.entries().next().value as [string, number]
    return nowMs - usedMs >= UNUSED_MS && this.#usedMs.delete(name)
  }
}

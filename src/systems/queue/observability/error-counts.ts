/**
 * Errors of messages, counted by what they say: texts that differ in an id or an address only are
 * one error. Only what fails costs anything.
 */
import { copiedText } from '../../../base/index.ts'
import { errorKind } from '../../../telemetry/index.ts'

export interface CountedError {
  /** As the latest message of this kind had it. */
  readonly error: string
  readonly count: number
  /** Unix seconds. */
  readonly lastAt: number
  /** Of them: those with less than five minutes between one and the next, up to the latest. */
  readonly lately: number
}

const ERRORS_MAX = 50
const TEXT_MAX = 200
const LATELY_SECONDS = 300
const OTHERS = 'other errors'

export class ErrorCounts {
  readonly #errors = new Map<string, CountedError>()

  /** @param at Unix seconds */
  add(text: string, at: number): void {
    const kind = errorKind(text)
    const isListed = this.#errors.has(kind) || this.#errors.size < ERRORS_MAX
    const key = isListed ? kind : OTHERS
    const known = this.#errors.get(key)
    this.#errors.set(key, {
      error: isListed ? copiedText(text, TEXT_MAX) : OTHERS,
      count: (known?.count ?? 0) + 1,
      lastAt: Math.max(at, known?.lastAt ?? at),
      lately: known === undefined || at - known.lastAt > LATELY_SECONDS ? 1 : known.lately + 1,
    })
  }

  /** A message with this error is no longer there. */
  remove(text: string): void {
    const kind = errorKind(text)
    const key = this.#errors.has(kind) ? kind : OTHERS
    const known = this.#errors.get(key)
    if (known === undefined) return
    const count = known.count - 1
    if (count === 0) this.#errors.delete(key)
    else this.#errors.set(key, { ...known, count, lately: Math.min(known.lately, count) })
  }

  clear(): void {
    this.#errors.clear()
  }

  /** The most frequent first. */
  list(): CountedError[] {
    return [...this.#errors.values()].sort((a, b) => b.count - a.count || b.lastAt - a.lastAt)
  }
}

/**
 * Counts message errors by their text. Texts that differ only in an id or an address count as one
 * error. Successful messages cost nothing.
 */

import { copiedText, type ErrorForms } from '../../../../core/base/index.ts'
import { errorKind, failedStepIn, REDACTED } from '../../../../core/telemetry/index.ts'
import { FAILED_STEP } from '../../../../core/wire/index.ts'

export interface CountedError {
  /** The form of the latest error of this kind, which may outlive its message. */
  readonly error: string
  readonly count: number
  /** When the error last occurred, in Unix seconds. */
  readonly lastAt: number
  /**
   * The number of occurrences in the latest run, that is, with at most five minutes between one and
   * the next.
   */
  readonly lately: number
}

const ERRORS_MAX = 50
const TEXT_MAX = 200
const LATELY_SECONDS = 300
const OTHERS = 'other errors'

export class ErrorCounts {
  readonly #errors = new Map<string, CountedError>()
  readonly #forms: Pick<ErrorForms, 'text'>
  readonly #joined: (latest: string, earlier: string) => string

  /** @param joined Returns the text that stands for two errors of one kind. */
  constructor(
    forms: Pick<ErrorForms, 'text'> = REDACTED,
    joined = (latest: string, _earlier: string) => latest,
  ) {
    this.#joined = joined
    this.#forms = forms
  }

  /**
   * @param at When the error occurred, in Unix seconds.
   * @returns The key under which it is counted. There are at most 51 at a time.
   */
  add(whole: string, at: number): string {
    const text = this.#forms.text(whole)
    const kind = errorKind(text)
    const isListed = this.#errors.has(kind) || this.#errors.size < ERRORS_MAX
    const key = isListed ? kind : OTHERS
    const known = this.#errors.get(key)
    this.#errors.set(key, {
      error: isListed
        ? copiedText(known ? this.#joined(text, known.error) : text, TEXT_MAX)
        : OTHERS,
      count: (known?.count ?? 0) + 1,
      lastAt: Math.max(at, known?.lastAt ?? at),
      lately: known === undefined || at - known.lastAt > LATELY_SECONDS ? 1 : known.lately + 1,
    })
    return key
  }

  /** Returns the key under which an error that has been added is most likely counted. */
  keyOf(whole: string): string {
    const kind = errorKind(this.#forms.text(whole))
    return this.#errors.has(kind) ? kind : OTHERS
  }

  /** Decrements the count under a key when a message with its error is removed. */
  remove(key: string): void {
    const known = this.#errors.get(key)
    if (known === undefined) return
    const count = known.count - 1
    if (count === 0) this.#errors.delete(key)
    else this.#errors.set(key, { ...known, count, lately: Math.min(known.lately, count) })
  }

  clear(): void {
    this.#errors.clear()
  }

  /** Returns the errors, most frequent first. */
  list(): CountedError[] {
    return [...this.#errors.values()].sort((a, b) => b.count - a.count || b.lastAt - a.lastAt)
  }
}

/**
 * Returns counts for the results of `QueueTally.causeOf`, which have already lost their values. The
 * doctor quotes them with their counts, so an error of several steps names none of those.
 */
export function causeCounts(): ErrorCounts {
  return new ErrorCounts({ text: (form) => form }, (latest, earlier) =>
    failedStepIn(latest) === failedStepIn(earlier) ? latest : latest.replace(FAILED_STEP, ''),
  )
}

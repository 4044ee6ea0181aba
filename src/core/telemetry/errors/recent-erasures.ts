/**
 * The erasures of the last hour. Detectors and other nodes remember an error for some minutes, and
 * would bring its text back into the list of problems.
 */
import type { Cancel, Clock } from '../../base/index.ts'
import type { ErasedErrors, EvidenceHolder } from './erased-errors.ts'
import { REDACTED } from './error-forms.ts'
import { messageOf, variantsOf } from './error-phrases.ts'

const KEPT_MS = 3_600_000
const KEPT_MAX = 200

export class RecentErasures {
  /** The monitoring of a node sets it when it starts. */
  holder: EvidenceHolder | undefined
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #listeners = new Set<(erased: ErasedErrors) => void>()
  #kept: readonly { readonly erased: ErasedErrors; readonly untilMs: number }[] = []
  #lastFailure: string | undefined

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock
  }

  /** Registers a part of the process that keeps the texts of errors in memory. */
  onErased(listener: (erased: ErasedErrors) => void): Cancel {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  add(erased: ErasedErrors): void {
    const untilMs = this.#clock.monotonic() + KEPT_MS
    this.#kept = [...this.#kept, { erased, untilMs }].slice(-KEPT_MAX)
    this.#lastFailure = undefined
    for (const listener of this.#listeners) listener(erased)
  }

  /** From now on, the text of this error is that of a job which exists. */
  noteFailure(error: string): void {
    if (this.#present().length === 0 || error === this.#lastFailure) return
    this.#lastFailure = error
    const message = messageOf(REDACTED.text(error))
    const variants = message === undefined ? [] : variantsOf(message)
    for (const { erased } of this.#kept) erased.spare(variants)
  }

  eraseIn(value: unknown): void {
    for (const { erased } of this.#present()) erased.eraseIn(value)
  }

  #present() {
    const [oldest] = this.#kept
    if (oldest !== undefined && oldest.untilMs <= this.#clock.monotonic())
      this.#kept = this.#kept.filter(({ untilMs }) => untilMs > this.#clock.monotonic())
    return this.#kept
  }
}

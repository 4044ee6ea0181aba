/**
 * Collects the spans that operators watch live. Watchers poll with a cursor, so one that stops
 * reading costs the node nothing, and its watch expires.
 */

import type { Clock } from '../../base/index.ts'
import type { KeptSpan, WorkSubject } from '../../wire/index.ts'
import type { ErasedErrors } from '../errors/erased-errors.ts'
import { NAME_CHARACTERS_MAX } from './names.ts'
import { hasName, isNamed } from './span-filter.ts'
import { SpanRing } from './span-stores.ts'

interface Watch {
  readonly names: readonly string[]
  /** Whether the watcher also wants work that is fast and succeeds. */
  readonly wantsOrdinary: boolean
}

const WATCH_MS = 10_000
const WATCHES_MAX = 50
const NAMES_MAX = 50
const SPANS_MAX = 1_000

export class SpanTap {
  /** Hot paths compare their time with this, and do nothing more while no operator watches. */
  untilMs = Number.NEGATIVE_INFINITY
  readonly #clock: Clock
  readonly #watches = new Map<string, Watch & { readonly untilMs: number }>()
  readonly #spans = new SpanRing(SPANS_MAX)
  #skipped = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Begins or renews a watch. With too many different ones, the oldest ends. */
  watch(watch: Watch): void {
    // The names may come from a peer, and the end of all work reads them.
    if (watch.names.length > NAMES_MAX || !watch.names.every(isPattern))
      throw new TypeError(
        `a tap takes up to ${NAMES_MAX} names of ${NAME_CHARACTERS_MAX} characters`,
      )
    const key = JSON.stringify(watch)
    this.untilMs = this.#clock.monotonic() + WATCH_MS
    this.#watches.delete(key)
    this.#watches.set(key, { ...watch, untilMs: this.untilMs })
    if (this.#watches.size > WATCHES_MAX)
      this.#watches.delete(this.#watches.keys().next().value as string)
  }

  /** Whether a watcher wants this work even if it is fast and succeeds. */
  wantsOrdinary(subject: WorkSubject): boolean {
    return this.#has(({ names, wantsOrdinary }) => wantsOrdinary && hasName(subject, names))
  }

  add(span: KeptSpan): void {
    if (this.#watches.size > 0 && this.#has(({ names }) => isNamed(span, names)))
      this.#spans.push(span)
  }

  /** Counts watched work for which a busy node has made no span. */
  skip(): void {
    this.#skipped++
  }

  /** Returns the spans after a position, and how many of them are gone. */
  after({ position, skipped } = this.cursor): { spans: KeptSpan[]; lost: number; skipped: number } {
    const count = this.#spans.end - position
    const spans = count > 0 ? this.#spans.all().slice(-count) : []
    return { spans, lost: Math.max(0, count - spans.length), skipped: this.#skipped - skipped }
  }

  get cursor(): { readonly position: number; readonly skipped: number } {
    return { position: this.#spans.end, skipped: this.#skipped }
  }

  eraseErrors(erased: ErasedErrors): void {
    erased.eraseIn(this.#spans.all())
  }

  #has(isWanted: (watch: Watch) => boolean): boolean {
    const nowMs = this.#clock.monotonic()
    for (const [key, watch] of this.#watches) {
      if (watch.untilMs <= nowMs) this.#watches.delete(key)
      else if (isWanted(watch)) return true
    }
    return false
  }
}

function isPattern(name: unknown): boolean {
  return typeof name === 'string' && name.length <= NAME_CHARACTERS_MAX
}

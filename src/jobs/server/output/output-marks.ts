/**
 * Decides which chunks of a job count, and what a reader has to drop.
 *
 * *Marks* divide the offsets into ranges. Each mark closes one range at its last stored chunk, and
 * opens the next one. A writer that has lost its job can add only to a closed range, where no
 * reader looks, as with a fenced ledger of Apache BookKeeper. An offset also tells how many marks
 * its reader has known, so a reader needs nothing else to resume.
 *
 *     mark 0: attempt 1 begins             range 1 has "Hel" and "lo"
 *     mark 1: attempt 1 is discarded       range 2 is empty
 *     mark 2: attempt 3 begins             range 3 has "Hi"
 *
 * A range uses one of many *bands* of its offsets, chosen by a hash of all marks so far. An offset
 * in another band comes from an earlier job with the same id, or from before a restore.
 *
 * Writers and the storage depend on these offsets, which have room for only 2,000 bands. New
 * readers get *checked* offsets instead. Those number the chunks and marks of a job without gaps,
 * which leaves 29 bits of a safe integer for the hash.
 */
import { hash64 } from '../../../core/base/index.ts'
import type { JobAttempt } from '../../wire/index.ts'

/** No job has room for as many chunks as a band, or for so many ranges that offsets pass 2^53. */
const BAND_SIZE = 5_000_000
const BANDS = 2_000
export const RANGE_SIZE = BANDS * BAND_SIZE
/** A job's size limit keeps other offsets below this one, and checked ones below twice as much. */
const CHECKED_MIN = 2 ** 52
const CHECKSUMS = 2 ** 29
/** This offset is in no band, because range 0 always has the first. */
const STALE = RANGE_SIZE - 1

/**
 * Identifies an entry in the job's log of attempts. Only the token tells two in one millisecond
 * apart.
 */
export interface LoggedAttempt extends Pick<JobAttempt, 'attempt' | 'started_at' | 'worker'> {
  readonly token?: string | undefined
}

export interface OutputMark {
  /** The last offset of the range that the mark closes. */
  readonly end: number
  /** The size of all stored chunks and marks before it. */
  readonly bytes: number
  /** These two are set if a writer has asked for the mark. The new range is then that writer's. */
  readonly key?: string | undefined
  readonly delivery?: LoggedAttempt | undefined
  /** An attempt begins. Its id is the number of the new range. */
  readonly begin?: { readonly steps?: number | undefined } | undefined
  readonly kept?: readonly number[] | undefined
  readonly discarded?: readonly number[] | undefined
}

/** Consecutive chunks, each with the id of its attempt, and the offset before the first one. */
export interface ChunkBatch {
  readonly after: number
  readonly lines: readonly string[]
}

export interface Selection {
  readonly chunks: [offset: number, json: string][]
  /** The reader has come this far, also past chunks that do not count. */
  readonly after: number
}

/** What the offset and the punctuation of a chunk add to a page. */
const CHUNK_OVERHEAD = 20

export function rangeOf(offset: number): number {
  return Math.floor(offset / RANGE_SIZE)
}

export function isChecked(offset: number): boolean {
  return offset >= CHECKED_MIN
}

export class OutputMarks {
  readonly #marks: OutputMark[] = []
  /** The offset before the first chunk of each range. */
  readonly #starts = [0]
  readonly #checkedStarts = [CHECKED_MIN]
  #hash = 0
  /** The number of stored marks, including ignored ones, and the text of the last. */
  places = 0
  lastText = ''
  readonly #discarded = new Set<number>()
  /** The attempts that are neither kept nor discarded yet. All belong to one delivery. */
  readonly undecided = new Map<number, OutputMark>()

  get length(): number {
    return this.#marks.length
  }

  get last(): OutputMark | undefined {
    return this.#marks.at(-1)
  }

  /** The offset before the first chunk of the last range. */
  get lastStart(): number {
    return this.#startOf(this.length)
  }

  /** Whether a writer may still add to the last range. */
  get isOpen(): boolean {
    return this.last?.delivery !== undefined
  }

  /** The delivery whose end has yet to be marked, or whose attempts are undecided. */
  get delivery(): LoggedAttempt | undefined {
    return this.last?.delivery ?? this.undecided.values().next().value?.delivery
  }

  has(key: string): boolean {
    return this.#marks.some((mark) => mark.key === key)
  }

  /** Ignores a mark that follows other marks than these, because a restore has overtaken it. */
  add(text: string): void {
    const mark = JSON.parse(text) as OutputMark
    const { begin, discarded = [], kept = [] } = mark
    this.places++
    this.lastText = text
    if (rangeOf(mark.end) !== this.length || !this.fits(mark.end)) return
    const position = Math.floor((this.checked(mark.end) || CHECKED_MIN) / CHECKSUMS) + 1
    this.#marks.push(mark)
    this.#hash = hash64(this.#hash + text)[0] >>> 0
    this.#starts.push(this.length * RANGE_SIZE + (this.#hash % BANDS) * BAND_SIZE)
    this.#checkedStarts.push(position * CHECKSUMS + (this.#hash % CHECKSUMS))
    if (begin !== undefined) this.undecided.set(this.length, mark)
    for (const attempt of discarded) this.#discarded.add(attempt)
    for (const attempt of [...kept, ...discarded]) this.undecided.delete(attempt)
  }

  /**
   * Returns the offset up to which the chunks of a reader still count.
   * @param known The number of marks of which the reader has been told.
   */
  validUntil(after: number, known: number): number {
    const range = rangeOf(after)
    if (known > this.length || !this.fits(after)) return 0
    const end = this.#marks[range]?.end ?? (this.isOpen ? after : this.lastStart)
    let valid = Math.min(after, end)
    for (const { discarded = [] } of this.#marks.slice(Math.max(range, known)))
      for (const attempt of discarded) valid = Math.min(valid, this.#startOf(attempt))
    return valid
  }

  /** Returns whether an offset is in the band of a known range. */
  fits(offset: number): boolean {
    return offset - (offset % BAND_SIZE) === this.#starts[rangeOf(offset)]
  }

  /** Converts an offset that {@link fits}. The order stays, except beyond the end of a range. */
  checked(offset: number): number {
    const start = this.#checkedStarts[rangeOf(offset)] as number
    return offset === 0 ? 0 : start + (offset % BAND_SIZE) * CHECKSUMS
  }

  /** Converts a reader's offset of either kind. The result {@link fits} unless that is stale. */
  unchecked(given: number): number {
    if (!isChecked(given)) return given
    const starts = this.#checkedStarts
    const range = starts.findLastIndex((one) => one <= given && (given - one) % CHECKSUMS === 0)
    return range < 1 ? STALE : this.#startOf(range) + (given - Number(starts[range])) / CHECKSUMS
  }

  #startOf(range: number): number {
    return this.#starts[range] ?? Number.POSITIVE_INFINITY
  }

  /** Moves from the end of a closed range to the start of the next one that may have chunks. */
  skipEnds(after: number): number {
    let next = after
    while (next >= (this.#marks[rangeOf(next)]?.end ?? Number.POSITIVE_INFINITY))
      next = this.#startOf(rangeOf(next) + 1)
    return next
  }

  /** Returns the chunks that count, from an offset up to the first gap or the size of a page. */
  select(batches: readonly ChunkBatch[], from: number, charactersMax: number): Selection {
    const chunks: Selection['chunks'] = []
    let after = this.skipEnds(from)
    let characters = 0
    for (const batch of batches)
      while (after >= batch.after && after < batch.after + batch.lines.length) {
        const line = batch.lines[after - batch.after] as string
        const space = line.indexOf(' ')
        if (!this.#discarded.has(Number(line.slice(0, space)))) {
          characters += line.length + CHUNK_OVERHEAD
          if (characters > charactersMax && chunks.length > 0) return { chunks, after }
          chunks.push([after + 1, line.slice(space + 1)])
        }
        after = this.skipEnds(after + 1)
      }
    return { chunks, after }
  }
}

/**
 * Where the failures of a name lie within an interval. The counts of a row do not tell whether its
 * successes came before or after its failures, which is the difference between a function that has
 * just broken and one that has recovered. A name that failed recently also keeps its exact counts,
 * which the reported rows may fold into others. All of this stays in the node.
 */

import { copiedText } from '../../base/index.ts'
import type { WorkLabels } from '../../wire/index.ts'
import { ASKED_TIMES } from '../doctor/thresholds.ts'
import type { ErasedErrors } from '../errors/erased-errors.ts'
import { RECENT_MS } from '../metrics/constants.ts'
import { measuredError } from './measured-error.ts'
import type { Tally } from './tally.ts'
import { WORK_INTERVAL_SECONDS } from './work-feed.ts'

/** What a failed request was missing, if its error tells. */
export interface FailureSource {
  readonly is_storage?: boolean
  /** The nodes that the request needed and could not reach. */
  readonly nodes?: readonly string[]
}

export interface NotedFailure {
  readonly error: string
  readonly source?: FailureSource | undefined
  /** The function that was called, and whose failure this one passes on. */
  readonly because?: string | undefined
  /** When it happened, in Unix seconds and in monotonic time. */
  readonly at: number
  readonly atMs: number
}

/** How often something failed, and when it did so first and the last few times, in Unix seconds. */
export interface FailureTimes {
  readonly count: number
  readonly first_at: number
  readonly latest_at: readonly number[]
}

export function addedTimes(before: FailureTimes | undefined, after: FailureTimes): FailureTimes {
  if (before === undefined) return after
  return {
    count: before.count + after.count,
    first_at: before.first_at,
    latest_at: [...before.latest_at, ...after.latest_at].slice(-ASKED_TIMES),
  }
}

export interface FailedName {
  readonly times: FailureTimes
  readonly name: string
  readonly firstMs: number
  readonly last: NotedFailure
  /** The rows of the name, including those without a failure. */
  readonly rows: readonly Readonly<RowMarks>[]
}

/** The operations of one row during an interval. */
export interface RowCount {
  readonly labels: WorkLabels
  readonly count: number
}

/** What was noted during one interval. */
export interface IntervalNotes {
  readonly failed: readonly FailedName[]
  /** The rows of each name that failed in this interval or in the five minutes before it. */
  readonly counts: ReadonlyMap<string, readonly RowCount[]>
}

interface RowMarks {
  readonly labels: WorkLabels
  failed: number
  /** How many of the row's operations ended before the name's first failure, and up to its last. */
  readonly endedBefore: number
  endedUntilLast: number
}

interface Noted {
  readonly firstMs: number
  last: NotedFailure
  times: FailureTimes
  readonly rows: Map<Tally, RowMarks>
}

const NAMES_MAX = 200
const WATCHED_INTERVALS = RECENT_MS / (WORK_INTERVAL_SECONDS * 1000)
const TEXT_CHARACTERS_MAX = 300

export class NotedFailures {
  readonly #names = new Map<string, Noted>()
  /** The names that failed in earlier intervals, and how many intervals have ended since. */
  readonly #watched = new Map<string, number>()

  /** @param rows All rows of the name, of which `failed` is one. */
  note(name: string, failed: Tally, rows: Iterable<Tally>, failure: NotedFailure): void {
    const known = this.#names.get(name)
    const { at, atMs, because, error, source } = failure
    const last = {
      error: measuredError(error, TEXT_CHARACTERS_MAX),
      because: because && copiedText(because, TEXT_CHARACTERS_MAX),
      source,
      at,
      atMs,
    }
    const times = addedTimes(known?.times, { count: 1, first_at: at, latest_at: [at] })
    const noted: Noted = known ?? { firstMs: atMs, last, times, rows: new Map() }
    this.#names.set(name, noted)
    noted.last = last
    noted.times = times
    for (const tally of rows) {
      const { labels, operations } = tally
      const marks = noted.rows.get(tally) ?? {
        labels,
        failed: 0,
        endedBefore: known === undefined ? operations : 0,
        endedUntilLast: 0,
      }
      noted.rows.set(tally, marks)
      // A failure is noted before it is counted.
      marks.endedUntilLast = operations + Number(tally === failed)
      if (tally === failed) marks.failed++
    }
  }

  eraseErrors(erased: ErasedErrors): void {
    for (const { last } of this.#names.values()) erased.eraseIn(last)
  }

  /** Returns the notes of the open interval. */
  read(rowsOf: (name: string) => Iterable<Tally>): IntervalNotes {
    const failed = this.#mostFailed()
    const counts = new Map<string, RowCount[]>()
    for (const name of [...failed.map(({ name }) => name), ...this.#watched.keys()]) {
      const rows = [...rowsOf(name)].filter(({ operations }) => operations > 0)
      if (rows.length > 0)
        counts.set(
          name,
          rows.map(({ labels, operations }) => ({ labels, count: operations })),
        )
    }
    return { failed, counts }
  }

  endInterval(): void {
    for (const [name, age] of this.#watched) {
      if (age < WATCHED_INTERVALS) this.#watched.set(name, age + 1)
      else this.#watched.delete(name)
    }
    for (const { name } of this.#mostFailed()) this.#watched.set(name, 0)
    this.#names.clear()
  }

  #mostFailed(): FailedName[] {
    return [...this.#names]
      .map(([name, { firstMs, last, rows, times }]) => ({
        name,
        firstMs,
        last,
        times,
        rows: [...rows.values()].filter((row) => row.failed + row.endedUntilLast > 0),
      }))
      .sort((a, b) => b.times.count - a.times.count)
      .slice(0, NAMES_MAX)
  }
}

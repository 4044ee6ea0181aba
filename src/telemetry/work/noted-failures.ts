/**
 * Where the failures of a name lie within an interval. The counts of a row do not tell whether its
 * successes came before or after its failures, which is the difference between a function that has
 * just broken and one that has recovered. A name that failed recently also keeps its exact counts,
 * which the reported rows may fold into others. All of this stays in the node.
 */
import { copiedText } from '../../base/index.ts'
import type { WorkLabels } from '../../wire/index.ts'
import { RECENT_MS } from '../metrics/constants.ts'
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

export interface FailedName {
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
  /** How many of the row's operations had succeeded at the name's first and last failure. */
  readonly successesBefore: number
  successesUntilLast: number
}

interface Noted {
  readonly firstMs: number
  last: NotedFailure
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
      error: copiedText(error, TEXT_CHARACTERS_MAX),
      because: because && copiedText(because, TEXT_CHARACTERS_MAX),
      source,
      at,
      atMs,
    }
    const noted: Noted = known ?? { firstMs: atMs, last, rows: new Map() }
    this.#names.set(name, noted)
    noted.last = last
    for (const tally of rows) {
      const { labels, successes } = tally
      const marks = noted.rows.get(tally) ?? {
        labels,
        failed: 0,
        successesBefore: known === undefined ? successes : 0,
        successesUntilLast: 0,
      }
      noted.rows.set(tally, marks)
      marks.successesUntilLast = successes
      if (tally === failed) marks.failed++
    }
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
    const failuresOf = ({ rows }: FailedName) => rows.reduce((sum, row) => sum + row.failed, 0)
    return [...this.#names]
      .map(([name, { firstMs, last, rows }]) => ({
        name,
        firstMs,
        last,
        rows: [...rows.values()].filter((row) => row.failed + row.successesUntilLast > 0),
      }))
      .sort((a, b) => failuresOf(b) - failuresOf(a))
      .slice(0, NAMES_MAX)
  }
}

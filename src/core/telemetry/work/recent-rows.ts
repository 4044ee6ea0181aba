/**
 * The rows of one kind of work in the last five minutes, and their totals. Everything that a node
 * says about its present load and failures is computed from these.
 */

import { BoundedQueue, type Clock } from '../../base/index.ts'
import type { WorkCell } from '../../wire/index.ts'
import type { ErasedErrors } from '../errors/erased-errors.ts'
import { HOUR_MS, MINUTE_MS, RECENT_MS } from '../metrics/constants.ts'
import { mergeCells } from './cells.ts'
import type { KindRows } from './kind-rows.ts'
import type { TableRow } from './kinds.ts'
import { addedTimes, type FailedName, type IntervalNotes } from './noted-failures.ts'
import { WORK_INTERVAL_SECONDS } from './work-feed.ts'

export interface RecentInterval extends IntervalNotes {
  /** The monotonic times at which the interval began and ended. An open interval ends now. */
  readonly startMs: number
  readonly endMs: number
  readonly rows: readonly TableRow[]
}

type IntervalCount = Pick<RecentInterval, 'endMs' | 'startMs'> & { readonly count: number }

const INTERVAL_MS = WORK_INTERVAL_SECONDS * 1000
const NAMES_MAX = 200

export class RecentRows {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #open: KindRows
  readonly #ended = new BoundedQueue<RecentInterval>(RECENT_MS / INTERVAL_MS)
  /** Only intervals with work are listed. */
  readonly #counts = new BoundedQueue<IntervalCount>(HOUR_MS / INTERVAL_MS)
  /** The last failure of each name, the oldest first. */
  readonly #lastFailed = new Map<string, FailedName>()
  #lifetime: WorkCell = { count: 0 }
  #openedMs: number
  readonly #observers: ((rows: readonly TableRow[]) => void)[] = []

  constructor(clock: Pick<Clock, 'monotonic'>, open: KindRows) {
    this.#clock = clock
    this.#open = open
    this.#openedMs = clock.monotonic()
  }

  /** The table calls this at the end of each interval. */
  add(rows: readonly TableRow[], notes: IntervalNotes): void {
    const span = { startMs: this.#openedMs, endMs: this.#clock.monotonic() }
    this.#openedMs = span.endMs
    this.#ended.push({ ...span, rows, ...notes })
    noteLast(this.#lastFailed, notes.failed)
    if (rows.length === 0) return
    for (const observer of this.#observers) observer(rows)
    this.#counts.push({ ...span, count: countIn(rows) })
    this.#lifetime = mergeCells([this.#lifetime, ...rows.map(({ cell }) => cell)])
  }

  /**
   * Calls the observer with the rows of each interval that ends, for as long as the table exists.
   */
  observe(observer: (rows: readonly TableRow[]) => void): void {
    this.#observers.push(observer)
  }

  eraseErrors(erased: ErasedErrors): void {
    erased.eraseIn([this.ended(), this.#lastFailed, this.#lifetime])
  }

  /** Returns the last 30 intervals that have ended, the oldest first. */
  ended(): RecentInterval[] {
    return [...this.#ended]
  }

  /** Returns the intervals that began in the last five minutes. The last one is still open. */
  intervals(): RecentInterval[] {
    const endMs = this.#clock.monotonic()
    const open = { rows: this.#open.peek(), ...this.#open.notes() }
    return [
      ...this.ended().filter(({ startMs }) => endMs - startMs <= RECENT_MS),
      { startMs: this.#openedMs, endMs, ...open },
    ]
  }

  /** Adds up the rows of the last five minutes, or those of them that are wanted. */
  total(isWanted: (row: TableRow) => boolean = () => true): WorkCell {
    const rows = this.intervals().flatMap(({ rows }) => rows.filter(isWanted))
    return mergeCells(rows.map(({ cell }) => cell))
  }

  /** Adds up all rows since the node was created. */
  lifetime(): WorkCell {
    return mergeCells([this.#lifetime, ...this.#open.peek().map(({ cell }) => cell)])
  }

  /** Returns the number of operations in the intervals that began in the last hour. */
  countOfLastHour(): number {
    const sinceMs = this.#clock.monotonic() - HOUR_MS
    let sum = countIn(this.#open.peek())
    for (const { count, startMs } of this.#counts) if (startMs >= sinceMs) sum += count
    return sum
  }

  /** Returns the rate of the last minute. The interval in which it began counts in proportion. */
  perSecond(): number {
    const sinceMs = this.#clock.monotonic() - MINUTE_MS
    let sum = countIn(this.#open.peek())
    for (const { count, endMs, startMs } of this.#counts) {
      if (startMs >= sinceMs) sum += count
      else if (endMs > sinceMs) sum += (count * (endMs - sinceMs)) / (endMs - startMs)
    }
    return (Math.round(sum) * 1000) / MINUTE_MS
  }

  /**
   * Returns the last noted failure of each name. Its `times` include those of earlier intervals.
   */
  lastFailures(withinMs = HOUR_MS): FailedName[] {
    const all = new Map(this.#lastFailed)
    noteLast(all, this.#open.notes().failed)
    const nowMs = this.#clock.monotonic()
    return [...all.values()].filter(({ last }) => nowMs - last.atMs <= withinMs)
  }
}

function countIn(rows: readonly TableRow[]): number {
  return rows.reduce((sum, { cell }) => sum + cell.count, 0)
}

function noteLast(byName: Map<string, FailedName>, failed: readonly FailedName[]): void {
  for (const row of failed.toSorted((a, b) => a.last.atMs - b.last.atMs)) {
    const times = addedTimes(byName.get(row.name)?.times, row.times)
    byName.delete(row.name)
    byName.set(row.name, { ...row, times })
    if (byName.size > NAMES_MAX) byName.delete(byName.keys().next().value as string)
  }
}

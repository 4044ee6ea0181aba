/** The handles through which work is recorded. Recording an operation allocates nothing. */
import { copiedText, foldIds } from '../../base/index.ts'
import type { LossReason, WorkLabels, WorkSpan } from '../../wire/index.ts'
import { isShape } from './answers.ts'
import type { KindRows } from './kind-rows.ts'
import { NAME_CHARACTERS_MAX } from './names.ts'
import type { NotedFailure } from './noted-failures.ts'
import type { FailedSubject, Tally } from './tally.ts'

/** An operation that takes this long gets a row of its own, even if the table is full. */
const NOTABLE_MS = 100
/** A series forgets all its meters when it has this many. They are cheap to create again. */
const METERS_MAX = 12_000
/** It also forgets them once this many rows are retired, because a meter holds its last row. */
const RETIRED_ROWS_MAX = 1_000

/** Records the work of one row. It stays valid when the table drops or folds that row. */
export class WorkMeter {
  readonly name: string
  readonly labels: WorkLabels
  readonly #rows: KindRows
  #tally: Tally | undefined
  /** Whether the tally is an "other" row, because there was no room. */
  #isFolded = false

  constructor(rows: KindRows, name: string, labels: WorkLabels) {
    this.#rows = rows
    this.name = copiedText(name, NAME_CHARACTERS_MAX)
    this.labels = labels
  }

  /** Records operations that succeeded, and whose duration is not measured. */
  count(times = 1, bytes = 0): void {
    this.#current(false).count(times, bytes)
  }

  /**
   * Records an operation that succeeded.
   * @param nestedMs How much of its time it spent waiting for nested calls.
   */
  done(totalMs: number, nestedMs = 0, bytes = 0): void {
    const tally = this.#current(totalMs >= NOTABLE_MS)
    tally.count(1, bytes)
    tally.took(totalMs, nestedMs, 1)
  }

  /** Records several operations that succeeded, and that each took this long. */
  allDone(times: number, totalMs: number, bytes = 0): void {
    const tally = this.#current(totalMs >= NOTABLE_MS)
    tally.count(times, bytes)
    tally.took(totalMs, 0, times)
  }

  /** Records an operation that failed. */
  failed(error: string, totalMs?: number, nestedMs = 0): void {
    this.failedOn(undefined, error, totalMs, nestedMs)
  }

  /** Like {@link failed}. The example of the error also names the subject, such as a message. */
  failedOn(
    subject: FailedSubject | undefined,
    error: string,
    totalMs?: number,
    nestedMs = 0,
  ): void {
    const tally = this.#current(true)
    tally.count(1, 0)
    tally.failed(this.#rows.withheld(error), subject)
    this.#rows.dateFailure(tally)
    if (totalMs !== undefined) tally.took(totalMs, nestedMs, 1)
  }

  /** Records several operations that failed with the same error, and were not timed. */
  allFailed(times: number, error: string): void {
    const tally = this.#current(true)
    tally.count(times, 0)
    tally.failed(this.#rows.withheld(error), undefined, times)
  }

  /** Records the failure of an operation that was counted when it began. */
  failedLater(error: string): void {
    this.#current(true).failed(this.#rows.withheld(error))
  }

  /** Notes that the caller of a failed operation has succeeded all the same. */
  tolerated(): void {
    this.#current(true).tolerated()
  }

  /** Notes the kind of answer to an operation that is done. Returns whether it is negative. */
  answered(kind: string): boolean {
    const counted = this.#current(false).answer(kind)
    counted.count++
    return counted.isNegative
  }

  /** Returns for how many answers the next one stands in the sample of shapes, which may be 0. */
  drawShape(): number {
    return this.#current(false).drawShape()
  }

  /** Counts a shape that has been drawn. */
  answeredInShape(shape: string, weight: number): void {
    this.#current(false).shape(shape).count += weight
  }

  /** Notes that the caller has succeeded after a negative answer, or one of this shape. */
  toleratedAnswer(kind: string, times = 1): void {
    const tally = this.#current(false)
    const counted = isShape(kind) ? tally.shape(kind) : tally.answer(kind)
    counted.tolerated += times
  }

  /** Notes that an operation repeats a failed or abandoned one. This does not count it. */
  repeated(): void {
    this.#current(true).repeated()
  }

  /** Notes the time and the cause of a failure. {@link failed} must follow, and counts it. */
  note(failure: NotedFailure): void {
    const error = this.#rows.withheld(failure.error)
    this.#rows.note(this.name, this.#current(true), { ...failure, error })
  }

  /** Records how long an operation waited before it began. This does not count the operation. */
  waited(ms: number): void {
    this.#current(false).waited(ms)
  }

  /** Like {@link waited}, for a call that has run in a worker thread. */
  waitedForThread(ms: number): void {
    const tally = this.#current(false)
    tally.waited(ms)
    tally.ranInThread()
  }

  /** Notes that the trace of an operation, which has just been recorded, was kept. */
  example(span: Pick<WorkSpan, 'error' | 'id' | 'ms'>): void {
    this.#current(false).example(span)
  }

  /** Records work that was not done. */
  lost(reason: LossReason, times = 1, error?: string): void {
    // A million topics without subscribers must not use up the room that is reserved for failures.
    this.#current(reason !== 'no_subscriber').lost(
      reason,
      times,
      error && this.#rows.withheld(error),
    )
  }

  /** Notes the class and code of the exception behind a refusal that has just been recorded. */
  threw(exception: string): void {
    this.#current(true).threw(exception)
  }

  #current(isNotable: boolean): Tally {
    const tally = this.#tally
    if (tally !== undefined && !tally.isRetired && !(isNotable && this.#isFolded)) return tally
    const own = this.#rows.find(this.name, this.labels, isNotable)
    this.#isFolded = own === undefined
    this.#tally = own ?? this.#rows.other(this.name, this.labels)
    return this.#tally
  }
}

/** Finds the meters of one kind of work and operation quickly, by name and labels. */
export class WorkSeries {
  readonly #rows: KindRows
  readonly #common: WorkLabels
  readonly #foldsIds: boolean
  #meters = new WeakMap<WorkLabels, Map<string, WorkMeter>>()
  #size = 0
  /** The number of retired rows when the meters were last forgotten. */
  #retired = 0
  #lastUnfolded = ''
  #lastFolded = ''
  #lastName = ''
  #lastLabels: WorkLabels | undefined
  #last: WorkMeter | undefined

  constructor(rows: KindRows, common: WorkLabels, foldsIds: boolean) {
    this.#rows = rows
    this.#common = common
    this.#foldsIds = foldsIds
  }

  /**
   * @param labels These are compared by identity. A hot path passes the same object each time, such
   *   as one that belongs to a connection.
   */
  meter(name: string, labels: WorkLabels): WorkMeter {
    if (labels === this.#lastLabels && name === this.#lastName) return this.#last as WorkMeter
    const meter = this.#meters.get(labels)?.get(name) ?? this.#uncached(name, labels)
    this.#lastName = name
    this.#lastLabels = labels
    this.#last = meter
    return meter
  }

  /** Remembers the latest result, because all the deliveries of a publication need it. */
  #folded(name: string): string {
    if (name !== this.#lastUnfolded) this.#lastFolded = foldIds(name)
    this.#lastUnfolded = name
    return this.#lastFolded
  }

  #uncached(given: string, labels: WorkLabels): WorkMeter {
    // Only the folded name is cached, because a name with an id in it rarely comes again.
    const name = this.#foldsIds ? this.#folded(given) : given
    const known = this.#meters.get(labels)?.get(name)
    if (known !== undefined) return known
    const { retired } = this.#rows
    if (++this.#size > METERS_MAX || retired - this.#retired > RETIRED_ROWS_MAX) {
      this.#retired = retired
      this.#meters = new WeakMap()
      this.#size = 1
    }
    const meter = new WorkMeter(this.#rows, name, { ...labels, ...this.#common })
    const meters = this.#meters.get(labels) ?? new Map<string, WorkMeter>()
    this.#meters.set(labels, meters.set(meter.name, meter))
    return meter
  }
}

/** Divides the rows of one series among its slices, and keeps the recent rows for explanations. */
import { callingWork, labelWithin } from '../../../core/base/index.ts'
import { OPEN_WORK } from '../../../core/wire/index.ts'
import {
  attemptsIn,
  isSized,
  type JudgedCell,
  type JudgedRow,
  MEASURES,
  type Measure,
  OWN_TIME,
  TIME,
} from './measures.ts'
import type { Conditions, IntervalRows } from './own-past.ts'
import {
  isRequester,
  type SavedSlice,
  SCOPE_LABELS,
  type Scope,
  type ScopeLabel,
  type Series,
  Slice,
} from './slices.ts'
import type { Coverage } from './traffic.ts'

export interface SavedSlices {
  readonly whole: SavedSlice
  /** A value without baselines is the only one that its label has had. */
  readonly values: readonly (Scope & { readonly baselines?: SavedSlice })[]
  /** The labels and counts of the latest work, which tell where it ran if it then stops. */
  readonly workers?: readonly IntervalRows[] | undefined
}

export interface SeriesConditions extends Conditions, Coverage {
  /** Set for an interval whose traffic the previous owner has counted already. */
  readonly isRepeated?: boolean
  /** Whether bursts are known to occur in the traffic of any subject. */
  readonly hasBursts: boolean
  /** False if the limit on slices is reached. */
  readonly hasRoom: boolean
}

/** An interval's rows, and those among them whose times can be compared with each other. */
export interface RecentRows extends IntervalRows {
  readonly comparable: readonly JudgedRow[]
}

/** Keys are too many to have baselines. Explanations still use them. */
const SLICED_LABELS = SCOPE_LABELS.filter((label) => label !== 'key')
const SLICES_MAX = 128
const RECENT_MAX = 12
/** A slice without work is forgotten after this time. */
const KEPT_SECONDS = 8 * 86_400
/** A requester that is this much slower than the whole is judged only against its own past. */
const SLOWER_REQUESTER_FACTOR = 1.5
/** Traffic is turned away if less than this share of it is done. */
const SERVED_SHARE_MIN = 0.1
/** The amount of these operations and kinds follows from other work, or is no traffic at all. */
const UNCOUNTED: ReadonlySet<string | undefined> = new Set([
  ...['load', 'hold', 'signal', OPEN_WORK],
  ...['storage', 'database', 'resource', 'admission'],
])
/** A handover says who did the work in this many intervals, with this many rows of each. */
const WORKERS_INTERVALS = 3
const WORKERS_ROWS_MAX = 8

export class SlicedSeries {
  readonly series: Series
  readonly whole: Slice
  /** The whole, followed by the slices. */
  slices: Slice[]
  /** The latest intervals with work, the oldest first. */
  readonly recent: RecentRows[] = []
  /** The measures that have occurred. */
  measures: readonly Measure[]
  /** While a label has had only one value, the whole stands for that value's slice. */
  readonly #byLabel = new Map<ScopeLabel, string | Map<string, Slice>>()

  constructor(series: Series, at: number, saved?: SavedSlices) {
    this.series = series
    this.whole = new Slice(series, undefined, at, saved?.whole)
    this.slices = [this.whole]
    this.measures = MEASURES.filter((measure) => this.whole.detectorOf(measure))
    for (const interval of saved?.workers ?? []) this.recent.push({ ...interval, comparable: [] })
    for (const { baselines, label, value } of saved?.values.slice(0, SLICES_MAX) ?? []) {
      if (!SLICED_LABELS.some((known) => known === label)) continue
      if (baselines === undefined) this.#byLabel.set(label, value)
      else this.#add({ label, value }, at, baselines)
    }
  }

  /** Whether the label has had several values. */
  varies(label: ScopeLabel): boolean {
    return typeof this.#byLabel.get(label) === 'object'
  }

  /** Whether the label has had this value. */
  has(scope: Scope): boolean {
    return this.#byLabel.get(scope.label) === scope.value || this.sliceOf(scope) !== undefined
  }

  sliceOf({ label, value }: Scope): Slice | undefined {
    const known = this.#byLabel.get(label)
    return typeof known === 'object' ? known.get(value) : undefined
  }

  /** @param frozen The measures whose baselines must not learn. */
  observe(interval: IntervalRows, conditions: SeriesConditions, frozen: ReadonlySet<string>): void {
    const { at, rows } = interval
    const divided = this.#divide(interval, conditions.hasRoom)
    if (!conditions.isRepeated) this.#countTraffic(interval, divided, conditions)
    if (rows.length === 0) return
    for (const { cell } of rows) this.#noteMeasures(cell)
    const comparable = this.#comparable(rows, divided)
    // Among many slices, a few failures in a row would be chance.
    const ofPart = { ...conditions, judgesStreaks: false }
    for (const [slice, own] of divided) {
      const isOwnYardstick =
        slice.scope !== undefined && isRequester(slice.scope.label, this.series)
      const all = { at, rows: own }
      const timed =
        comparable === rows || isOwnYardstick
          ? all
          : { at, rows: own.filter((row) => comparable.includes(row)) }
      slice.observe(all, timed, this.measures, slice.scope ? ofPart : conditions, frozen)
    }
    this.recent.push({ at, rows, comparable })
    if (this.recent.length > RECENT_MAX) this.recent.shift()
  }

  /** Forgets the slices that have had no work for a long time, or for an hour if room is short. */
  prune(now: number): void {
    const keptSeconds = this.slices.length < SLICES_MAX ? KEPT_SECONDS : 3_600
    this.slices = this.slices.filter(({ lastAt, scope, traffic }) => {
      if (scope === undefined || now - lastAt < keptSeconds || traffic.deviation) return true
      const known = this.#byLabel.get(scope.label)
      if (typeof known === 'object') known.delete(scope.value)
      return false
    })
  }

  save(): SavedSlices {
    const values = [...this.#byLabel].flatMap(([label, known]): SavedSlices['values'] =>
      typeof known === 'string'
        ? [{ label, value: known }]
        : [...known].map(([value, slice]) => ({ label, value, baselines: slice.save() })),
    )
    return { whole: this.whole.save(), values, workers: this.#workers() }
  }

  /** Earlier intervals contribute only the last rows of requesters that have fallen silent. */
  #workers(): IntervalRows[] {
    const requesterOf = ({ labels }: JudgedRow): string => `${labels.caller} ${labels.program}`
    const later = new Set<string>()
    const workers = this.recent.toReversed().flatMap(({ at, rows: all }, age) => {
      const isLatest = age < WORKERS_INTERVALS
      const done = all.filter(({ cell }) => cell.count > 0)
      const rows = done
        .filter((row) => isLatest || !later.has(requesterOf(row)))
        .slice(0, WORKERS_ROWS_MAX)
        .map(({ cell: { count, failures }, labels }) => ({ labels, cell: { count, failures } }))
      for (const row of done) later.add(requesterOf(row))
      return isLatest || rows.length > 0 ? [{ at, rows }] : []
    })
    return workers.reverse()
  }

  #divide({ at, rows }: IntervalRows, hasRoom: boolean): Map<Slice, readonly JudgedRow[]> {
    const divided = new Map<Slice, readonly JudgedRow[]>()
    if (rows.length > 0) divided.set(this.whole, rows)
    for (const label of SLICED_LABELS) {
      for (const { labels } of rows) {
        const value = labels[label]
        if (value !== undefined && hasRoom) this.#noteValue(label, value, at)
      }
      const known = this.#byLabel.get(label)
      if (typeof known !== 'object') continue
      for (const row of rows) {
        const slice = known.get(row.labels[label] ?? '')
        if (slice !== undefined) divided.set(slice, [...(divided.get(slice) ?? []), row])
      }
    }
    return divided
  }

  /**
   * A new node or version inherits the baselines of the whole, so it is judged from its first
   * operation on. A new requester inherits no times, and no slice inherits another's traffic.
   */
  #noteValue(label: ScopeLabel, value: string, at: number): void {
    if (label === 'caller' && !this.has({ label, value })) this.#renameNameless(value, at)
    const known = this.#byLabel.get(label)
    if (known === undefined) this.#byLabel.set(label, value)
    if (known === undefined || known === value || this.slices.length >= SLICES_MAX) return
    if (typeof known === 'object' && known.has(value)) return
    const saved = this.whole.save()
    if (typeof known === 'string') this.#add({ label, value: known }, at, saved)
    const { traffic: _traffic, ...inherited } = saved
    const { own_time: _own, time: _time, wait: _wait, ...untimed } = inherited
    // Each caller of a function may ask for answers of another size.
    const { bytes: _bytes, ...unsized } = untimed
    const ofRequester = this.series.kind === 'call' ? unsized : untimed
    this.#add({ label, value }, at, isRequester(label, this.series) ? ofRequester : inherited)
  }

  /** In the baselines that 0.8.0 has stored, a calling route has no service. */
  #renameNameless(caller: string, at: number): void {
    const nameless = {
      label: 'caller',
      value: labelWithin(callingWork(caller).service, caller),
    } as const
    const known = this.#byLabel.get('caller')
    if (known === nameless.value) this.#byLabel.set('caller', caller)
    const slice = this.sliceOf(nameless)
    if (slice === undefined || typeof known !== 'object') return
    known.delete(nameless.value)
    this.slices = this.slices.filter((one) => one !== slice)
    this.#add({ label: 'caller', value: caller }, at, slice.save())
  }

  #add(scope: Scope, at: number, saved: SavedSlice): void {
    const known = this.#byLabel.get(scope.label)
    const slices = typeof known === 'object' ? known : new Map<string, Slice>()
    const slice = new Slice(this.series, scope, at, saved)
    this.#byLabel.set(scope.label, slices.set(scope.value, slice))
    this.slices.push(slice)
  }

  /** Traffic moves between nodes and versions all the time, so only that of programs is counted. */
  #countTraffic(
    { at, rows }: IntervalRows,
    divided: ReadonlyMap<Slice, readonly JudgedRow[]>,
    coverage: Coverage,
  ): void {
    if (UNCOUNTED.has(this.series.operation) || UNCOUNTED.has(this.series.kind)) return
    // A full table drops these labels from some rows, which would look like a stop.
    const isLabelled = rows.every(({ labels }) => (labels.program ?? labels.caller) !== undefined)
    for (const slice of this.slices) {
      const label = slice.scope?.label
      if (label !== undefined && !(isLabelled && (label === 'program' || label === 'caller')))
        continue
      let count = 0
      let served = 0
      for (const { cell } of divided.get(slice) ?? []) {
        count += attemptsIn(cell)
        served += cell.count
      }
      slice.traffic.observe(at, count, coverage, served >= count * SERVED_SHARE_MIN)
    }
  }

  #noteMeasures(cell: JudgedCell): void {
    for (const measure of MEASURES) {
      if (this.measures.includes(measure) || !occursIn(cell, measure)) continue
      // Routes and other calls wait only for their node's event loop, which is judged as a
      // resource.
      const waitsForLoop = ['call', 'route'].includes(this.series.kind) && !cell.in_threads
      if (measure.name === 'wait' && waitsForLoop) continue
      this.measures = MEASURES.filter((one) => one === measure || this.measures.includes(one))
    }
  }

  /**
   * Leaves out the rows of requesters that are new or always slow. When a batch job begins, the mix
   * of requests changes, and the whole would seem slower although no request is (Simpson's
   * paradox).
   */
  #comparable(
    rows: readonly JudgedRow[],
    divided: ReadonlyMap<Slice, readonly JudgedRow[]>,
  ): readonly JudgedRow[] {
    const usual = this.whole.detectorOf(TIME)?.baseline
    if (usual === undefined || usual.criteria().length === 0) return rows
    let comparable = rows
    for (const [slice, own] of divided) {
      if (slice.scope === undefined || !isRequester(slice.scope.label, this.series)) continue
      const baseline = slice.detectorOf(TIME)?.baseline
      const isKnown = baseline !== undefined && baseline.criteria().length > 0
      if (!isKnown || baseline.typical > usual.typical * SLOWER_REQUESTER_FACTOR + 1)
        comparable = comparable.filter((row) => !own.includes(row))
    }
    return comparable
  }
}

function occursIn(cell: JudgedCell, measure: Measure): boolean {
  if (measure === OWN_TIME) return cell.own !== undefined
  return isSized(measure) ? measure.histogram(cell) !== undefined : measure.bad(cell) > 0
}

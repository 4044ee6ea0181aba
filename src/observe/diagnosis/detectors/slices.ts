/**
 * A series is judged as a whole and in slices, one for each value of a label. Otherwise a node that
 * gets few calls could be arbitrarily slow without moving the whole.
 */
import { OPEN_WORK, type WorkKind, type WorkLabels } from '../../../core/wire/index.ts'
import { spotlessPast } from './baselines.ts'
import { isSized, type JudgedRow, MEASURES, type Measure, OWN_TIME, TIME } from './measures.ts'
import { type Conditions, type IntervalRows, OwnPastDetector } from './own-past.ts'
import type { Volume } from './severe-harm.ts'
import { TrafficDetector } from './traffic.ts'

/** One step of the work on one subject, such as the handling of one queue's messages. */
export interface Series {
  readonly kind: WorkKind
  readonly name: string
  /** Only a route has it. */
  readonly service?: string | undefined
  readonly operation: string | undefined
  /** Open messages and runs have a series for each thing that they wait for. */
  readonly reason?: string | undefined
}

/** In the order in which they are preferred when two of them explain an effect equally well. */
export const SCOPE_LABELS = [
  'version',
  'release',
  'node',
  'program',
  'caller',
  'service',
  'entry',
  'key',
] as const satisfies readonly (keyof WorkLabels)[]
export type ScopeLabel = (typeof SCOPE_LABELS)[number]

export interface Scope {
  readonly label: ScopeLabel
  readonly value: string
}

/** The baselines of a slice as numbers, by the name of their measure. */
export type SavedSlice = Readonly<Record<string, readonly number[]>>

/** The operations in which the program does the work, rather than asking for it. */
const DONE_BY_PROGRAM: ReadonlySet<string | undefined> = new Set(['handle', 'deliver'])
/** The count of operations stops here, so that the distant past does not outweigh the present. */
const OPERATIONS_MAX = 20_000

/**
 * Whether a label names who asked for the work. Requesters may ask for different things, so one of
 * them may always be slower than another. Those who do the work should be alike, but only within
 * one service.
 */
export function isRequester(label: ScopeLabel, { operation }: Series): boolean {
  return (
    label === 'caller' ||
    label === 'key' ||
    label === 'service' ||
    (label === 'program' && !DONE_BY_PROGRAM.has(operation))
  )
}

/** Whether the node that records the work only asks for it, as with a query or a send. */
export function isAskedFor({ kind, operation }: Series): boolean {
  const isOwnCode = operation === undefined || operation === OPEN_WORK
  return !(DONE_BY_PROGRAM.has(operation) || (isOwnCode && (kind === 'call' || kind === 'route')))
}

/** Whether a series counts reconnections, of which a healthy program has none or a steady few. */
export function isReconnecting({ operation }: Series): boolean {
  return operation === 'reconnect'
}

export function rowsIn(rows: readonly JudgedRow[], scope: Scope | undefined): readonly JudgedRow[] {
  return scope === undefined
    ? rows
    : rows.filter(({ labels }) => labels[scope.label] === scope.value)
}

/** The detectors of one slice. Each is created when its measure first occurs. */
export class Slice {
  /** Undefined for the series as a whole. */
  readonly scope: Scope | undefined
  readonly detectors: OwnPastDetector[] = []
  readonly traffic: TrafficDetector
  /** The start of the latest interval with work, in Unix seconds. */
  lastAt: number
  #intervals: number
  #operations: number
  #latest: Volume | undefined

  constructor(series: Series, scope: Scope | undefined, at: number, saved: SavedSlice = {}) {
    this.scope = scope
    this.lastAt = at
    this.#intervals = saved.work?.[0] ?? 0
    this.#operations = saved.work?.[1] ?? 0
    this.traffic = new TrafficDetector(saved.traffic, isReconnecting(series))
    for (const measure of MEASURES) {
      const baseline = saved[measure.name]
      if (baseline !== undefined) this.detectors.push(new OwnPastDetector(measure, baseline))
    }
  }

  /** The number of intervals with work. */
  get intervals(): number {
    return this.#intervals
  }

  detectorOf(measure: Measure): OwnPastDetector | undefined {
    return this.detectors.find((detector) => detector.measure === measure)
  }

  /**
   * @param comparable The same interval without the rows whose times and sizes are not comparable.
   * @param measures The measures that have occurred in the series.
   * @param frozen The measures whose baselines must not learn.
   */
  observe(
    interval: IntervalRows,
    comparable: IntervalRows,
    measures: readonly Measure[],
    conditions: Conditions,
    frozen: ReadonlySet<string>,
  ): void {
    for (const measure of measures) {
      const detector = this.detectorOf(measure) ?? this.#add(measure)
      const isTime = isSized(measure) && measure.name !== 'bytes'
      detector.observe(
        isTime ? comparable : interval,
        conditions,
        !frozen.has(measure.name),
        this.#latest,
      )
    }
    this.lastAt = interval.at
    this.#intervals++
    const total = interval.rows.reduce((sum, { cell }) => sum + cell.count, 0)
    this.#latest = { at: interval.at, total }
    this.#operations = Math.min(this.#operations + total, OPERATIONS_MAX)
  }

  save(): SavedSlice {
    return {
      work: [this.#intervals, this.#operations],
      traffic: this.traffic.save(),
      ...Object.fromEntries(
        this.detectors.map(({ baseline, measure }) => [measure.name, baseline.save()]),
      ),
    }
  }

  #add(measure: Measure): OwnPastDetector {
    const detector = new OwnPastDetector(measure, this.#pastOf(measure))
    this.detectors.push(detector)
    return detector
  }

  #pastOf(measure: Measure): readonly number[] | undefined {
    if (!isSized(measure)) return spotlessPast(this.#intervals, this.#operations)
    // Until the first nested call, all time was own time.
    return measure === OWN_TIME ? this.detectorOf(TIME)?.baseline.save() : undefined
  }
}

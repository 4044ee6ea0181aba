/** What the detectors measure, and how large and how long an effect must be to matter. */

import { bucketOf, countOf, WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import type { Durations, LossReason, WorkCell, WorkLabels } from '../../../core/wire/index.ts'
import type { Proportion } from '../accounts/significance.ts'

export interface JudgedCell extends WorkCell {
  /** How many of these cache reads had to load their value. */
  readonly loads?: number
  /** One bit for each second of the interval in which an operation has failed, if that is known. */
  readonly failed_seconds?: number
  /** These five are the ways in which a level can be judged. levels.ts chooses among them. */
  readonly amount?: number
  readonly megabytes?: number
  readonly age_ms?: number
  readonly turnover_ms?: number
  readonly fullness?: number
  /** The subject's open work in other waits that began well before this one. */
  readonly earlier_level?: number
  /** The part of the level that belongs to the row's `key`. */
  readonly key_level?: number
}

export interface JudgedRow {
  readonly labels: WorkLabels
  readonly cell: JudgedCell
  /** For open work, the callers that have a large part of it. */
  readonly callers?: readonly string[]
}

export type MeasureName =
  | LossReason
  | 'failures'
  | 'unheard'
  | 'loads'
  | 'time'
  | 'own_time'
  | 'wait'
  | 'bytes'
  | 'amount'
  | 'memory'
  | 'age'
  | 'turnover'
  | 'full'

interface MeasureBase {
  readonly name: MeasureName
  /** The effect must show in this many intervals. */
  readonly intervalsMin: number
  /** The same shortly after a start, when code is not yet compiled and caches are empty. */
  readonly intervalsMinWhenCold: number
  /** The number of affected operations beyond the usual ones. */
  readonly excessMin: number
}

/** A measure that counts bad operations. */
export interface ShareMeasure extends MeasureBase {
  bad(cell: JudgedCell): number
  total(cell: JudgedCell): number
  /** The share must double, and rise by at least this much. */
  readonly riseMin: number
  /** Whether any such operation is one too many, whatever happened in the past. */
  readonly isNeverUsual?: boolean
  /** Set if each such operation is severe harm. It returns one bit for each second with one. */
  badSeconds?(cell: JudgedCell): number
}

/** A measure with a distribution: a duration in milliseconds, or a size in bytes. */
export interface SizeMeasure extends MeasureBase {
  histogram(cell: JudgedCell): Durations | undefined
  readonly shifts: readonly Shift[]
  /** An operation beyond this counts as severe harm. See severe-harm.ts. */
  readonly severeShift?: Shift
}

/** A quantile must grow by a factor, and by an absolute amount. The first one is the median. */
export interface Shift {
  readonly quantile: number
  readonly factor: number
  readonly riseMin: number
}

export type Measure = ShareMeasure | SizeMeasure

/** Says which operations count as bad, how many usually are, and which share is too high. */
export interface Criterion {
  /** For a measure with a distribution, the first bucket that counts as bad. */
  readonly fromBucket: number
  readonly usual: Proportion
  readonly shareMin: number
  /** The share of healthy intervals that reach `shareMin`, if that is measured. */
  readonly noisyShare?: number
  /** Set if `usual` was not measured, so that it must not be shown. */
  readonly isAssumed?: boolean
}

const COUNTED = { intervalsMin: 3, intervalsMinWhenCold: 3, excessMin: 8, riseMin: 0.01 }
const TIMED = { intervalsMin: 4, intervalsMinWhenCold: 5, excessMin: 4 }
const TIME_SHIFTS: readonly Shift[] = [
  { quantile: 0.5, factor: 2, riseMin: 10 },
  { quantile: 0.9, factor: 3, riseMin: 100 },
  { quantile: 0.98, factor: 5, riseMin: 500 },
]
/** A cell has only a mean size or one level, which counts as this many observations at most. */
const SIZES_PER_CELL_MAX = 5
const FULL_SHARE = 0.9

/**
 * A call that is given up has still run, and a message that its reader drops was still delivered.
 */
function isCounted(reason: string): boolean {
  return reason === 'abandoned' || reason === 'dropped'
}

/** Counts the operations that were asked for, whether or not they were done. */
export function attemptsIn({ count, losses }: JudgedCell): number {
  if (losses === undefined) return count
  return Object.entries(losses).reduce(
    (sum, [why, lost]) => sum + (isCounted(why) ? 0 : lost),
    count,
  )
}

function loss(reason: LossReason): ShareMeasure {
  const bad = (cell: JudgedCell): number => cell.losses?.[reason] ?? 0
  const total = (cell: JudgedCell): number => cell.count + (isCounted(reason) ? 0 : bad(cell))
  return { ...COUNTED, name: reason, bad, total }
}

function observed(value: number, times: number): Durations {
  return { sum_ms: value * times, buckets: [[bucketOf(value), times]] }
}

function level(
  name: MeasureName,
  field: 'age_ms' | 'amount' | 'megabytes' | 'turnover_ms',
  shift: Omit<Shift, 'quantile'>,
): SizeMeasure {
  const histogram = ({ [field]: value }: JudgedCell): Durations | undefined =>
    value === undefined ? undefined : observed(value, SIZES_PER_CELL_MAX)
  const intervals = { intervalsMin: 3, intervalsMinWhenCold: 4 }
  return { ...TIMED, ...intervals, name, histogram, shifts: [{ quantile: 0.5, ...shift }] }
}

export const FAILURES: ShareMeasure = {
  ...COUNTED,
  name: 'failures',
  bad: (cell) => cell.failures ?? 0,
  badSeconds: (cell) => cell.failed_seconds ?? 0,
  total: (cell) => cell.count,
}
export const TIME: SizeMeasure = {
  ...TIMED,
  name: 'time',
  histogram: (cell) => cell.total,
  shifts: TIME_SHIFTS,
  severeShift: { quantile: 0.5, factor: 2.5, riseMin: 200 },
}
export const OWN_TIME: SizeMeasure = {
  ...TIME,
  name: 'own_time',
  histogram: (cell) => cell.own ?? cell.total,
}
export const REFUSED = loss('refused')
export const ABANDONED = loss('abandoned')

export const MEASURES: readonly Measure[] = [
  FAILURES,
  TIME,
  OWN_TIME,
  {
    ...TIMED,
    name: 'wait',
    histogram: (cell) => cell.wait,
    shifts: [
      { quantile: 0.5, factor: 2, riseMin: 100 },
      { quantile: 0.9, factor: 3, riseMin: 2_000 },
    ],
  },
  {
    ...TIMED,
    name: 'bytes',
    histogram({ bytes, count, failures = 0 }) {
      // A failed operation may have no size, so many of them would distort the mean.
      if (bytes === undefined || count === 0 || failures > count / 4) return undefined
      return observed(bytes / count, Math.min(count, SIZES_PER_CELL_MAX))
    },
    shifts: [{ quantile: 0.5, factor: 2, riseMin: 1_000 }],
  },
  {
    ...COUNTED,
    name: 'loads',
    intervalsMin: 4,
    intervalsMinWhenCold: 18,
    riseMin: 0.08,
    bad: (cell) => cell.loads ?? 0,
    total: (cell) => cell.count,
  },
  // Programs may cancel calls or try a busy lock as a matter of course, so only a rise matters.
  REFUSED,
  ABANDONED,
  { ...loss('no_subscriber'), riseMin: 0.2 },
  { ...loss('no_subscriber'), name: 'unheard', riseMin: 0.95, isNeverUsual: true },
  { ...loss('expired'), isNeverUsual: true },
  { ...loss('dropped'), isNeverUsual: true },
  // What has grown evenly from the start is at twice its median, and so stays below these factors.
  level('amount', 'amount', { factor: 3, riseMin: 3 }),
  level('age', 'age_ms', { factor: 3, riseMin: 10_000 }),
  level('turnover', 'turnover_ms', { factor: 3, riseMin: 10_000 }),
  level('memory', 'megabytes', { factor: 1.5, riseMin: 30 }),
  {
    ...COUNTED,
    name: 'full',
    intervalsMin: 2,
    isNeverUsual: true,
    bad: ({ fullness = 0 }) => (fullness >= FULL_SHARE ? SIZES_PER_CELL_MAX : 0),
    total: ({ fullness }) => (fullness === undefined ? 0 : SIZES_PER_CELL_MAX),
  },
]

export function isSized(measure: Measure): measure is SizeMeasure {
  return 'histogram' in measure
}

/** Counts the operations of some rows, and the bad ones among them. */
export function proportionIn(
  rows: readonly JudgedRow[],
  measure: Measure,
  fromBucket: number,
): Proportion {
  let bad = 0
  let total = 0
  for (const { cell } of rows) {
    if (isSized(measure)) {
      for (const bucket of measure.histogram(cell)?.buckets ?? []) {
        total += bucket[1]
        if (bucket[0] >= fromBucket) bad += bucket[1]
      }
    } else {
      bad += measure.bad(cell)
      total += measure.total(cell)
    }
  }
  return { bad, total: Math.max(bad, total) }
}

/** Counts the seconds of one interval in which any of its rows is known to have a bad operation. */
export function badSecondsIn(rows: readonly JudgedRow[], measure: Measure): number {
  if (isSized(measure)) return 0
  const bits = rows.reduce((all, { cell }) => all | (measure.badSeconds?.(cell) ?? 0), 0)
  let seconds = 0
  for (let second = 0; second < WORK_INTERVAL_SECONDS; second++) seconds += (bits >> second) & 1
  return seconds
}

/**
 * Returns the mean bucket, which is the logarithm of the geometric mean and so ignores outliers.
 */
export function meanBucketIn(rows: readonly JudgedRow[], measure: SizeMeasure): number {
  const buckets = rows.flatMap(({ cell }) => measure.histogram(cell)?.buckets ?? [])
  const sum = buckets.reduce((total, [bucket, count]) => total + bucket * count, 0)
  return sum / buckets.reduce((total, [, count]) => total + count, 0)
}

/** Returns the mean duration or size in some rows, or 0 if they have none. */
export function meanIn(rows: readonly JudgedRow[], measure: SizeMeasure): number {
  let sum = 0
  let count = 0
  for (const { cell } of rows) {
    const histogram = measure.histogram(cell)
    if (histogram === undefined) continue
    sum += histogram.sum_ms
    count += countOf(histogram)
  }
  return count === 0 ? 0 : sum / count
}

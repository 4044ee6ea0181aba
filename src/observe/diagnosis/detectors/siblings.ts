/**
 * Detects that one node, version or program is worse than its peers (see `peers.ts`), as in
 * Envoy's outlier detection and Kayenta's canary analysis. It needs no past, so it also finds a
 * replica that has been slow from its first call on.
 */
import { mergeDurations, quantileMs } from '../../../core/telemetry/index.ts'
import { evidenceOfRise, shareOf } from '../accounts/significance.ts'
import { shiftedBucket } from './baselines.ts'
import {
  ABANDONED,
  type Criterion,
  FAILURES,
  isSized,
  type JudgedRow,
  type Measure,
  meanIn,
  proportionIn,
  REFUSED,
  TIME,
} from './measures.ts'
import type { Deviation, IntervalRows } from './own-past.ts'
import { peersOf, siblingGroups } from './peers.ts'
import type { SlicedSeries } from './sliced-series.ts'
import { isRequester, rowsIn, type Scope, type ScopeLabel, type Series } from './slices.ts'

export interface Outlier extends Deviation {
  readonly measure: Measure
  readonly scope: Scope
}

const LABELS: readonly ScopeLabel[] = ['version', 'release', 'node', 'program', 'entry']
const COMPARED: readonly Measure[] = [FAILURES, TIME, REFUSED, ABANDONED]
/** Machines differ, so siblings must differ by more than a series differs from its past. */
const TIME_SHIFT = { factor: 2.5, riseMin: 20 }
const SHARE_FACTOR = 3
const SHARE_RISE_MIN = 0.05
const OPERATIONS_MIN = 10
const INTERVALS_MIN = 5

/** Returns the clearest outlier for each measure that has one. */
export function outliersIn(sliced: SlicedSeries, evidenceNeeded: number): Outlier[] {
  const { measures, recent, series } = sliced
  if (recent.length < INTERVALS_MIN) return []
  return COMPARED.flatMap((measure) => {
    // Whoever does not hold a lock is refused, and that is the purpose of the lock.
    if (!measures.includes(measure) || (measure === REFUSED && series.kind === 'lock')) return []
    const measured = isSized(measure)
      ? recent.map(({ at, comparable }) => ({ at, rows: comparable }))
      : recent
    const isCompared = (label: ScopeLabel): boolean =>
      sliced.varies(label) &&
      !(isSized(measure) && (label === 'entry' || isRequester(label, series)))
    const rows = measured.flatMap((interval) => interval.rows)
    const outliersBy = (label: ScopeLabel): Outlier[] =>
      siblingGroups(
        rows.filter((row) => label in row.labels),
        label,
      ).flatMap((group) => outlierAmong(group, { label, measure, measured, series }) ?? [])
    return LABELS.filter(isCompared)
      .flatMap(outliersBy)
      .filter(({ evidence }) => evidence > evidenceNeeded)
      .sort((a, b) => b.evidence - a.evidence)
      .slice(0, 1)
  })
}

interface Question {
  readonly label: ScopeLabel
  readonly measure: Measure
  readonly measured: readonly IntervalRows[]
  readonly series: Series
}

function outlierAmong(
  rows: readonly JudgedRow[],
  { label, measure, measured, series }: Question,
): Outlier | undefined {
  const value = worstValue(rows, label, measure)
  if (value === undefined) return undefined
  const scope = { label, value }
  const criterion = criterionFrom(peersOf(rows, scope, series), measure)
  if (criterion === undefined) return undefined
  const { fromBucket, shareMin, usual } = criterion
  const own = new Set(rowsIn(rows, scope))
  const seen = proportionIn(rowsIn(rows, scope), measure, fromBucket)
  if (shareOf(seen) < shareMin || seen.bad < measure.excessMin) return undefined

  const intervals = measured
    .map(({ at, rows }) => ({
      at,
      ...proportionIn(
        rows.filter((row) => own.has(row)),
        measure,
        fromBucket,
      ),
    }))
    .filter(({ total }) => total > 0)
  const raised = intervals.filter((counts) => shareOf(counts) >= shareMin)
  const [first] = raised
  const isOngoing = intervals.slice(-2).some((counts) => raised.includes(counts))
  if (first === undefined || raised.length < INTERVALS_MIN || !isOngoing) return undefined
  const evidence = evidenceOfRise(seen, usual)
  return { measure, scope, criterion, evidence, since: first.at, share: shareOf(seen) }
}

function worstValue(
  rows: readonly JudgedRow[],
  label: ScopeLabel,
  measure: Measure,
): string | undefined {
  let worst: string | undefined
  let highest = 0
  for (const [value, own] of Map.groupBy(rows, ({ labels }) => labels[label])) {
    const level = isSized(measure) ? meanIn(own, measure) : shareOf(proportionIn(own, measure, 0))
    if (level <= highest) continue
    worst = value
    highest = level
  }
  return worst
}

function criterionFrom(others: readonly JudgedRow[], measure: Measure): Criterion | undefined {
  let fromBucket = 0
  if (isSized(measure)) {
    const histogram = mergeDurations(others.flatMap(({ cell }) => measure.histogram(cell) ?? []))
    fromBucket = shiftedBucket(quantileMs(histogram, 0.5) ?? 0, TIME_SHIFT)
  }
  const usual = proportionIn(others, measure, fromBucket)
  if (usual.total < OPERATIONS_MIN) return undefined
  const riseMin = isSized(measure) ? 0.5 : SHARE_RISE_MIN
  const share = shareOf(usual)
  return { fromBucket, usual, shareMin: Math.max(share * SHARE_FACTOR, share + riseMin) }
}

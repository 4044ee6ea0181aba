/**
 * Turns a deviation into a degradation: finds the label value that accounts for the excess, and the
 * numbers that describe it. Like Honeycomb's BubbleUp and Adtributor (Bhagwan et al., NSDI 2014),
 * it looks for a value that explains most of the excess while its peers differ clearly.
 */
import {
  bucketStartMs,
  mergeCells,
  mergeDurations,
  quantileMs,
  WORK_INTERVAL_SECONDS,
} from '../../../core/telemetry/index.ts'
import { CONSUMER_SILENT } from '../../../core/wire/index.ts'
import { TIMED_OUT } from '../accounts/children.ts'
import { evidenceOfRise, shareOf } from '../accounts/significance.ts'
import {
  type Contribution,
  type Degradation,
  dominantValue,
  type Levels,
  type Spared,
} from './degradation.ts'
import {
  attemptsIn,
  isSized,
  type JudgedRow,
  type Measure,
  meanIn,
  OWN_TIME,
  proportionIn,
  TIME,
} from './measures.ts'
import type { Deviation, IntervalRows } from './own-past.ts'
import { peersOf } from './peers.ts'
import type { SlicedSeries } from './sliced-series.ts'
import {
  isRequester,
  rowsIn,
  SCOPE_LABELS,
  type Scope,
  type ScopeLabel,
  type Series,
  type Slice,
} from './slices.ts'
import type { TrafficDeviation } from './traffic.ts'

/**
 * A deviation, and the slice that showed it. A deviation from a comparison of siblings has no past.
 */
export interface SliceDeviation {
  readonly measure: Measure
  readonly deviation: Deviation
  readonly scope: Scope | undefined
  readonly past: Slice | undefined
}

/** A scope must account for this share of the excess. */
const EXCESS_SHARE_MIN = 0.8
/** The scope must differ from the rest by this much evidence, about three standard deviations. */
const CONTRAST_MIN = 5
/** A label that comes later in the order of preference must be clearer by this factor. */
const CLEARER_FACTOR = 1.1
/** The numbers in a sentence come from this many intervals. */
const SHOWN_INTERVALS = 6
const SEEN_INTERVALS = 4
const PROMPT_MS = 500
/**
 * Other errors may come of a child without a request to it, such as those of a circuit breaker.
 * `fetch` reports the faults of the network as a `TypeError` too.
 */
const PROGRAMMING_ERROR =
  /\b(?:Assertion|Range|Reference|Syntax|Type)Error\b(?!: (?:fetch failed|terminated))/
const OF_CALLEE = 'RPC execution failed: '
const SENDERS_FIRST = [...new Set(['program', 'caller', ...SCOPE_LABELS] as const)]

export function explainDeviation(sliced: SlicedSeries, inSlice: SliceDeviation): Degradation {
  const { deviation, measure } = inSlice
  const { criterion, isEarly, since } = deviation
  const affected = sliced.recent.filter(({ at }) => at >= since)
  // The first interval is usually affected only in part, which would blur levels and contrasts.
  const hasMore = affected.length > (isEarly ? 1 : 2)
  const measured = hasMore && affected[0]?.at === since ? affected.slice(1) : affected
  const rows = measured.flatMap((interval) => interval.rows)
  // The size of a message is chosen by its sender, whichever node that is connected to.
  const isOfSenders = measure.name === 'bytes' && sliced.series.kind !== 'call'
  const labels = isOfSenders ? SENDERS_FIRST : SCOPE_LABELS
  const scope =
    scopeOf(rows, labels, inSlice, sliced.series) ?? scopeOfSlice(rows, inSlice, sliced.series)
  const count = (some: readonly JudgedRow[]) => proportionIn(some, measure, criterion.fromBucket)

  const scoped = measured
    .map(({ at, rows }) => ({ at, rows: rowsIn(rows, scope) }))
    .filter((interval) => interval.rows.length > 0)
  const shown = scoped.slice(-SHOWN_INTERVALS).flatMap((interval) => interval.rows)
  const others = scope && peersOf(rows, scope, sliced.series)
  const past = inSlice.past && ((scope && sliced.sliceOf(scope)) ?? inSlice.past)
  const { bad, total } = count(shown)
  const addedShare = Math.max(0, shareOf({ bad, total }) - shareOf(criterion.usual))
  const excessOf = (row: JudgedRow): number => {
    const seen = count([row])
    return seen.bad - seen.total * shareOf(criterion.usual)
  }
  const error = hasNoError(measure, sliced) ? undefined : commonestError(shown, measure)
  // A failure that takes no time ends in the interval in which its fault began.
  const isPrompt =
    measure.name === 'failures' &&
    meanIn(shown, TIME) < PROMPT_MS &&
    !TIMED_OUT.test(error?.example ?? '')
  const raised = scoped.filter((interval) => shareOf(count(interval.rows)) >= criterion.shareMin)
  return {
    series: sliced.series,
    symptom: measure.name,
    since,
    seenAt: raised.slice(-SEEN_INTERVALS).map(({ at }) => at + WORK_INTERVAL_SECONDS),
    scope,
    contributions: contributionsOf(rowsIn(rows, scope), excessOf),
    spared: sparedIn(sliced.recent, isPrompt ? since + WORK_INTERVAL_SECONDS : since, (row) => {
      const seen = count(
        scope && isRequester(scope.label, sliced.series) ? rowsIn([row], scope) : [row],
      )
      return seen.total * deviation.share - 2 * seen.bad
    }),
    levels: levelsOf(shown, others ?? [], inSlice, past),
    affected: bad,
    affectedMs: affectedMsOf(shown, addedShare, measure, past),
    affectedPerSecond:
      bad / (WORK_INTERVAL_SECONDS * Math.min(SHOWN_INTERVALS, scoped.length || 1)),
    operations: total,
    overallShare: shareOf(count(measured.slice(-SHOWN_INTERVALS).flatMap((one) => one.rows))),
    error: error?.example,
    hasOtherErrors: error?.hasOthers,
    programmingError: error?.ofProgram,
    isConsumerSilent: error?.fingerprint === CONSUMER_SILENT,
    reason: measure.name === 'loads' ? commonestReason(shown) : undefined,
    isStreak: deviation.isStreak,
    isEarly,
    isStanding: inSlice.past === undefined,
    isNested: measure === TIME && past !== undefined ? isNested(shown, past) : undefined,
  }
}

export function explainTraffic(
  sliced: SlicedSeries,
  { scope }: Slice,
  { direction, isEarly, rate, since, usualRate }: TrafficDeviation,
  now: number,
): Degradation {
  const measured = sliced.recent
    .filter(({ at }) => direction === 'stopped' || at >= since)
    .map(({ at, rows }) => ({ at, rows: rowsIn(rows, scope) }))
  const { contributions, spared } = describedByPast(measured, since)
  const ends = Array.from({ length: SEEN_INTERVALS }, (_, age) => now - age * WORK_INTERVAL_SECONDS)
  return {
    series: sliced.series,
    symptom: direction,
    since,
    seenAt: ends.reverse(),
    scope,
    contributions:
      contributions.length === 0 && scope !== undefined
        ? [{ labels: { [scope.label]: scope.value }, weight: 1 }]
        : contributions,
    spared,
    levels: { now: rate, usual: usualRate },
    affected: 0,
    operations: 0,
    isEarly,
  }
}

/** Work that has stopped or is stuck has no rows, so it is described by those that it had. */
export function describedByPast(
  recent: readonly IntervalRows[],
  since: number,
): Pick<Degradation, 'contributions' | 'spared'> {
  const attempts = ({ cell }: JudgedRow): number => attemptsIn(cell)
  return {
    contributions: contributionsOf(
      recent.flatMap(({ rows }) => rows),
      attempts,
    ),
    spared: sparedIn(recent, since, attempts),
  }
}

/** Leaves out the interval before the onset, in which the fault may have begun already. */
export function sparedIn(
  recent: readonly IntervalRows[],
  since: number,
  weightOf: (row: JudgedRow) => number,
): Spared[] {
  return recent
    .filter(({ at }) => at < since - WORK_INTERVAL_SECONDS)
    .flatMap(({ at, rows }) =>
      rows.map((row) => ({ at, labels: row.labels, weight: weightOf(row) })),
    )
}

function scopeOf(
  rows: readonly JudgedRow[],
  labels: readonly ScopeLabel[],
  { deviation, measure }: SliceDeviation,
  series: Series,
): Scope | undefined {
  const { fromBucket, usual } = deviation.criterion
  const all = proportionIn(rows, measure, fromBucket)
  const usualShare = shareOf(usual)
  let best: Scope | undefined
  let clearest = CONTRAST_MIN
  for (const label of labels) {
    for (const [value, own] of Map.groupBy(rows, (row) => row.labels[label])) {
      if (value === undefined || isWiderService(label, own, best)) continue
      const inside = proportionIn(own, measure, fromBucket)
      const outside = { bad: all.bad - inside.bad, total: all.total - inside.total }
      const excess = inside.bad - inside.total * usualShare
      const excessOutside = Math.max(0, outside.bad - outside.total * usualShare)
      if (excess < (excess + excessOutside) * EXCESS_SHARE_MIN) continue
      // A value with most of the traffic has most of any excess. The rest must be much better off.
      const peers = proportionIn(peersOf(rows, { label, value }, series), measure, fromBucket)
      if (peers.total === 0) continue
      if (shareOf(peers) - usualShare > (shareOf(inside) - usualShare) / 3) continue
      const contrast = evidenceOfRise(inside, peers)
      if (contrast <= clearest) continue
      best = { label, value }
      clearest = contrast * CLEARER_FACTOR
    }
  }
  return best
}

/** A service has more peers than one of its instances, but its healthy instances are no scope. */
function isWiderService(label: ScopeLabel, own: readonly JudgedRow[], best?: Scope): boolean {
  return label === 'service' && rowsIn(own, best).length < own.length
}

/**
 * The slice that showed the deviation is the scope, unless the rest is nearly as bad, or is only
 * other work.
 */
function scopeOfSlice(
  rows: readonly JudgedRow[],
  { deviation, measure, scope }: SliceDeviation,
  series: Series,
): Scope | undefined {
  if (scope === undefined) return undefined
  const others = peersOf(rows, scope, series)
  const own = rowsIn(rows, scope)
  if (others.length === 0 && own.length < rows.length) return sharedScope(own, rows)
  const outside = proportionIn(others, measure, deviation.criterion.fromBucket)
  const usualShare = shareOf(deviation.criterion.usual)
  return shareOf(outside) - usualShare > (deviation.share - usualShare) / 3 ? undefined : scope
}

/** Returns the caller or the service that these rows have in common, and no other row has. */
function sharedScope(own: readonly JudgedRow[], all: readonly JudgedRow[]): Scope | undefined {
  return (['caller', 'service'] as const)
    .flatMap((label) => {
      const value = own[0]?.labels[label]
      return value === undefined ? [] : { label, value }
    })
    .find(
      (scope) => rowsIn(own, scope).length === own.length && rowsIn(all, scope).length < all.length,
    )
}

function contributionsOf(
  rows: readonly JudgedRow[],
  excessOf: (row: JudgedRow) => number,
): Contribution[] {
  const alike = Map.groupBy(rows, ({ labels }) => SCOPE_LABELS.map((one) => labels[one]).join('\n'))
  const parts = [...alike.values()]
    .map((group) => ({
      labels: (group[0] as JudgedRow).labels,
      weight: group.reduce((sum, row) => sum + excessOf(row), 0),
    }))
    .filter(({ weight }) => weight > 0)
  const total = parts.reduce((sum, { weight }) => sum + weight, 0)
  return parts.map(({ labels, weight }) => ({ labels, weight: weight / total }))
}

function levelsOf(
  rows: readonly JudgedRow[],
  others: readonly JudgedRow[],
  { deviation: { criterion }, measure, past: leading }: SliceDeviation,
  past: Slice | undefined,
): Levels {
  const shareIn = (some: readonly JudgedRow[]): number | undefined => {
    const seen = proportionIn(some, measure, criterion.fromBucket)
    return seen.total === 0 ? undefined : shareOf(seen)
  }
  const shares = {
    now: shareIn(rows) ?? 0,
    usual: past === undefined || criterion.isAssumed ? undefined : shareOf(criterion.usual),
    others: shareIn(others),
  }
  if (!isSized(measure)) return shares
  const medianOf = (some: readonly JudgedRow[]): number | undefined =>
    quantileMs(mergeDurations(some.flatMap(({ cell }) => measure.histogram(cell) ?? [])), 0.5)
  const now = medianOf(rows) ?? 0
  const usual = [past, leading]
    .map((slice) => slice?.detectorOf(measure)?.baseline)
    .find((baseline) => baseline !== undefined && baseline.criteria().length > 0)?.typical
  const beyond = bucketStartMs(criterion.fromBucket)
  // A median that has moved by a millisecond says nothing about a minority that takes a second.
  return usual === undefined || (now >= 1.5 * usual && now - usual >= beyond / 4)
    ? { now, usual, others: medianOf(others) }
    : { ...shares, beyond }
}

/** @param share The share of the operations that are affected, beyond those that usually are. */
function affectedMsOf(
  rows: readonly JudgedRow[],
  share: number,
  measure: Measure,
  past: Slice | undefined,
): Degradation['affectedMs'] {
  const timed = isSized(measure) ? measure : TIME
  const durations = mergeDurations(rows.flatMap(({ cell }) => timed.histogram(cell) ?? []))
  const now = quantileMs(durations, 1 - share / 2)
  const usual = past?.detectorOf(timed)?.baseline.typical ?? 0
  return now === undefined ? undefined : { now, usual }
}

/** Whether own time accounts for less than half of the additional time. */
function isNested(rows: readonly JudgedRow[], past: Slice): boolean | undefined {
  const [total, own] = [TIME, OWN_TIME].map((measure) => {
    const baseline = past.detectorOf(measure)?.baseline
    return baseline && meanIn(rows, measure) - baseline.mean
  })
  return total === undefined || own === undefined ? undefined : own < total / 2
}

/** A request whose client has left has no error, so those of its row belong to other requests. */
function hasNoError(measure: Measure, { series }: SlicedSeries): boolean {
  return isSized(measure) || (measure.name === 'abandoned' && series.kind === 'route')
}

interface CommonestError {
  readonly fingerprint: string
  readonly example: string
  readonly hasOthers: boolean
  readonly ofProgram: Degradation['programmingError']
}

function commonestError(rows: readonly JudgedRow[], measure: Measure): CommonestError | undefined {
  const cells = rows
    .filter((row) => proportionIn([row], measure, 0).bad > 0)
    .map(({ cell }) => cell)
  const [commonest, ...others] = Object.entries(mergeCells(cells).errors ?? {})
  if (commonest === undefined) return undefined
  const [fingerprint, { count, example }] = commonest
  // A fingerprint keeps numbers that look like status codes, but one that never repeats is an id.
  const kindOf = (text: string) => (count > 1 ? text : text.replace(/\d+/g, '?'))
  const hasOthers = others.some(([other]) => kindOf(other) !== kindOf(fingerprint))
  const all = [commonest, ...others].map(([, one]) => one)
  const bug = all.find(
    ({ example }) => PROGRAMMING_ERROR.test(example) && !example.includes(OF_CALLEE),
  )
  const total = all.reduce((sum, one) => sum + one.count, 0)
  const ofProgram = bug && { example: bug.example, share: bug.count / total }
  return { fingerprint, example, hasOthers, ofProgram }
}

function commonestReason(rows: readonly JudgedRow[]): string | undefined {
  const loads = rows.reduce((sum, { cell }) => sum + (cell.loads ?? 0), 0)
  const parts = rows.map(({ cell, labels }) => ({ labels, weight: (cell.loads ?? 0) / loads }))
  return dominantValue(parts, 'reason')
}

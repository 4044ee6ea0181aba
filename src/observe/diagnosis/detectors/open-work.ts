/**
 * Relates the open work of a subject to its other series. Its own rows say only how much waits.
 * The arrivals say who sent it, and the work that has ended says where it runs.
 */
import { WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import { DUPLICATE_SEND, type WorkKind } from '../../../core/wire/index.ts'
import { per } from '../accounts/sheet.ts'
import { describedByPast } from './attribution.ts'
import type { Degradation, Flood } from './degradation.ts'
import { keepsGrowing } from './growth.ts'
import type { JudgedRow } from './measures.ts'
import type { IntervalRows } from './own-past.ts'
import type { SlicedSeries } from './sliced-series.ts'
import type { Series } from './slices.ts'

/** Finds another series of the same subject by its operation. */
export type SeriesOfSubject = (operation: string | undefined) => SlicedSeries | undefined

const ARRIVALS: Partial<Record<WorkKind, string>> = {
  message: 'send',
  run: 'start',
  lock: 'acquire',
}
const ENDS: Partial<Record<WorkKind, string>> = { message: 'handle', lock: 'acquire' }
/** Fewer open operations are listed only if they explain another problem. */
const OPEN_MIN = 10
/** A flood is this many times what all senders together usually send in the same time. */
const FLOOD_FACTOR = 3
const DUPLICATE_INTERVALS = 3
/** Duplicates explain a stop only if new messages have fallen to this share of the usual ones. */
const NEW_SHARE_MAX = 0.2

export function arrivalsOf({ kind }: Series, related: SeriesOfSubject): SlicedSeries | undefined {
  return related(ARRIVALS[kind])
}

/** Returns the most work that has lately begun in one interval, unless it comes in bursts. */
export function evenArrivals(series: Series, related: SeriesOfSubject): number | undefined {
  const arrivals = arrivalsOf(series, related)
  if (!arrivals?.whole.traffic.isEven) return undefined
  return Math.max(arrivals.whole.traffic.usual, ...arrivals.recent.map(({ rows }) => countIn(rows)))
}

function countIn(rows: readonly JudgedRow[]): number {
  return rows.reduce((sum, { cell }) => sum + cell.count, 0)
}

/**
 * Whether this may be the next stage of a long workflow: the wait used to be empty, and more runs
 * have been in other waits for longer.
 */
export function isNextStage({ ignoredSignal, levels, reading, series }: Degradation): boolean {
  const { earlier_level: earlier = 0, level = 0 } = reading?.cell ?? {}
  return (
    series.kind === 'run' &&
    ignoredSignal === undefined &&
    (levels.usual ?? 0) < 1 &&
    earlier > level
  )
}

export function usedToEnd({ series, since }: Degradation, related: SeriesOfSubject): boolean {
  const ends = related(ENDS[series.kind])
  if (ends === undefined) return false
  const before = since - WORK_INTERVAL_SECONDS
  const intervalsSince = (ends.whole.lastAt - before) / WORK_INTERVAL_SECONDS + 1
  return ends.recent.some(({ at }) => at < before) || ends.whole.intervals > intervalsSince
}

/** @param readings The latest readings of this wait. */
export function explainOpenWork(
  one: Degradation,
  related: SeriesOfSubject,
  readings: readonly IntervalRows[],
): Degradation {
  const { reading, series, since } = one
  const arrivals = arrivalsOf(series, related)
  const ignored = related('signal')
    ?.recent.flatMap(({ at, rows }) => (at >= since ? rows : []))
    .findLast(({ cell }) => (cell.losses?.no_subscriber ?? 0) > cell.count / 2)
  const flood = one.flood ?? (arrivals && floodIn(arrivals, since))
  // A batch is meant to wait. It does harm only if it delays the steady work of other senders.
  const hasOthers = arrivals?.varies('program') || arrivals?.varies('caller')
  const isBatch =
    !arrivals?.whole.traffic.isSteady ||
    (flood !== undefined && !hasOthers && !keepsGrowing(readings))
  return {
    ...one,
    ...describedByPast(ofCallers(related(ENDS[series.kind])?.recent ?? [], reading), since),
    isMinor: isBatch || (reading?.cell.level ?? 0) < OPEN_MIN,
    flood,
    ignoredSignal: ignored?.labels.reason,
    signalSenders: formerSenders(one, related('signal')?.recent ?? []),
  }
}

/** Leaves out the callers whose work still ends, unless none of the others has a past. */
function ofCallers(
  ended: readonly IntervalRows[],
  reading: JudgedRow | undefined,
): readonly IntervalRows[] {
  const isStuck = ({ labels }: JudgedRow) => reading?.callers?.includes(labels.caller ?? '')
  const own = ended.map((one) => ({ ...one, rows: one.rows.filter(isStuck) }))
  return own.some(({ rows }) => rows.length > 0) ? own : ended
}

function formerSenders(
  { reading, signalSenders, since }: Degradation,
  signals: readonly IntervalRows[],
): Degradation['signalSenders'] {
  const isAwaited = ({ labels }: JudgedRow) =>
    `signal '${labels.reason}'` === reading?.labels.reason
  const awaited = signals.map(({ at, rows }) => ({ at, rows: rows.filter(isAwaited) }))
  const [before, later] = [
    awaited.filter(({ at }) => at < since),
    awaited.filter(({ at }) => at > since + WORK_INTERVAL_SECONDS),
  ]
  const rate = (some: typeof awaited) => per(countIn(some.flatMap(({ rows }) => rows)), some.length)
  if (rate(before) === 0) return rate(later) === 0 ? signalSenders : undefined
  return rate(later) < rate(before) / 2 ? describedByPast(before, since).contributions : undefined
}

/** Whether a queue still gets sends, but hardly any of them adds a message. */
export function getsDuplicates(related: SeriesOfSubject): boolean {
  const rows =
    related('send')
      ?.recent.slice(-DUPLICATE_INTERVALS)
      .flatMap((one) => one.rows) ?? []
  const added = countIn(rows.filter(({ labels }) => labels.reason !== DUPLICATE_SEND))
  const usual = DUPLICATE_INTERVALS * (related('handle')?.whole.traffic.usual ?? 0)
  return countIn(rows) > 2 * added && added <= NEW_SHARE_MAX * usual
}

function floodIn({ recent, whole }: SlicedSeries, since: number): Flood | undefined {
  const intervals = recent.filter(({ at }) => at > since - 2 * WORK_INTERVAL_SECONDS)
  const rows = intervals.flatMap((interval) => interval.rows)
  const [largest] = [...Map.groupBy(rows, ({ labels }) => labels.caller ?? labels.program)]
    .map(([value, sent]) => ({
      label: sent[0]?.labels.caller === undefined ? ('program' as const) : ('caller' as const),
      value: value ?? '',
      count: countIn(sent),
    }))
    .sort((a, b) => b.count - a.count)
  const usual = whole.traffic.usual * intervals.length
  return largest?.value && largest.count >= FLOOD_FACTOR * usual ? largest : undefined
}

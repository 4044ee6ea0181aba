/**
 * Holds an intermittent fault, such as a stall, against the bad operations of a degradation. The
 * fault can have cost an operation only the time by which the two overlap.
 *
 * The numbers come from the rows, which count all operations. The kept traces are mostly the
 * slowest ones, and those have met a stall more often than the others.
 */
import {
  type Finding,
  type LostTime,
  type Period,
  WORK_INTERVAL_SECONDS,
} from '../../../core/telemetry/index.ts'

/** The fault must account for this share of the lost time, in this share of the bad operations. */
const SHARE_MIN = 0.5
/** An interval is examined at this many evenly spaced moments. */
const MOMENTS = 50
/** The healthy work ended at least this long before the estimated onset. */
const HEALTHY_BEFORE_SECONDS = 30
const HEALTHY_SECONDS = 60

/**
 * Whether the periods can have taken half of the lost time of half of the bad operations.
 * @param part The share of the bad operations that the fault can have reached.
 */
export function overlapsBadWork(acted: readonly Period[], effect: Finding, part: number): boolean {
  const { cases = {}, delayMs = 0, seenAt = [] } = effect
  // The degradation of a database or a resource states only its delay.
  const lost: LostTime = cases.lost ?? { ms: delayMs, addedMs: delayMs, share: cases.share }
  const periods = merged(acted)
  const since = effect.since ?? seenAt[0] ?? 0
  const intervals = seenAt.map((until) => ({ from: until - WORK_INTERVAL_SECONDS, until }))
  if (lost.isLine) {
    // A line keeps all the time that its consumers have lost since it began to grow.
    const grownMs = 1000 * (Math.max(...seenAt) - since) + lost.ms
    return activeShare(periods, intervals) * grownMs >= SHARE_MIN * lost.addedMs
  }
  // What the fault has already cost the healthy operations is no part of the added time.
  const until = since - HEALTHY_BEFORE_SECONDS
  const usualShare = activeShare(periods, [{ from: until - HEALTHY_SECONDS, until }])
  const neededSeconds = (SHARE_MIN * lost.addedMs + usualShare * (lost.ms - lost.addedMs)) / 1000
  const isHit = (end: number): boolean =>
    overlapSeconds(periods, { from: end - lost.ms / 1000, until: end }) >= neededSeconds
  const moments = intervals.flatMap(({ until }) =>
    Array.from({ length: MOMENTS }, (_, no) => until - (no * WORK_INTERVAL_SECONDS) / MOMENTS),
  )
  const hitShare = moments.filter(isHit).length / moments.length
  if (hitShare > 0 && hitShare >= SHARE_MIN * (lost.share ?? 0)) return true
  // Operations that bring the fault about are hit more often than by chance, but each needs one.
  const hits = periods.filter(
    (period) => isHit(period.until) && activeShare([period], intervals) > 0,
  ).length
  const badCount = part * (cases.perSecond ?? 0) * WORK_INTERVAL_SECONDS * intervals.length
  return badCount > 0 && hits >= SHARE_MIN * badCount
}

/** Returns how much of the intervals the periods cover. */
function activeShare(periods: readonly Period[], intervals: readonly Period[]): number {
  const shares = intervals.map((one) => overlapSeconds(periods, one) / (one.until - one.from))
  return shares.reduce((sum, share) => sum + share, 0) / intervals.length
}

function overlapSeconds(periods: readonly Period[], { from, until }: Period): number {
  let seconds = 0
  for (const one of periods)
    seconds += Math.max(0, Math.min(until, one.until) - Math.max(from, one.from))
  return seconds
}

/** Several nodes may have reported the same period, which must count only once. */
function merged(periods: readonly Period[]): Period[] {
  const all: Period[] = []
  for (const next of periods.toSorted((a, b) => a.from - b.from)) {
    const last = all.at(-1)
    if (last === undefined || next.from >= last.until) all.push(next)
    else all[all.length - 1] = { from: last.from, until: Math.max(last.until, next.until) }
  }
  return all
}

/**
 * Learns from a worker's calls when the next one must come. A scheduler calls either at a fixed
 * rate, or when `nextDueAt` asks for it, and then it may be silent for any time.
 */
import type { CallRecord } from './call-record.ts'

export interface Rhythm {
  /** The latest call of the scheduler. If no call says that it is one, all calls count. */
  readonly lastCall: CallRecord
  /** The usual time between two calls, if they are regular. */
  readonly periodSeconds: number | undefined
  /** Whether the calls also come when there is nothing to do. */
  readonly isFixed: boolean
  /** From when the scheduler's silence counts against it. Undefined if it may stay silent. */
  readonly awaitedSince: number | undefined
  /** Whether there have been enough calls to tell how late they may be. */
  readonly isKnown: boolean
  /** For how long work may be due, and a scheduler with a fixed rate may be silent. */
  readonly patienceSeconds: number
}

/** A scheduler may skip a call, and the next one may be late. */
const LATE_SECONDS = 120
const PATIENCE_SECONDS_MIN = 150
const MARGIN = 1.5
const GAPS_MIN = 2
/** Calls are regular if this share of their gaps is within this share of the median. */
const REGULAR = { gaps: 0.6, deviation: 0.35 }
const NEEDLESS_CALLS_MIN = 2
/** A call this soon before or after a due time was made for it. */
const PROMPT_SECONDS = 5
/**
 * Calls follow `nextDueAt` if this share of them is late for it by at most this share of a gap, or
 * by at most these seconds.
 */
const FOLLOWING = { calls: 0.6, delay: 0.5, seconds: 30 }

/** @param all The calls of one worker, the oldest first. There is at least one. */
export function rhythmOf(all: readonly CallRecord[]): Rhythm {
  const scheduled = all.filter(({ is_scheduled }) => is_scheduled)
  const calls = scheduled.length > 0 ? scheduled : all
  const gaps = calls
    .slice(1)
    .map((call, at) => call.started_at - (calls[at] as CallRecord).started_at)
  const median = gaps.toSorted((a, b) => a - b)[Math.floor(gaps.length / 2)] ?? 0
  const even = gaps.filter((gap) => Math.abs(gap - median) <= REGULAR.deviation * median)
  const isRegular = gaps.length >= GAPS_MIN && even.length >= REGULAR.gaps * gaps.length
  // Requests may call `work` at an even pace too, but they stop without any fault.
  const isExpected = isRegular && scheduled.length > 0
  const isFixed =
    isExpected &&
    (needlessAmong(scheduled, all) >= NEEDLESS_CALLS_MIN ||
      !followsDueTimes(scheduled, all, median))
  const lastCall = calls.at(-1) as CallRecord
  const { end, seen_at } = lastCall
  const awaitedSince = isFixed || end === undefined || end.has_failed ? seen_at : end.next_due_at
  // Two calls cannot show a rate, but the next one may well take as long.
  const waits = isRegular || gaps.length < GAPS_MIN ? gaps : delaysOf(all)
  const usualSeconds = Math.max(isRegular ? median : 0, usualMaximum(waits))
  return {
    lastCall,
    awaitedSince: isExpected ? awaitedSince : undefined,
    periodSeconds: isRegular ? median : undefined,
    isFixed,
    isKnown: gaps.length >= GAPS_MIN,
    patienceSeconds: Math.max(
      PATIENCE_SECONDS_MIN,
      MARGIN * usualSeconds,
      isRegular ? median + LATE_SECONDS : 0,
    ),
  }
}

/** Counts the calls that had nothing to do, and that no earlier call had asked for. */
function needlessAmong(scheduled: readonly CallRecord[], all: readonly CallRecord[]): number {
  const dueTimes = all.flatMap(({ end }) => end?.next_due_at ?? [])
  return scheduled.filter(({ end, started_at, tasks }, at) => {
    const since = scheduled[at - 1]?.started_at
    if (since === undefined || end === undefined || tasks > 0) return false
    return !dueTimes.some((due) => due > since && due <= started_at + PROMPT_SECONDS)
  }).length
}

/** Whether most calls came when the previous call, or the previous scheduled one, asked for it. */
function followsDueTimes(
  scheduled: readonly CallRecord[],
  all: readonly CallRecord[],
  gapSeconds: number,
): boolean {
  const lateSeconds = Math.max(FOLLOWING.seconds, FOLLOWING.delay * gapSeconds)
  const asked = scheduled.slice(1).filter((call, at) =>
    [scheduled[at], all[all.indexOf(call) - 1]].some((before) => {
      const delay = call.started_at - (before?.end?.next_due_at ?? Number.POSITIVE_INFINITY)
      return delay >= -PROMPT_SECONDS && delay <= lateSeconds
    }),
  )
  return asked.length >= FOLLOWING.calls * (scheduled.length - 1)
}

/** Returns how long after the due time of the previous call each call has come. */
function delaysOf(calls: readonly CallRecord[]): number[] {
  return calls.flatMap(({ started_at }, at) => {
    const due = calls[at - 1]?.end?.next_due_at
    return due === undefined || due > started_at ? [] : started_at - due
  })
}

/** Returns the second longest of several waits, because the longest may have been an outage. */
function usualMaximum(seconds: readonly number[]): number {
  const [longest = 0, second = longest] = seconds.toSorted((a, b) => b - a)
  return second
}

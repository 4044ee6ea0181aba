/**
 * Finds the functions of a node that throw, in the table of measurements: how many calls fail, for
 * how many callers, and with which error.
 */
import type { Clock } from '../../../base/index.ts'
import type { WorkLabels } from '../../../wire/index.ts'
import type { FailedName } from '../../work/noted-failures.ts'
import type { RecentInterval, RecentRows } from '../../work/recent-rows.ts'
import { ASKED_TIMES, FAILING_SHARE, WORKING_CALLS, WORKING_SECONDS } from '../thresholds.ts'
import type { FailureFacts } from './node-facts.ts'

/** The calls of one function by one caller, in one interval. */
interface Count {
  readonly caller: string
  readonly calls: number
  readonly failed: number
}

interface Slot {
  /** The time of the first failure, or the start of an interval without one. */
  readonly atMs: number
  readonly counts: readonly Count[]
}

/**
 * A function that is reported as failing stays reported down to this failure ratio, so that its
 * problem does not flap.
 */
const STILL_FAILING_SHARE = 0.35
/** If this fraction of earlier calls failed too, a few consecutive failures are not significant. */
const UNLUCKY_SHARE = 0.1
const CERTAIN_FAILURES = 15
/**
 * The failures of a function that used to work are a fault even at this low ratio. With a higher
 * one, its report could end before the detectors have found them.
 */
const NEWLY_FAILING_SHARE = 0.1
const USED_TO_WORK_CALLS = 20

export class FailingFunctions {
  readonly #clock: Pick<Clock, 'monotonic' | 'wall'>
  readonly #calls: RecentRows
  /** The failure ratio down to which each function that was last reported stays so. */
  #lasting = new Map<string, number>()

  constructor(clock: Pick<Clock, 'monotonic' | 'wall'>, calls: RecentRows) {
    this.#clock = clock
    this.#calls = calls
  }

  /** Returns the functions that failed recently. */
  list(): FailureFacts[] {
    const failed = this.#calls.lastFailures()
    const intervals = failed.length === 0 ? [] : this.#calls.intervals()
    const now = this.#clock.wall()
    const lasting = new Map<string, number>()
    const facts = failed.flatMap((row): FailureFacts[] => {
      const slots = slotsOf(row.name, intervals)
      const known = this.#lasting.get(row.name)
      const shares = [FAILING_SHARE, ...(known === undefined ? [] : [known])]
      const found = shares.flatMap((share) => this.#factsAbout(row, slots, share, intervals))
      const reported = found.find((one) => isFailing(one, now))
      if (reported === undefined) return found.slice(0, 1)
      const share = known ?? lastingShareOf(reported, intervals)
      if (share !== undefined) lasting.set(row.name, share)
      return [reported]
    })
    this.#lasting = lasting
    return facts
  }

  #factsAbout(
    { last, name }: FailedName,
    kept: readonly Slot[],
    share: number,
    intervals: readonly RecentInterval[],
  ): FailureFacts[] {
    const slots = failingSince(kept, share)
    const [first] = slots
    if (first === undefined) return []
    const counts = slots.flatMap((slot) => slot.counts)
    const { calls, failed } = totalOf(counts)
    // A function that keeps failing for a smaller share of its calls has unlucky runs now and then.
    const earlier = totalOf(kept.slice(0, -slots.length).flatMap((slot) => slot.counts))
    const isUsual = earlier.failed >= Math.max(ASKED_TIMES, earlier.calls * UNLUCKY_SHARE)
    if (isUsual && failed < CERTAIN_FAILURES) return []
    const callers = [...Map.groupBy(counts, ({ caller }) => caller).values()]
      .map(totalOf)
      .filter((one) => one.calls + one.failed > 0)
    return [
      {
        name,
        calls: Math.max(calls, failed),
        failed,
        calls_since: callsAfter(name, last.atMs, intervals),
        callers: callers.length,
        callers_failed: callers.filter((one) => one.failed >= one.calls * share).length,
        error: last.error,
        ...(last.because !== undefined && { because: last.because }),
        ...(share !== FAILING_SHARE && { share_min: share }),
        since: this.#clock.wall() - (this.#clock.monotonic() - first.atMs) / 1000,
        last_at: last.at,
      },
    ]
  }
}

function lastingShareOf(
  { calls, failed, name }: FailureFacts,
  intervals: readonly RecentInterval[],
): number | undefined {
  const rows = ranHere(intervals.flatMap((one) => one.rows.filter((row) => row.name === name)))
  const allCalls = rows.reduce((sum, { cell }) => sum + cell.count, 0)
  const allFailed = totalOf(slotsOf(name, intervals).flatMap(({ counts }) => counts)).failed
  if (allFailed === failed && allCalls - calls >= USED_TO_WORK_CALLS) return NEWLY_FAILING_SHARE
  return failed >= CERTAIN_FAILURES ? STILL_FAILING_SHARE : undefined
}

/**
 * Returns the calls of a function from its first recent failure on. Where failures begin within an
 * interval, the calls before them get a slot of their own, so that they do not hide the new fault.
 */
function slotsOf(name: string, intervals: readonly RecentInterval[]): Slot[] {
  const slots: Slot[] = []
  let wasFailing = false
  for (const interval of intervals) {
    const failed = interval.failed.find((one) => one.name === name)
    if (failed === undefined && slots.length === 0) continue
    const rows = ranHere(failed?.rows ?? [])
    const before = wasFailing ? [] : rows.map((row) => countOf(row, row.endedBefore, 0))
    if (slots.length > 0 && before.length > 0)
      slots.push({ atMs: interval.startMs, counts: before })
    wasFailing = failed !== undefined
    slots.push({
      atMs: failed?.firstMs ?? interval.startMs,
      counts: [
        ...callsIn(interval, name),
        ...rows.map((row) => countOf(row, 0, row.failed)),
        ...before.map((count) => ({ ...count, calls: -count.calls })),
      ],
    })
  }
  return slots
}

/** Returns how many calls have ended after the last failure. */
function callsAfter(name: string, atMs: number, intervals: readonly RecentInterval[]): number {
  let calls = 0
  for (const interval of intervals.filter(({ endMs }) => endMs >= atMs)) {
    const failed = interval.failed.find((one) => one.name === name)
    calls += totalOf(callsIn(interval, name)).calls
    for (const row of ranHere(failed?.rows ?? [])) calls -= row.endedUntilLast
  }
  return Math.max(0, calls)
}

function callsIn({ counts }: RecentInterval, name: string): Count[] {
  return ranHere(counts.get(name) ?? []).map((row) => countOf(row, row.count, 0))
}

/** Rows with an operation are calls that were refused here, or that ran on another node. */
function ranHere<Row extends { readonly labels: WorkLabels }>(rows: readonly Row[]): Row[] {
  return rows.filter(({ labels }) => labels.operation === undefined)
}

function countOf({ labels }: { labels: WorkLabels }, calls: number, failed: number): Count {
  return { caller: `${labels.entry} ${labels.program} ${labels.key}`, calls, failed }
}

/**
 * Returns the longest run of slots up to now in which at least `share` of the calls failed, so that
 * earlier successes do not hide a current fault. An empty result means that the function is
 * healthy.
 */
function failingSince(slots: readonly Slot[], share: number): readonly Slot[] {
  let calls = 0
  let failed = 0
  let from = slots.length
  for (let index = slots.length - 1; index >= 0; index--) {
    const slot = totalOf((slots[index] as Slot).counts)
    calls += slot.calls
    failed += slot.failed
    if (slot.failed > 0 && failed >= calls * share) from = index
  }
  return slots.slice(from)
}

function totalOf(counts: readonly Count[]): Omit<Count, 'caller'> {
  return {
    calls: counts.reduce((sum, one) => sum + one.calls, 0),
    failed: counts.reduce((sum, one) => sum + one.failed, 0),
  }
}

/**
 * Returns whether a function counts as failing. It does not if it failed only once or twice, works
 * for most callers or most calls, or has recovered.
 * @param now The time on the function's node, in Unix seconds.
 */
export function isFailing(
  {
    calls,
    calls_since: callsSince,
    callers,
    callers_failed: callersFailed,
    failed,
    last_at: lastAt,
    share_min: shareMin = FAILING_SHARE,
  }: FailureFacts,
  now: number,
): boolean {
  return (
    failed >= ASKED_TIMES &&
    failed >= calls * shareMin &&
    callersFailed >= callers * FAILING_SHARE &&
    !(callsSince >= WORKING_CALLS && now - lastAt >= WORKING_SECONDS)
  )
}

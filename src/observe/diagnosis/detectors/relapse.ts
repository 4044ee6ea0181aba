/**
 * Tells a new fault from an earlier one whose end was never confirmed. The pause between the two
 * may have been too short for that, or the judge that saw it may have crashed.
 *
 * A fault that merely flickers returns with the same error, and one that develops has no pause.
 */
import { mergeCells, WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import { shareOf } from '../accounts/significance.ts'
import { FAILURES, proportionIn } from './measures.ts'
import type { IntervalRows } from './own-past.ts'

/** An interval is calm below this part of the share that failed in the episode's worst one. */
const CALM_PART = 0.2
/** Fewer failures may differ by chance. */
const FAILURES_MIN = 5
/** Two faults differ if the main error of each has less than this share in the other. */
const COMMON_SHARE_MAX = 0.1

/**
 * Returns the start of the latest failures in Unix seconds, if they are those of another fault.
 * @param episode The latest intervals with work since the onset, the oldest first.
 * @param isEven Whether the work arrives all the time. Otherwise a time without any is no pause.
 */
export function relapseIn(episode: readonly IntervalRows[], isEven: boolean): number | undefined {
  const failed = ({ rows }: IntervalRows) => shareOf(proportionIn(rows, FAILURES, 0))
  const calmShare = CALM_PART * Math.max(...episode.map(failed))
  const harmed = episode.filter((one) => failed(one) > calmShare)
  const start = harmed.findLastIndex((one, index) => {
    const before = harmed[index - 1] ?? one
    if (isEven) return one.at - before.at > 1.5 * WORK_INTERVAL_SECONDS
    return episode.indexOf(one) - episode.indexOf(before) > 1
  })
  if (start < 0) return undefined
  const [earlier, latest] = [errorsIn(harmed.slice(0, start)), errorsIn(harmed.slice(start))]
  return isAbsent(earlier, latest) && isAbsent(latest, earlier) ? harmed[start]?.at : undefined
}

/** The number of failures by their fingerprint. */
type Errors = ReadonlyMap<string, number>

function errorsIn(intervals: readonly IntervalRows[]): Errors {
  const { errors = {} } = mergeCells(intervals.flatMap(({ rows }) => rows.map(({ cell }) => cell)))
  return new Map(Object.entries(errors).map(([fingerprint, { count }]) => [fingerprint, count]))
}

/** Whether some failures have a main error, which the others lack. */
function isAbsent(some: Errors, others: Errors): boolean {
  const [main, count] = [...some].sort((a, b) => b[1] - a[1])[0] ?? ['', 0]
  const isMain = count >= Math.max(FAILURES_MIN, totalOf(some) / 2)
  return isMain && (others.get(main) ?? 0) < COMMON_SHARE_MAX * totalOf(others)
}

function totalOf(errors: Errors): number {
  return errors.values().reduce((sum, count) => sum + count, 0)
}

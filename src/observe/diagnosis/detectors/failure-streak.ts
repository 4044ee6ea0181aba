/**
 * Judges work whose latest operations have all failed. Rare work would need hours to collect the
 * evidence that a rise in its share of failures needs, but a few failures in a row prove a fault.
 */
import { WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import { added, type Proportion, shareOf } from '../accounts/significance.ts'

/** The operations of one interval with work, which began at `at`, in Unix seconds. */
interface Outcomes extends Proportion {
  readonly at: number
}

export interface Streak {
  /** The start of its first interval, in Unix seconds. */
  readonly since: number
  /** Whether it is too long to be chance or a passing hiccup. */
  readonly isFault: boolean
}

interface Pace {
  /** A batch may be all the work for minutes, so its failures cannot wait for those of the next. */
  readonly isInBatches?: boolean | undefined
}

const FAILURES_MIN = 3
/** A single batch says nothing about the pauses, so its failures count for this long. */
const BATCH_SILENCE_SECONDS = 900
/** One short disturbance fails all the operations that it meets, however many those are. */
const SECONDS_MIN = 2 * WORK_INTERVAL_SECONDS
/** Work that has failed before needs as many failures as make a streak this improbable. */
const CHANCE_MAX = 1e-5
/** Operations that arrive at random almost never pause for this many times as long as usual. */
const PAUSES_MAX = 10
/** Daily work gets its next chance within this time. */
const SILENCE_SECONDS_MAX = 2 * 86_400

/**
 * @param latest The latest intervals, the oldest first.
 * @param past All operations before those.
 */
export function streakIn(
  latest: readonly Outcomes[],
  past: Proportion,
  { isInBatches }: Pace = {},
): Streak | undefined {
  const from = latest.findLastIndex(({ bad, total }) => bad < total) + 1
  const [first, last] = [latest[from], latest.at(-1)]
  if (first === undefined || last === undefined) return undefined
  const failures = latest.slice(from).reduce((sum, { bad }) => sum + bad, 0)
  const chance = shareOf(latest.slice(0, from).reduce(added, past)) ** failures
  const [areMany, hasLasted] = [failures >= FAILURES_MIN, last.at - first.at >= SECONDS_MIN]
  const isLong = isInBatches ? areMany || hasLasted : areMany && hasLasted
  return { since: first.at, isFault: isLong && chance <= CHANCE_MAX }
}

/**
 * Returns for how long work may be absent without that showing that it has ended.
 * @param recent The latest intervals with work, the oldest first.
 */
export function silenceSecondsOf(
  recent: readonly { readonly at: number }[],
  { isInBatches }: Pace = {},
): number {
  const seconds = (recent.at(-1)?.at ?? 0) - (recent[0]?.at ?? 0)
  const idleSeconds = seconds / Math.max(1, recent.length - 1) - WORK_INTERVAL_SECONDS
  const silenceSeconds = Math.min(SILENCE_SECONDS_MAX, PAUSES_MAX * idleSeconds)
  return isInBatches ? Math.max(BATCH_SILENCE_SECONDS, silenceSeconds) : silenceSeconds
}

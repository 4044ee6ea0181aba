/**
 * Decides whether harm is so severe that it need not show in as many intervals as usual.
 *
 * Persistence tells a fault from a passing disturbance, but whole intervals measure it coarsely: a
 * disturbance of three seconds can touch two of them. So the duration of severe harm is measured in
 * seconds, as the share of each interval's good operations that it has cost, or by the seconds in
 * which operations have failed. A disturbance cannot exceed its own length in either way.
 */
import { WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import {
  added,
  EVIDENCE_MIN,
  evidenceAbove,
  evidenceOfRise,
  type Proportion,
  shareOf,
} from '../accounts/significance.ts'
import type { Criterion } from './measures.ts'

/** The number of operations in the interval that began at `at`, in Unix seconds. */
export interface Volume {
  readonly at: number
  readonly total: number
}

interface Outcomes extends Proportion, Volume {
  /** The number of its seconds that are known to have a bad operation. */
  readonly badSeconds: number
}

export interface SevereHarm {
  /** The start of its first interval, in Unix seconds. */
  readonly since: number
  readonly evidence: number
  readonly share: number
}

const SECONDS_MIN = 10
/** The latest interval must have this share of bad operations, beyond the usual ones. */
const SHARE_MIN = 0.2
/** The harm must fill this much of the latest interval, or else it may already be over. */
const LATEST_SECONDS_MIN = 5
const BAD_MIN = 15

/** Whether an interval has clearly more bad operations than usual, however small their share is. */
export function isHit(seen: Proportion, { usual }: Criterion): boolean {
  return seen.bad > 0 && evidenceOfRise(seen, usual) >= EVIDENCE_MIN
}

/**
 * @param run The intervals under suspicion, the oldest first.
 * @param calm The interval before them.
 */
export function severeHarmIn(
  run: readonly Outcomes[],
  calm: Volume,
  criterion: Criterion,
  evidenceNeeded: number,
): SevereHarm | undefined {
  // Work that pauses may be a batch of a few seconds, whose share says nothing about time.
  if (run.at(-1)?.at !== calm.at + run.length * WORK_INTERVAL_SECONDS) return undefined
  const isCalm = (one: Outcomes) => shareOf(one) < criterion.shareMin && !isHit(one, criterion)
  const hit = run.slice(run.findLastIndex(isCalm) + 1)
  const [first, last] = [hit[0], hit.at(-1)]
  if (first === undefined || last === undefined || first === last) return undefined
  const { noisyShare = 0, usual } = criterion
  const secondsOf = (one: Outcomes): number => harmedSecondsOf(one, shareOf(usual), calm.total)
  const seen = hit.reduce<Proportion>(added, { bad: 0, total: 0 })
  const evidence = evidenceOfRise(seen, usual)
  const clumps = evidenceAbove({ bad: hit.length, total: hit.length }, noisyShare)
  const isSevere = seen.bad >= BAD_MIN && shareOf(last) - shareOf(usual) >= SHARE_MIN
  const hasLasted =
    hit.reduce((sum, one) => sum + secondsOf(one), 0) >= SECONDS_MIN &&
    secondsOf(last) >= LATEST_SECONDS_MIN
  if (!isSevere || !hasLasted || Math.min(clumps, evidence) < evidenceNeeded) return undefined
  return { since: first.at, evidence, share: shareOf(seen) }
}

/** Returns for how much of an interval the harm has lasted at least. */
function harmedSecondsOf(one: Outcomes, usualShare: number, usualTotal: number): number {
  // A short flood of bad operations, such as retries, has a large share but displaces few good
  // ones.
  const lost = Math.min(
    shareOf(one) - usualShare,
    1 - (one.total - one.bad) / Math.max(1, usualTotal),
  )
  // Each of the usual failures may have marked a second of its own.
  const usualBad = usualShare * one.total
  const marked = one.badSeconds - usualBad - 2 * Math.sqrt(usualBad)
  return Math.max(0, lost * WORK_INTERVAL_SECONDS, marked)
}

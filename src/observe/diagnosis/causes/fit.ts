/**
 * Tests whether a finding can account for a step that ends at its fault. It is not enough that the
 * two coincide.
 *
 * The cause must fit the affected operations, by how they ended and by their number (cases.ts). A
 * fault in `effects` is only a name, so the cause must have half of each amount that both state. So
 * must the cause of a part with `cases`.
 *
 * For an ongoing cause that is sufficient: a node that is down explains the loss of anything
 * that only it had. An intermittent cause (`acted`), such as a stall, explains only findings whose
 * observation times (`seenAt`) all fall within its active periods, and only degradations whose bad
 * operations overlap them (overlap.ts). No finding explains something that ended before it began.
 *
 * The cause of a part must also have begun no later, and it explains no delay beyond its
 * `explainsMs`.
 */
import {
  type Cases,
  errorFingerprint,
  type Fault,
  type Finding,
  type FindingPart,
  type Period,
  WORK_INTERVAL_SECONDS,
} from '../../../core/telemetry/index.ts'
import { isDegradation, isFigure } from '../../../core/wire/index.ts'
import { overlapsBadWork } from './overlap.ts'
import { CAUSE_SHARE_MIN } from './walk.ts'

/** The effect of a finding may be noticed up to this much later, by a timer or by another node. */
const NOTICED_LATER_SECONDS = 2
/** A finding may have begun this long before it was noticed. */
const BEGAN_EARLIER_SECONDS = 15
/** Onsets are estimated from intervals, so a cause can seem to have begun this much later. */
const ONSET_ERROR_SECONDS = 30
/** Work that went well for longer than this after a fault of its node is not harmed by that. */
const LEAD_SECONDS_MAX = 120

/** Whether the cause fits a fault that the finding lists in `effects`. */
export function fitsEffect(cause: Finding, finding: Finding, effect: Fault): boolean {
  return (
    canHaveHit(cause, finding, effect) &&
    isLargeEnough(cause, finding) &&
    hasHalfOf(cause, finding.cases)
  )
}

export function fitsPart(cause: Finding, finding: Finding, part: FindingPart): boolean {
  const { cases, effect } = part
  return (
    canHaveHit(cause, cases === undefined ? finding : { ...finding, cases }, effect) &&
    isLargeEnough(cause, finding, part) &&
    hasHalfOf(cause, cases) &&
    isTimely(cause, finding, part)
  )
}

function canHaveHit(cause: Finding, finding: Finding, effect: Fault): boolean {
  return (
    hasActedOn(cause, finding) &&
    coversCases(cause, finding) &&
    !isOfOtherStep(effect, cause, finding)
  )
}

/** These faults name only the queue of a workflow, whose steps can fail for unrelated reasons. */
function isOfOtherStep({ fault }: Fault, cause: Finding, effect: Finding): boolean {
  if (fault !== 'handler-failing' && fault !== 'consumers') return false
  const [one, other] = [cause.cases?.step, effect.cases?.step]
  return one !== undefined && other !== undefined && one !== other
}

function coversCases({ explainsCases, node }: Finding, effect: Finding): boolean {
  if (explainsCases === undefined || effect.cases === undefined) return true
  const { count = 0, ending, kind, wait } = effect.cases
  if (ending !== undefined && explainsCases.endings?.includes(ending) === false) return false
  if (kind !== undefined && explainsCases.kinds?.includes(kind) === false) return false
  if (wait !== undefined && explainsCases.waits?.every((one) => !wait.startsWith(one))) return false
  if ((explainsCases.countAtAnyNode ?? count) < CAUSE_SHARE_MIN * count) return false
  // The counts of two nodes are of different operations.
  return node !== effect.node || (explainsCases.count ?? count) >= CAUSE_SHARE_MIN * count
}

function hasHalfOf(cause: Finding, cases: Cases = {}): boolean {
  // A rule may count only some failures with one error, such as those that have run out of retries.
  if (isSameError(cause.cases?.error, cases.error)) return true
  return (['perSecond', 'open', 'share', 'total', 'blockedMs'] as const).every(
    (amount) =>
      (cause.explainsCases?.[amount] ?? Number.POSITIVE_INFINITY) >=
      CAUSE_SHARE_MIN * (cases[amount] ?? 0),
  )
}

/** Either text may wrap the other, as the error of a run wraps that of its step. */
function isSameError(one: string | undefined, other: string | undefined): boolean {
  if (!one || !other) return false
  const bare = (error: string) => errorFingerprint(error.replace(/ \((?:message|run) \S+\)$/, ''))
  const [a, b] = [bare(one), bare(other)]
  return wraps(a, b) || wraps(b, a)
}

/** A single word, such as `failed`, also occurs in the middle of unrelated errors. */
function wraps(outer: string, inner: string): boolean {
  return inner.includes(' ') ? outer.includes(inner) : `: ${outer}`.endsWith(`: ${inner}`)
}

function isLargeEnough(cause: Finding, effect: Finding, part?: FindingPart): boolean {
  const { acted, explainsMs = Number.POSITIVE_INFINITY } = cause
  if ((part?.delayMs ?? effect.delayMs ?? 0) > explainsMs) return false
  if (acted === undefined || !isDegradation(effect)) return true
  return overlapsBadWork(acted, effect, part?.share ?? 1)
}

/** Whether a cause has begun at a time that fits the onset of a degradation or an alert. */
function isTimely(cause: Finding, effect: Finding, { isJoint, of }: FindingPart): boolean {
  const { acted, explainsCases, explainsMs, since } = cause
  // An alert lasts for minutes after its fault, so a later fault may find it still active.
  if (isFigure(effect)) return (since ?? 0) - (effect.since ?? since ?? 0) <= LEAD_SECONDS_MAX
  if (!isDegradation(effect) || acted !== undefined) return true
  if (since === undefined || effect.since === undefined) return true
  // Without a size, the fault of a node is tied to the work by nothing but the place and the time.
  const isUnmeasured = isJoint === true && explainsMs === undefined
  const leadSeconds = effect.since - Math.min(since, explainsCases?.since ?? since)
  // An overload fails soon after its surge, but no retry comes before its failure.
  const isOfRetries = effect.code === 'work_surged' && (of === 'retries' || of === 'orphans')
  const errorSeconds = isOfRetries ? 0 : ONSET_ERROR_SECONDS
  return leadSeconds >= -errorSeconds && (!isUnmeasured || leadSeconds <= LEAD_SECONDS_MAX)
}

/** Returns whether the timing of a finding allows it to have caused `effect`. */
function hasActedOn({ acted, since }: Finding, effect: Finding): boolean {
  const { seenAt = [] } = effect
  if (acted !== undefined) {
    // A degradation has lasted for several intervals, and the finding must have acted in most of
    // them.
    if (isDegradation(effect)) {
      const isHit = (end: number): boolean =>
        acted.some(({ from, until }) => from <= end && until >= end - WORK_INTERVAL_SECONDS)
      return seenAt.filter(isHit).length > seenAt.length / 2
    }
    const isThen = (at: number): boolean => acted.some((period) => isIn(period, at))
    // A metric aggregates many calls, and one cause need not account for all of them, so one
    // matching time is enough.
    return isFigure(effect) ? seenAt.some(isThen) : seenAt.length > 0 && seenAt.every(isThen)
  }
  return (
    since === undefined ||
    seenAt.length === 0 ||
    seenAt.some((at) => at >= since - BEGAN_EARLIER_SECONDS)
  )
}

function isIn({ from, until }: Period, at: number): boolean {
  return at >= from && at <= until + NOTICED_LATER_SECONDS
}

/**
 * Decides which finding explains which. It is not enough that two coincide: both must name the same
 * fault (faults.ts), one in `causes` and the other in `effects`.
 *
 * The cause must also fit the affected operations, by how they ended and by their number
 * (cases.ts). A fault in `effects` is only a name, so the
 * cause must have half of each amount that both state. So must the cause of a part with `cases`.
 *
 * For an ongoing cause that is sufficient: a node that is down explains the loss of anything
 * that only it had. An intermittent cause (`acted`), such as a stall, explains only findings whose
 * observation times (`seenAt`) all fall within its active periods, and only degradations whose bad
 * operations overlap them (overlap.ts). No finding explains something that ended before it began.
 *
 * A metric or a degradation consists of `parts`, which come from its account. A cause must have at
 * least half of one division of those, so it is on the path of the affected work. It must also have
 * begun no later, and it explains no delay beyond its `explainsMs`.
 */

import { isDegradation, isFigure } from '../../wire/index.ts'
import { errorFingerprint } from '../work/names.ts'
import { WORK_INTERVAL_SECONDS } from '../work/work-feed.ts'
import type { Cases } from './cases.ts'
import { type Fault, faultText } from './faults.ts'
import { type Finding, type FindingPart, type Period, vagueness } from './finding.ts'
import { overlapsBadWork } from './overlap.ts'

/** The effect of a finding may be noticed up to this much later, by a timer or by another node. */
const NOTICED_LATER_SECONDS = 2
/** A finding may have begun this long before it was noticed. */
const BEGAN_EARLIER_SECONDS = 15
/** Onsets are estimated from intervals, so a cause can seem to have begun this much later. */
const ONSET_ERROR_SECONDS = 30
/** Work that went well for longer than this after a fault of its node is not harmed by that. */
const LEAD_SECONDS_MAX = 120
/** The minimum share of a metric that a cause must account for to explain it. */
const SHARE_MIN = 0.5

/** Returns a map from the key of each explained finding to the key of its cause. */
export function causesAmong(findings: ReadonlyMap<string, Finding>): ReadonlyMap<string, string> {
  const byEffect = new Map<string, string[]>()
  for (const [key, { causes = [] }] of findings) {
    for (const effect of causes.map(faultText)) {
      const known = byEffect.get(effect)
      if (known === undefined) byEffect.set(effect, [key])
      else known.push(key)
    }
  }
  const causeOf = new Map<string, string>()
  const causeBy: CauseBy = (effect, key, finding, fits) =>
    byEffect.get(faultText(effect))?.find((one) => {
      const cause = findings.get(one) as Finding
      return (
        // If two findings would explain each other, only one becomes the cause.
        rootOf(one, causeOf) !== key &&
        hasActedOn(cause, finding) &&
        coversCases(cause, finding) &&
        !isOfOtherStep(effect, cause, finding) &&
        fits(cause)
      )
    })
  // A rule's finding accepts a detector's finding as its cause only if the latter is more
  // informative. Rule findings pick their causes first, so that such a detector finding remains the
  // root whichever node reported it.
  const sorted = [...findings].sort(([, a], [, b]) => vagueness(a) - vagueness(b))
  for (const [key, finding] of sorted) {
    const fits = (cause: Finding) =>
      isLargeEnough(cause, finding) && hasHalfOf(cause, finding.cases)
    const causes = (finding.effects ?? []).values().map((one) => causeBy(one, key, finding, fits))
    const cause = causes.find((one) => one !== undefined)
    if (cause !== undefined) causeOf.set(key, cause)
  }
  // Small parts may turn out to have one root, once their own causes are known.
  for (let known = -1; known < causeOf.size;) {
    known = causeOf.size
    for (const [key, finding] of sorted) {
      const cause = causeOf.has(key) ? undefined : causeOfMost(key, finding, causeBy, causeOf)
      if (cause !== undefined) causeOf.set(key, cause)
    }
  }
  return causeOf
}

/** Returns the key of the first finding that causes this effect, and that fits this finding. */
type CauseBy = (
  effect: Fault,
  key: string,
  finding: Finding,
  fits: (cause: Finding) => boolean,
) => string | undefined

/** Returns the largest cause of those with one root that account for half of a division. */
function causeOfMost(
  key: string,
  finding: Finding,
  causeBy: CauseBy,
  causeOf: ReadonlyMap<string, string>,
): string | undefined {
  for (const parts of Map.groupBy(finding.parts ?? [], ({ of }) => of).values()) {
    const explained = parts
      .toSorted((a, b) => b.share - a.share)
      .flatMap((part) => {
        const cause = causeBy(
          part.effect,
          key,
          part.cases === undefined ? finding : { ...finding, cases: part.cases },
          (one) =>
            isLargeEnough(one, finding, part) &&
            hasHalfOf(one, part.cases) &&
            isTimely(one, finding, part),
        )
        return cause === undefined ? [] : { ...part, cause }
      })
    // The parts of a slow database or resource are the stalls of its nodes, which count together.
    const byRoot = Map.groupBy(explained, ({ cause, isJoint, of }) =>
      (isJoint ?? (of === undefined && !isFigure(finding))) ? '' : rootOf(cause, causeOf),
    )
    for (const alike of byRoot.values())
      if (alike.reduce((sum, { share }) => sum + share, 0) >= SHARE_MIN) return alike[0]?.cause
  }
  return undefined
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
  if ((explainsCases.countAtAnyNode ?? count) < SHARE_MIN * count) return false
  // The counts of two nodes are of different operations.
  return node !== effect.node || (explainsCases.count ?? count) >= SHARE_MIN * count
}

function hasHalfOf(cause: Finding, cases: Cases = {}): boolean {
  // A rule may count only some failures with one error, such as those that have run out of retries.
  if (isSameError(cause.cases?.error, cases.error)) return true
  return (['perSecond', 'open', 'share', 'total', 'blockedMs'] as const).every(
    (amount) =>
      (cause.explainsCases?.[amount] ?? Number.POSITIVE_INFINITY) >=
      SHARE_MIN * (cases[amount] ?? 0),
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
function isTimely(cause: Finding, effect: Finding, { isJoint }: FindingPart): boolean {
  const { acted, explainsCases, explainsMs, since } = cause
  // An alert lasts for minutes after its fault, so a later fault may find it still active.
  if (isFigure(effect)) return (since ?? 0) - (effect.since ?? since ?? 0) <= LEAD_SECONDS_MAX
  if (!isDegradation(effect) || acted !== undefined) return true
  if (since === undefined || effect.since === undefined) return true
  // Without a size, the fault of a node is tied to the work by nothing but the place and the time.
  const isUnmeasured = isJoint === true && explainsMs === undefined
  const leadSeconds = effect.since - Math.min(since, explainsCases?.since ?? since)
  return leadSeconds >= -ONSET_ERROR_SECONDS && (!isUnmeasured || leadSeconds <= LEAD_SECONDS_MAX)
}

/** Returns the key of a finding's root cause, or its own key if no other finding explains it. */
export function rootOf(key: string, causeOf: ReadonlyMap<string, string>): string {
  let root = key
  for (let cause = causeOf.get(root); cause !== undefined; cause = causeOf.get(root)) root = cause
  return root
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

/**
 * Decides which finding explains which. It is not enough that two coincide: both must name the same
 * fault (faults.ts), one in `causes` and the other in `effects`.
 *
 * For an ongoing cause a match is sufficient: a node that is down explains the loss of anything
 * that only it had. An intermittent cause (`acted`), such as a stall, explains only findings whose
 * observation times (`seenAt`) all fall within its active periods. No finding explains something
 * that ended before it began.
 *
 * A cause must also be large and wide enough. It explains no delay beyond its `explainsMs`. A
 * metric that consists of `parts` is explained by the root cause behind at least half of it, and
 * work on several nodes is explained only if at least half of them have the fault.
 */

import { isDegradation, isFigure } from '../../wire/index.ts'
import { WORK_INTERVAL_SECONDS } from '../work/work-feed.ts'
import { type Fault, faultText } from './faults.ts'
import { type Finding, type Period, vagueness } from './finding.ts'

/** The effect of a finding may be noticed up to this much later, by a timer or by another node. */
const NOTICED_LATER_SECONDS = 2
/** A finding may have begun this long before it was noticed. */
const BEGAN_EARLIER_SECONDS = 15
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
  const causeBy: CauseBy = (effects, key, finding) =>
    effects
      .flatMap((effect) => byEffect.get(faultText(effect)) ?? [])
      .find(
        (one) =>
          // Avoid cycles: if two findings would explain each other, only one becomes the cause.
          rootOf(one, causeOf) !== key &&
          hasActedOn(findings.get(one) as Finding, finding) &&
          (finding.delayMs ?? 0) <= (findings.get(one)?.explainsMs ?? Number.POSITIVE_INFINITY),
      )
  // A rule's finding accepts a detector's finding as its cause only if the latter is more
  // informative. Rule findings pick their causes first, so that such a detector finding remains the
  // root whichever node reported it.
  for (const [key, finding] of [...findings].sort(([, a], [, b]) => vagueness(a) - vagueness(b))) {
    const cause = causeBy(finding.effects ?? [], key, finding)
    if (cause !== undefined) causeOf.set(key, cause)
  }
  // This needs a second pass, because the root cause of each component is known only now.
  for (const [key, finding] of findings) {
    const cause = causeOf.has(key) ? undefined : causeOfMost(key, finding, causeBy, causeOf)
    if (cause !== undefined) causeOf.set(key, cause)
  }
  return causeOf
}

/**
 * Returns the key of the first finding that causes one of these effects and whose timing fits this
 * finding.
 */
type CauseBy = (effects: readonly Fault[], key: string, finding: Finding) => string | undefined

/** Returns the root cause that accounts for at least half of a metric, if there is one. */
function causeOfMost(
  key: string,
  finding: Finding,
  causeBy: CauseBy,
  causeOf: ReadonlyMap<string, string>,
): string | undefined {
  const shares = new Map<string, number>()
  for (const { effect, share } of finding.parts ?? []) {
    const cause = causeBy([effect], key, finding)
    if (cause === undefined) continue
    // Each node reports its own stalls, so those of several nodes count as one cause.
    const [first] = isFigure(finding) ? [] : shares.keys()
    const root = first ?? rootOf(cause, causeOf)
    shares.set(root, (shares.get(root) ?? 0) + share)
  }
  return [...shares].find(([, share]) => share >= SHARE_MIN)?.[0]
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

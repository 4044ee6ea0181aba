/**
 * Which fault explains which. That both are there is no reason: both must name the same fact.
 *
 * A fault lists what it brings about (`causes: ['peer:b']`: what needs node b fails), another one
 * by which of these it would be recognised (`effects: ['peer:b']`). For what lasts, that is enough:
 * a node that is gone explains whatever was only there. A fault that acted for moments (`acted`),
 * such as a stall, explains only what has times (`seenAt`), all of them in these moments. And
 * nothing explains what was over before it began.
 *
 * A figure may consist of many small parts (`parts`). What is at the bottom of half of it explains
 * it.
 */
import { WORK_INTERVAL_SECONDS } from '../work/work-feed.ts'
import { isDegradation, isFigure, type Period, type Suspicion, vagueness } from './finding.ts'

/** What comes of a fault is noticed up to this much later, s: by a timer, or by another node. */
const NOTICED_LATER_SECONDS = 2
/** A fault may have begun this much before it was noticed, s. */
const BEGAN_EARLIER_SECONDS = 15
/** Less than this share of a figure explains nothing. */
const SHARE_MIN = 0.5

/** The cause of each fault that another one among them explains, by their keys. */
export function causesAmong(faults: ReadonlyMap<string, Suspicion>): ReadonlyMap<string, string> {
  const byEffect = new Map<string, string[]>()
  for (const [key, { causes = [] }] of faults) {
    for (const effect of causes) {
      const known = byEffect.get(effect)
      if (known === undefined) byEffect.set(effect, [key])
      else known.push(key)
    }
  }
  const causeOf = new Map<string, string>()
  const causeBy: CauseBy = (effects, key, fault) =>
    effects
      .flatMap((effect) => byEffect.get(effect) ?? [])
      .find(
        (one) =>
          // Two that would explain each other: one of them does.
          rootOf(one, causeOf) !== key && hasActedOn(faults.get(one) as Suspicion, fault),
      )
  // A rule accepts a detector's finding as its cause only if that finding says more. Rules choose
  // first, so that such a finding stays on top whichever node reported it.
  for (const [key, fault] of [...faults].sort(([, a], [, b]) => vagueness(a) - vagueness(b))) {
    const cause = causeBy(fault.effects ?? [], key, fault)
    if (cause !== undefined) causeOf.set(key, cause)
  }
  // Only now it is known what is at the bottom of each part.
  for (const [key, fault] of faults) {
    const cause = causeOf.has(key) ? undefined : causeOfMost(key, fault, causeBy, causeOf)
    if (cause !== undefined) causeOf.set(key, cause)
  }
  return causeOf
}

/** The first fault that would bring about one of these effects, and has acted on this fault. */
type CauseBy = (effects: readonly string[], key: string, fault: Suspicion) => string | undefined

/** What is at the bottom of half of a figure. */
function causeOfMost(
  key: string,
  fault: Suspicion,
  causeBy: CauseBy,
  causeOf: ReadonlyMap<string, string>,
): string | undefined {
  const shares = new Map<string, number>()
  for (const { effect, share } of fault.parts ?? []) {
    const cause = causeBy([effect], key, fault)
    if (cause === undefined) continue
    const root = rootOf(cause, causeOf)
    shares.set(root, (shares.get(root) ?? 0) + share)
  }
  return [...shares].find(([, share]) => share >= SHARE_MIN)?.[0]
}

/** What is at the bottom of it all; the fault itself, if nothing explains it. */
export function rootOf(key: string, causeOf: ReadonlyMap<string, string>): string {
  let root = key
  for (let cause = causeOf.get(root); cause !== undefined; cause = causeOf.get(root)) root = cause
  return root
}

/** By their times. */
function hasActedOn({ acted, since }: Suspicion, effect: Suspicion): boolean {
  const { seenAt = [] } = effect
  if (acted !== undefined) {
    // A degradation has lasted for several intervals, and the fault must have acted in most of
    // them.
    if (isDegradation(effect)) {
      const isHit = (end: number): boolean =>
        acted.some(({ from, until }) => from <= end && until >= end - WORK_INTERVAL_SECONDS)
      return seenAt.filter(isHit).length > seenAt.length / 2
    }
    const isThen = (at: number): boolean => acted.some((period) => isIn(period, at))
    // A figure is made of many calls, and nothing else would drive all of them.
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

/**
 * Decides which findings wait before they can be a problem of their own, because their cause may
 * still be unknown. The detectors need longer for mild harm than for severe harm, and the cause may
 * have another judge. A finding that is held can still be a consequence, or explain another
 * problem.
 */
import { GROWTH_MIN, rateOf, successesOf } from '../accounts/load.ts'
import { per } from '../accounts/sheet.ts'
import { type Change, changeOf } from '../accounts/time.ts'
import { affectedValues, type Degradation, weightsOf } from '../detectors/degradation.ts'
import type { WorkStep } from './edge-steps.ts'
import type { StatedOrigin } from './stated-origin.ts'
import { CAUSE_SHARE_MIN } from './walk.ts'

export interface Leads {
  readonly steps: readonly WorkStep[]
  readonly stated: StatedOrigin
  readonly hasServices?: boolean | undefined
  /** The names of the nodes whose event loop was delayed in the latest interval. */
  readonly busyNodes?: ReadonlySet<string> | undefined
}

/** A slowdown is found within this time, also in a process that has just started. */
const SLOW_ORIGIN_SECONDS = 50
/** An early slowdown is dated from its first slow operations, and its origin from many of them. */
const AFTER_EARLY_SECONDS = 20
/** The judge of a sender does not count the intervals in which a lost node's rows are missing. */
const STOPPED_SENDER_SECONDS = 20

export function isHeld(degradation: Degradation, leads: Leads): boolean {
  const { isEarly, isStreak, knownSeconds, seenAt, since, symptom, wasEarly } = degradation
  if (knownSeconds === undefined) return false
  if (symptom === 'stopped' && leads.hasServices)
    return isSentByWork(degradation) && knownSeconds < STOPPED_SENDER_SECONDS
  const isDeeper = isOriginDeeper(degradation, leads)
  if (isEarly) return isDeeper || hasMoreLoad(degradation) || involvesBusyNode(degradation, leads)
  if (!isDeeper) return false
  if (symptom === 'time')
    return wasEarly
      ? knownSeconds < AFTER_EARLY_SECONDS
      : (seenAt.at(-1) ?? since) - since < SLOW_ORIGIN_SECONDS
  // The failures of a server, and those of rare work, are listed only through those of the caller.
  return knownSeconds === 0 && !isStreak && leads.stated.origin?.step.kind !== 'dependency'
}

function isSentByWork(degradation: Degradation): boolean {
  const weights = weightsOf(degradation, 'caller')
  return weights.reduce((sum, [, weight]) => sum + weight, 0) >= CAUSE_SHARE_MIN
}

function isOriginDeeper({ isNested }: Degradation, { stated, steps }: Leads): boolean {
  // Work that asks its children more often than before is the origin of that time itself.
  const repeats = steps.some(
    ({ effect, share }) => effect.fault === 'repeated' && share >= CAUSE_SHARE_MIN,
  )
  return stated.expectsFinding ?? (stated.origin === undefined && isNested === true && !repeats)
}

/** More or larger work is found only after the usual number of intervals. */
function hasMoreLoad({ books, series: { operation } }: Degradation): boolean {
  if (books === undefined) return false
  const hasGrown = ({ before, now }: Change): boolean => before > 0 && now > GROWTH_MIN * before
  const size = changeOf(books, (sheet) =>
    per(sheet.own(operation).bytes, sheet.own(operation).count),
  )
  const served = successesOf(books, operation)
  const areRetries = served.before > GROWTH_MIN * served.now
  return (hasGrown(rateOf(books, operation)) && !areRetries) || hasGrown(size)
}

/** A busy event loop delays all that its process measures, and its requests before they begin. */
function involvesBusyNode(degradation: Degradation, { busyNodes, steps }: Leads): boolean {
  if (degradation.series.kind === 'resource') return false
  const callees = steps.flatMap(({ edge }) => edge?.nodes ?? [])
  return [...affectedValues(degradation, 'node'), ...callees].some((name) => busyNodes?.has(name))
}

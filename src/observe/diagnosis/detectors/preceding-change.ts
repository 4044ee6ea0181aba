/**
 * Finds the change that a degradation followed. Closeness in time is not enough, because something
 * changes all the time in a large fabric. The change must also have touched the affected rows,
 * and be able to harm them in that way.
 */

import { callerLabel } from '../../../core/base/index.ts'
import { DEFAULT_VERSION } from '../../../core/rpc/index.ts'
import { WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import type { WorkChange, WorkLabels } from '../../../core/wire/index.ts'
import { canReach } from './change-reach.ts'
import type { Degradation } from './degradation.ts'
import type { ScopeLabel } from './slices.ts'

/** What a judge knows of the fabric's recent past. */
export interface FabricPast {
  readonly changes: readonly WorkChange[]
  readonly hasLeft: (node: string) => boolean
}

/** How long before the last healthy operation a change may have happened. */
const BEFORE_SECONDS = 45
/** A start that brings nothing new is weak evidence, so it must have been closer. */
const START_BEFORE_SECONDS = 15
/** Changes of one kind must together have touched this share of the excess. */
const TOUCHED_MIN = 0.75
/** Starts of one release within this time belong to the same rolling deploy. */
const ROLLOUT_SECONDS = 900
/** An application registers its functions within this time of its node's start. */
const REGISTERED_SECONDS = 30
/** A release is not blamed if it did this many operations well that the fault would have hit. */
const SPARED_MIN = 8
/** The kind of change that can make a sibling differ for good. */
const LASTING: Partial<Record<ScopeLabel, WorkChange['kind']>> = {
  node: 'setting',
  entry: 'setting',
  version: 'version',
  release: 'release',
}

/**
 * Returns the changes that fit, the most specific first. A rolling deploy counts as its first step.
 * @param healthyAt The start of the last interval with work before the onset, in Unix seconds.
 * @param harmless The results of {@link harmlessRollouts} and {@link firstRollouts}.
 */
export function precedingChanges(
  degradation: Degradation,
  { changes, hasLeft }: FabricPast,
  healthyAt: number,
  harmless: readonly string[],
): WorkChange[] {
  const { isConsumerSilent, isStanding, scope, series, symptom } = degradation
  const isConnection = series.kind === 'connection'
  // A sibling that has always been worse may owe that to a difference of any age.
  const isRecent = ({ at, comparison, kind }: WorkChange): boolean =>
    isStanding && scope
      ? kind === LASTING[scope.label]
      : comparison !== 'unchanged' &&
        at >= healthyAt - (kind === 'start' ? START_BEFORE_SECONDS : BEFORE_SECONDS)
  // A program that dies is started again, so its start is a result and not a cause.
  const hasDied = isConnection || isConsumerSilent === true
  const isResult = ({ kind, labels }: WorkChange): boolean =>
    kind === 'start' && labels.program !== undefined && hasDied
  const releases = changes.filter(({ kind }) => kind === 'release')
  const starts = Map.groupBy(
    changes.filter(({ kind }) => kind === 'release' || kind === 'start'),
    ({ labels }) => labels.program === undefined && labels.node,
  )
  const rollouts = [...Map.groupBy(releases, rolloutOf).values()]
    .map((steps) => {
      const recentAt = Math.min(...steps.filter(isRecent).map(({ at }) => at))
      return steps.filter(({ at }) => at >= recentAt - ROLLOUT_SECONDS)
    })
    .filter((steps) => !steps.some((step) => harmless.includes(rolloutOf(step))))
  const others = changes
    .filter((change) => change.kind !== 'release' && isRecent(change) && !isResult(change))
    .filter((change) => !isPartOfStart(change, starts.get(change.labels.node) ?? [], degradation))
  const recent = [...rollouts.flat(), ...others].filter((one) => isPlausible(one, degradation))
  const isAbsent = symptom === 'stopped' || symptom === 'age'
  const own = recent.filter(
    ({ subjects = [] }) =>
      subjects.length === 0 ||
      subjects.some(({ kind, name }) => kind === series.kind && name === series.name),
  )
  // The rows of connections have the program as their name, and not as a label.
  const touchesOwn = (change: WorkChange, labels: WorkLabels): boolean =>
    (isOfSameService(change, labels) || isCallersChoice(degradation)) &&
    (touches(change, isConnection ? { ...labels, program: series.name } : labels) ||
      (isAbsent && isOfSameService(change, labels) && replaces(change, labels, hasLeft)) ||
      (symptom === 'refused' && bringsNewVersion(change, degradation)))
  const ofKind = (kind: WorkChange['kind']): WorkChange[] =>
    fitting(
      degradation,
      own.filter((change) => change.kind === kind),
      touchesOwn,
    )
  // A new version of a caller may call more often, not at all, or with other arguments.
  const versions = recent.filter((change) => change.kind === 'version' && !own.includes(change))
  const touchesOwnCaller = (change: WorkChange, labels: WorkLabels): boolean =>
    (isOfSameService(change, labels) || isCallersChoice(degradation)) &&
    touchesCaller(change, labels)
  return [
    ...ofKind('version'),
    ...ofKind('setting'),
    ...fitting(degradation, versions, touchesOwnCaller),
    ...ofKind('release'),
    ...ofKind('action'),
    ...ofKind('start'),
  ]
}

/** Returns the deploys after which the work first went well. */
export function harmlessRollouts(
  degradation: Degradation,
  changes: readonly WorkChange[],
): string[] {
  const releases = changes.filter(({ kind }) => kind === 'release')
  // An earlier deploy of the same release, which was rolled back, says nothing about this one.
  const latest = releases.filter(
    ({ at, labels }) =>
      !releases.some(
        (later) =>
          later.at > at &&
          later.at < degradation.since &&
          later.labels.program === labels.program &&
          later.labels.node === labels.node &&
          later.labels.release !== labels.release,
      ),
  )
  return [...Map.groupBy(latest, rolloutOf)]
    .filter(([, steps]) => wasHarmless(steps, degradation))
    .map(([rollout]) => rollout)
}

/**
 * Returns the deploys that began before the baseline, and have replaced no known release. Their
 * later steps only add instances of the code that the baseline has always measured.
 */
export function firstRollouts(
  { spared }: Degradation,
  earlier: readonly WorkChange[],
  later: readonly WorkChange[],
): string[] {
  const known = [...earlier, ...later, ...spared].map(({ labels }) => labels)
  const hasOtherRelease = (first: WorkChange): boolean =>
    known.some(
      (labels) =>
        ![undefined, first.labels.release].includes(labels.release) &&
        isOfSameService(first, labels),
    )
  return earlier.filter((one) => one.kind === 'release' && !hasOtherRelease(one)).map(rolloutOf)
}

function rolloutOf({ labels }: WorkChange): string {
  return `${labels.program} ${labels.release}${labels.service === undefined ? '' : ` ${labels.service}`}`
}

/** The node with a queue records its handlers, so its service says nothing about theirs. */
function isOfSameService({ labels: { service } }: WorkChange, labels: WorkLabels): boolean {
  const isUnknown = service === undefined || labels.service === undefined
  return isUnknown || service === labels.service || labels.operation === 'handle'
}

/**
 * Whether the fault is in what a caller asks for, so that a change of the caller's service may
 * explain it. That is so for the amount of work, for calls that never ran, and if the other
 * callers get the same work done well.
 */
function isCallersChoice({ scope, symptom }: Degradation): boolean {
  const isOfOneCaller = ['caller', 'entry', 'program'].includes(scope?.label ?? '')
  return isOfOneCaller || ['surged', 'stopped', 'refused', 'abandoned'].includes(symptom)
}

/** A new node reports the functions that it registers, also in the version that they always had. */
function isPartOfStart(
  { at, kind, labels }: WorkChange,
  starts: readonly WorkChange[],
  { spared }: Degradation,
): boolean {
  const { version } = labels
  if (kind !== 'version') return false
  const isKnown =
    version === DEFAULT_VERSION ||
    spared.some((one) => one.at < at - REGISTERED_SECONDS && one.labels.version === version)
  return isKnown && starts.some((start) => Math.abs(at - start.at) <= REGISTERED_SECONDS)
}

function isPlausible(change: WorkChange, degradation: Degradation): boolean {
  const { kind, labels } = change
  const { contributions, flood, scope, symptom } = degradation
  if (!canReach(change, degradation)) return false
  if (scope?.label === kind && labels[scope.label] !== scope.value) return false
  if (flood !== undefined) return labels.program === flood.value
  // New code in a node can multiply the work of its functions, but not the requests of its clients.
  const isOfNode = labels.program === undefined && kind !== 'setting' && kind !== 'action'
  return !(isOfNode && symptom === 'surged' && contributions.every((one) => !one.labels.caller))
}

/** Whether the work went well in a release before it got worse. */
function wasHarmless(rollout: readonly WorkChange[], { spared }: Degradation): boolean {
  const inRelease = spared.filter(({ at, labels }) =>
    rollout.some((step) =>
      labels.release === undefined
        ? at >= step.at && touches(step, labels)
        : labels.release === step.labels.release && isOfSameService(step, labels),
    ),
  )
  // Rare work has few operations to show, but its usual level may come from this release alone.
  const isOnlyRelease =
    spared.length > 0 &&
    spared.every((one) => one.weight > 0 && one.labels.release !== undefined) &&
    inRelease.length === spared.length
  return isOnlyRelease || inRelease.reduce((sum, { weight }) => sum + weight, 0) >= SPARED_MIN
}

/** A refused call has run nowhere, so its row has neither the node nor the version of a change. */
function bringsNewVersion({ at, kind, labels, subjects }: WorkChange, one: Degradation): boolean {
  const earlier = one.spared.flatMap((row) => (row.at < at && row.labels.version) || [])
  const isNew = earlier.length > 0 && !earlier.some((version) => version === labels.version)
  return kind === 'version' && subjects !== undefined && isNew
}

/** Work that ended with a deploy last ran on the nodes that the deploy has replaced. */
function replaces(
  { kind, labels: changed }: WorkChange,
  { node, release }: WorkLabels,
  hasLeft: FabricPast['hasLeft'],
): boolean {
  const isNewer = kind === 'release' && changed.program === undefined && changed.release !== release
  return isNewer && node !== undefined && hasLeft(node)
}

/** Returns the first of some changes of one kind, if together they touched the affected rows. */
function fitting(
  { contributions, since }: Degradation,
  changes: readonly WorkChange[],
  touches: (change: WorkChange, labels: WorkLabels) => boolean,
): WorkChange[] {
  // A rolling deploy reaches some nodes after the onset. Only its beginning must precede it.
  const alike = changes
    .filter((change) => contributions.some(({ labels }) => touches(change, labels)))
    .sort((a, b) => a.at - b.at)
  const [first] = alike
  if (first === undefined || first.at > since + WORK_INTERVAL_SECONDS) return []
  const touched = contributions
    .filter(({ labels }) => alike.some((change) => touches(change, labels)))
    .reduce((sum, { weight }) => sum + weight, 0)
  if (touched < TOUCHED_MIN) return []
  // Several settings may have changed together, and any of them may be the cause.
  return alike.filter((one) => one === first || isAlongside(one, first))
}

function touchesCaller({ subjects = [] }: WorkChange, { caller }: WorkLabels): boolean {
  return subjects.some((subject) => callerLabel(subject) === caller)
}

function isAlongside(change: WorkChange, first: WorkChange): boolean {
  return change.labels.node === first.labels.node && change.at - first.at < 1
}

function touches({ kind, labels: changed, subjects }: WorkChange, labels: WorkLabels): boolean {
  const { node, program, release, version } = changed
  // A program's change is reported by one node, but affects its work on all nodes.
  if (program !== undefined) return program === labels.program
  if (version !== undefined) return version === labels.version && node === labels.node
  // The node with a queue records its handlers, which may run in another node.
  if (kind === 'release' && labels.operation === 'handle' && release === labels.release) return true
  if ((kind === 'action' || kind === 'setting') && subjects !== undefined) return true
  return node === labels.node || node === labels.entry
}

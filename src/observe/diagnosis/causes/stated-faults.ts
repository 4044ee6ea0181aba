/**
 * States a degradation in the terms of `doctor/faults.ts`: the fault that it is, and the findings
 * of rules that are about the same thing. Whether it explains other work is for the account of that
 * work to say. See steps.ts.
 */
import {
  CACHE_MISSES_SECONDS,
  type Cases,
  DELAYED_CASES,
  type ExplainedCases,
  endingOf,
  type Fault,
  type Finding,
  faults,
  suspected,
} from '../../../core/telemetry/index.ts'
import {
  jobWaitReason,
  type ProblemWork,
  queueOfStep,
  UNKNOWN_QUEUE_TEXT,
  workflowQueue,
} from '../../../core/wire/index.ts'
import { answerBehindFailures, answerBehindTime } from '../accounts/answers.ts'
import type { Line } from '../accounts/entries.ts'
import { GROWTH_MIN, rateOf, successesOf } from '../accounts/load.ts'
import { per } from '../accounts/sheet.ts'
import {
  accountOfTime,
  changeOf,
  growthOf,
  hasChildren,
  isDelayedByChild,
} from '../accounts/time.ts'
import {
  affectedValues,
  blockingCommandOf,
  type Degradation,
  type Effect,
  effectOf,
  endedWorkOf,
  hasTimedOut,
  isInvalidSend,
  isRouteRefusal,
  loopOf,
  weightsOf,
} from '../detectors/degradation.ts'
import { delayMsOf } from '../detectors/harm.ts'
import { casesOf, explainedCasesOf, pilingSince } from './affected-cases.ts'
import type { WorkStep } from './edge-steps.ts'
import { DELAYS_PER_OPERATION, type Places, part, suspectsAt } from './node-steps.ts'
import { floodedChildOf, isSlowApartFromFailures, shareOfChild } from './steps.ts'

export interface FaultContext extends Places {
  /** The ids of the nodes on which the affected work ran. */
  readonly nodes: readonly string[]
  /** Whether the subject is a server that is also the nodes' database. */
  readonly isOwnDatabase: boolean
  readonly similarTopic: string | undefined
  /** Whether the traffic of the same subject has multiplied too. */
  readonly hasSurged: boolean
  /** Whether the work's own part of the harm has a finding beside that of the whole. */
  readonly isDivided?: boolean
  /** Whether the child that has most of the harm is expected to have a finding. */
  readonly expectsFinding?: boolean | undefined
}

interface Links {
  readonly causes: readonly Fault[]
  readonly effects: readonly Fault[]
}

/** What cannot delay an operation by this much does not explain why work is stuck or lost. */
const STUCK_DELAY_MS = 1_000
/** A stop is noticed only after several intervals without work. */
const STOPPED_DELAY_MS = 10_000
/** Fewer added retries in each unit of work do not multiply the traffic of a child. */
const MULTIPLYING_RETRIES_MIN = 0.5
const CALLERS_MAX = 8
const AT_CALLER: Partial<Record<Effect, (work: { caller: string }) => Fault>> = {
  failing: faults.childFailing,
  slow: faults.childDelayed,
  waiting: faults.childDelayed,
}

export function statedFaults(
  degradation: Degradation,
  steps: readonly WorkStep[],
  context: FaultContext,
): Pick<
  Finding,
  'cases' | 'causes' | 'delayMs' | 'effects' | 'explainsCases' | 'explainsMs' | 'parts'
> {
  // The own part neither explains other work nor has a cause. The whole keeps those links.
  if (degradation.isOwnPart) return {}
  const { kind } = degradation.series
  const delayMs = delayMsOf(degradation)
  const explains = delayMs !== undefined && {
    explainsMs: DELAYS_PER_OPERATION * delayMs,
    explainsCases: DELAYED_CASES,
  }
  if (kind === 'database' || kind === 'resource') {
    const { nodes } = context
    const stalls = nodes.map((id) => ({ effect: faults.loopStalled(id), share: 1 / nodes.length }))
    const links = (kind === 'database' ? ofDatabase : ofResource)(degradation, context)
    const cases = kind === 'database' && casesInDatabase(degradation, context)
    return { ...links, ...explains, delayMs, parts: delayMs === undefined ? [] : stalls, ...cases }
  }
  const loops = loopOf(degradation) !== undefined
  const flooded = floodedChildOf(degradation)?.line
  const hasChild =
    shareOfChild(steps) >= 0.5 || failsOnAnswer(degradation) || loops || flooded !== undefined
  const links = [
    asWork(degradation, context),
    toRules(degradation, context, hasChild),
    atDoor(degradation),
    toCallers(degradation),
    ofSilentCallees(steps),
    ofOrphans(degradation, context),
    asFlooder(flooded),
    ...(loops ? [asLoop(degradation)] : []),
  ]
  return {
    causes: links.flatMap(({ causes }) => causes),
    effects: [
      ...links.flatMap(({ effects }) => effects),
      ...(hasChild ? [] : suspectsAt(context.nodes, degradation)),
    ],
    parts: [
      ...steps.map(({ edge: _, ...step }) => step),
      ...(context.isDivided ? toOwnTime(degradation, hasChild && !context.expectsFinding) : []),
      ...((kind === 'dependency' ? isOfAskers(degradation, steps) : !hasChild)
        ? besideOtherWork(degradation, context)
        : []),
    ],
    delayMs: neededDelayMs(degradation),
    cases: { ...casesOf(degradation), lost: lostTimeOf(degradation) },
    explainsCases: { ...explainedCasesOf(degradation), blockedMs: blockedMsOf(degradation) },
    ...(kind === 'storage' && explains),
    ...(degradation.symptom === 'loads' && { explainsCases: missesOf(degradation) }),
  }
}

/**
 * The whole time joins the own time if no child's finding explains it, as when that began later.
 * @param isOrigin Whether only this finding can state the larger fault, such as a slow link.
 */
function toOwnTime({ series, symptom }: Degradation, isOrigin: boolean) {
  return symptom === 'time' && !isOrigin
    ? [part('own time', faults.delayedByItself(series), 1)]
    : []
}

/** A request waits only for the rest of a blocking command, so the command can be longer. */
function blockedMsOf(degradation: Degradation): number | undefined {
  if (blockingCommandOf(degradation) === undefined) return undefined
  return DELAYS_PER_OPERATION * (delayMsOf(degradation) ?? 0)
}

/** A namespace explains the hit rate of a node's whole cache only if it has enough misses. */
function missesOf(degradation: Degradation): ExplainedCases {
  const { affectedPerSecond = 0 } = degradation
  const weights = weightsOf(degradation, 'node').map(([, weight]) => weight)
  const largest = weights.length === 0 ? 1 : Math.max(...weights)
  return { countAtAnyNode: largest * affectedPerSecond * CACHE_MISSES_SECONDS }
}

function casesInDatabase(
  degradation: Degradation,
  { clusterId }: Places,
): Pick<Finding, 'cases' | 'explainsCases' | 'parts'> {
  const { affectedPerSecond = 0, error, reading, series } = degradation
  if (series.operation === 'transactions')
    return { explainsCases: { since: pilingSince(degradation) } }
  // These rows are in the nodes' own tables, so they lie on the path of the measured statements.
  // Their delay has no bound, because slow statements also wait for each other.
  if (series.operation === 'dead_rows')
    return {
      explainsCases: DELAYED_CASES,
      parts: [part('vacuum', faults.vacuumHeld(clusterId), 1)],
    }
  if (series.operation === 'lock_waits') return { explainsCases: { open: reading?.cell.level } }
  // A statement that was merely slow has had a connection.
  if (series.operation === 'connections')
    return { explainsCases: { endings: ['refused', 'timeout', 'unavailable'] } }
  const delayMs = delayMsOf(degradation)
  if (delayMs === undefined)
    return error === undefined ? {} : { cases: { ending: endingOf(error) } }
  return { cases: { ending: 'slow', open: (affectedPerSecond * delayMs) / 1000 } }
}

function failsOnAnswer({ books, series, symptom }: Degradation): boolean {
  if (symptom !== 'failures' || books === undefined) return false
  return answerBehindFailures(books, series.operation) !== undefined
}

/** A loop delays its work, and multiplies the child that it repeats. */
function asLoop(degradation: Degradation): Links {
  const work = endedWorkOf(degradation)
  const queue = queueOf(work)
  const delivery = queue && ({ kind: 'message', name: queue, operation: 'handle' } as const)
  const causes = [faults.delayed(work), faults.repeated(work), faults.output('surged', work)]
  return { causes: [...causes, ...(delivery ? [faults.delayed(delivery)] : [])], effects: [] }
}

/** Returns how much a fault of a node must delay each operation to explain the degradation. */
function neededDelayMs(degradation: Degradation): number {
  const effect = effectOf(degradation)
  if (effect === 'stopped') return STOPPED_DELAY_MS
  // A wait in a queue grows without bound once its consumers fall behind, however slightly.
  if (degradation.symptom === 'wait') return 0
  return delayMsOf(degradation) ?? STUCK_DELAY_MS
}

function lostTimeOf(degradation: Degradation): Cases['lost'] {
  const { affected, affectedMs, operations, reading, series } = degradation
  const effect = effectOf(degradation)
  const leastMs = neededDelayMs(degradation)
  const isLine = effect === 'waiting' && (series.kind === 'message' || series.kind === 'run')
  if (reading !== undefined) {
    const ms = Math.max(leastMs, reading.cell.oldest_ms ?? 0)
    return { ms, addedMs: ms, isLine }
  }
  const { ending, share } = casesOf(degradation)
  // Only operations that are slow or have timed out are known to be the slowest of their rows.
  if (affectedMs === undefined || !(ending === 'timeout' || delayMsOf(degradation) !== undefined))
    return { ms: leastMs, addedMs: leastMs, share }
  const { now, usual } = affectedMs
  const addedMs = Math.max(leastMs, now - usual)
  return { ms: usual + addedMs, addedMs, share: per(affected, operations), isLine }
}

function when(condition: boolean, ...links: Fault[]): Fault[] {
  return condition ? links : []
}

function asWork(degradation: Degradation, context: FaultContext): Links {
  const { clusterId, isDivided, isOwnDatabase, nodes, similarTopic } = context
  const { series, symptom } = degradation
  // The callers are linked to the whole time instead, which leads on to the larger cause.
  if (isDivided && symptom === 'own_time')
    return { causes: [faults.delayedByItself(series)], effects: [] }
  const effect = effectOf(degradation)
  const work = endedWorkOf(degradation)
  const isDelayed = effect === 'slow' || effect === 'waiting'
  const isLost = effect === 'losing' && symptom !== 'unheard' && symptom !== 'no_subscriber'
  const unheard = (name: string) => faults.unheard({ kind: 'publication', name })
  const blocker = blockingCommandOf(degradation)
  const isStorage = series.kind === 'storage'
  return {
    causes: [
      ...when(isDelayed || symptom === 'abandoned', faults.delayed(work)),
      ...when(
        effect === 'failing' || (isLost && !isRouteRefusal(degradation)),
        faults.failing(work),
      ),
      ...when(effect === 'failing' && hasTimedOut(degradation), faults.timingOut(work)),
      ...when(isRouteRefusal(degradation), faults.refusing(work)),
      ...when(effect === 'larger', faults.larger(work)),
      ...when(effect === 'stopped' || effect === 'surged', faults.traffic(symptom, work)),
      ...when(symptom === 'loads', faults.missed(work)),
      ...outputOf(degradation),
      ...(blocker === undefined ? [] : [faults.awaited(blocker)]),
      ...(similarTopic === undefined ? [] : [unheard(similarTopic)]),
      ...when(effect === 'losing' && !isLost, unheard(series.name)),
      ...when(isStorage && (isDelayed || effect === 'failing'), ...nodes.map(faults.storageSlow)),
    ],
    effects: [
      ...when(effect === 'stopped' && series.kind === 'publication', unheard(series.name)),
      ...when(effect === 'losing' && !isLost, faults.undelivered(series.name)),
      ...when(effect === 'stopped' && series.operation === 'send', faults.unheard(series)),
      ...when(isStorage && !hasOwnError(degradation), faults.databaseStrained(clusterId)),
      ...when(isOwnDatabase, faults.statementsDegraded(clusterId)),
      ...when(isUnauthorized(degradation), faults.tokenRefused(clusterId)),
      ...when(
        series.kind === 'lock' && effect !== 'surged',
        faults.lockKept(series.name),
        faults.leaderless(clusterId),
      ),
    ],
  }
}

function hasOwnError({ error, symptom }: Degradation): boolean {
  return symptom === 'failures' && error !== undefined && endingOf(error) === 'error'
}

function isUnauthorized({ error = '', series, symptom }: Degradation): boolean {
  return series.kind === 'dependency' && symptom === 'failures' && error.includes('HTTP 401')
}

/** Names the work that waits for the bad operations, the most affected first. */
function toCallers(degradation: Degradation): Links {
  const isAwaited = !['handle', 'deliver', 'hold'].includes(degradation.series.operation ?? '')
  const fault = isAwaited ? AT_CALLER[effectOf(degradation)] : undefined
  const callers = affectedValues(degradation, 'caller').slice(0, CALLERS_MAX)
  return { causes: fault ? callers.map((caller) => fault({ caller })) : [], effects: [] }
}

/** A callee whose nodes are silent reports nothing, so its callers say that it sends no work. */
function ofSilentCallees(steps: readonly WorkStep[]): Links {
  const silent = steps.flatMap(({ edge }) => (edge?.at === 'silence' ? edge.callee : []))
  return { causes: silent.map((callee) => faults.output('stopped', callee)), effects: [] }
}

/** What a route sends after its retrying client has left has no caller, only a node. */
function ofOrphans({ books, series, symptom }: Degradation, { nodes }: FaultContext): Links {
  const rate = books && rateOf(books, series.operation)
  const isRetried = symptom === 'abandoned' && !!rate && rate.now > GROWTH_MIN * rate.before
  const usual = isRetried && series.kind === 'route' ? (books?.before.lines ?? []) : []
  const causes = usual
    .filter(({ line }) => line.isChild)
    .sort((a, b) => b.sums.count - a.sums.count)
    .slice(0, CALLERS_MAX)
    .flatMap(({ line }) => nodes.map((id) => faults.orphansAt(id, line)))
  return { causes, effects: [] }
}

/** The rule that sees a flooded function fail does not know who has flooded it. */
function asFlooder(flooded: Line | undefined): Links {
  const causes = flooded?.kind === 'call' ? [faults.callsTraced('failing', flooded.name)] : []
  return { causes, effects: [] }
}

/** Says whether the work starts much less or much more other work than it used to. */
function outputOf(degradation: Degradation): Fault[] {
  const { books, symptom } = degradation
  const work = endedWorkOf(degradation)
  if (books === undefined || !hasChildren(work.operation)) return []
  const done = successesOf(books, work.operation)
  const rate = rateOf(books, work.operation)
  const [largest] = symptom === 'time' ? (accountOfTime(books, work.operation)?.terms ?? []) : []
  const repeats =
    floodedChildOf(degradation) !== undefined ||
    (largest?.is === 'child' &&
      (largest.grewBy === 'count' || answerBehindTime(books, work.operation) !== undefined))
  const retries = changeOf(books, (sheet) =>
    per(
      sheet.lines.reduce(
        (sum, { line, sums }) => sum + (line.isChild ? (sums.repeats ?? 0) : 0),
        0,
      ),
      sheet.own(work.operation).count,
    ),
  )
  // A slowdown that has another reason would lead from the retries to an unrelated fault.
  const isOfRetries =
    symptom !== 'time' || (largest?.is === 'child' && largest.grewBy === 'retries')
  return [
    ...when(repeats, faults.repeated(work)),
    ...when(
      symptom === 'time' && isDelayedByChild(books, work.operation),
      faults.delayedByChild(work),
    ),
    ...when(symptom === 'stopped' || done.now < done.before / 2, faults.output('stopped', work)),
    ...when(
      symptom === 'surged' ||
        rate.now > 2 * rate.before ||
        repeats ||
        (isOfRetries && growthOf(retries) >= MULTIPLYING_RETRIES_MIN),
      faults.output('surged', work),
    ),
  ]
}

/**
 * A saturated process reads all its answers late, and so takes every server and link for slow. Only
 * among several services do the nodes that ask a server tell its users apart.
 */
function isOfAskers({ namesService, series }: Degradation, steps: readonly WorkStep[]): boolean {
  const isBeyond = steps.some(({ edge, share }) => edge && edge.at !== 'way' && share >= 0.5)
  return namesService === true && series.operation === undefined && !isBeyond
}

/** Lets slow-nodes.ts group the work that has become slower by itself on the same nodes. */
function besideOtherWork(degradation: Degradation, { nodes }: FaultContext) {
  const { isNested, scope, series } = degradation
  const isOwn = !isNested && series.operation !== 'hold' && series.kind !== 'run'
  const isOfNodes =
    scope === undefined || ['service', 'node', 'release', 'version'].includes(scope.label)
  const fits = effectOf(degradation) === 'slow' && isOwn && isOfNodes
  return fits ? [{ of: 'nodes', effect: faults.nodesSlow(nodes), share: 1 }] : []
}

/**
 * A consumer that ends while it handles a message leaves that message unanswered and breaks its
 * connection, so these are one event. So are a refusal of some work and its count at the door.
 */
function atDoor(degradation: Degradation): Links {
  const { isConsumerSilent, series, symptom } = degradation
  const isConnection = series.kind === 'connection'
  const programs = isConnection ? [series.name] : affectedValues(degradation, 'program')
  const isConsumerLost = series.operation === 'handle' && isConsumerSilent === true
  const isUnsteady = isConnection && (symptom === 'failures' || symptom === 'surged')
  const isAdmission = series.kind === 'admission'
  return {
    causes: [
      ...when(isConsumerLost, ...programs.map(faults.consumerLost)),
      ...when(isAdmission, ...programs.map(faults.turnedAway)),
      ...when(!isAdmission && symptom === 'refused', ...programs.map(faults.workRefused)),
      ...when(isUnsteady, faults.connectionsUnsteady(series.name)),
    ],
    effects: [
      ...when(isUnsteady, faults.consumerLost(series.name), faults.turnedAway(series.name)),
      ...when(isAdmission, ...programs.map(faults.limitOfProgram)),
      ...when(isAdmission && series.name === 'requests', ...programs.map(faults.workRefused)),
    ],
  }
}

/**
 * A rule and a detector often see the same trouble of one function or queue. The rule stands for
 * both, unless the detector has *traced* it to a change, a scope or a child.
 */
function toRules(degradation: Degradation, context: FaultContext, hasChild: boolean): Links {
  const { change, reason, scope, series, symptom } = degradation
  const { clusterId, hasSurged, nodes } = context
  const { kind, name } = series
  const effect = effectOf(degradation)
  // A caller that has stopped may be waiting for calls that hang, but has not made them hang.
  const isScoped =
    scope !== undefined && !['node', 'service'].includes(scope.label) && effect !== 'stopped'
  const isTraced = hasChild || hasSurged || change !== undefined || isScoped
  const state = effect === 'failing' ? 'failing' : 'slow'
  const isTrouble = effect !== 'surged' && effect !== 'larger' && effect !== 'other'
  if (symptom === 'loads')
    return {
      causes: nodes.map(faults.cacheMissing),
      effects: when(reason === 'evicted', ...nodes.map(faults.cacheEvicting)),
    }
  if (kind === 'call') {
    // Calls that time out only for some callers have a deadline that is too short.
    const isDeadline = symptom === 'abandoned' && scope !== undefined
    return {
      causes: [
        ...when(isDeadline, faults.deadlineTooShort(name)),
        ...when(isTraced && isTrouble, faults.callsTraced(state, name)),
      ],
      effects: when(
        !isDeadline && isTrouble && !isSlowApartFromFailures(degradation),
        faults.callsFailing(name),
      ),
    }
  }
  const isUnknown = degradation.error?.includes(UNKNOWN_QUEUE_TEXT) === true
  const refusal = when(
    series.operation === 'send' && isTrouble,
    faults.sendsRefused(name),
    ...when(isUnknown, ...nodes.map(faults.catalogIncomplete)),
  )
  if (isInvalidSend(degradation)) return { causes: [], effects: refusal }
  const { causes, effects } = toRulesOfQueue(degradation, clusterId, { hasChild, isTraced })
  return { causes, effects: [...refusal, ...effects] }
}

function toRulesOfQueue(
  degradation: Degradation,
  clusterId: string,
  { hasChild, isTraced }: { readonly hasChild: boolean; readonly isTraced: boolean },
): Links {
  const { series, symptom } = degradation
  const { kind } = series
  const effect = effectOf(degradation)
  const state = effect === 'failing' ? 'failing' : 'slow'
  const queue = queueOf(series)
  // No rule knows why messages have grown.
  if (queue === undefined || effect === 'larger') return { causes: [], effects: [] }
  const isInHandler = kind !== 'run' && series.operation === 'handle' && isOwnFault(effect)
  const isBacklog = effect === 'waiting' || effect === 'stopped' || symptom === 'refused'
  const isOfWorkers = kind === 'run' ? degradation.ignoredSignal === undefined : !isInHandler
  const isOfQueue = kind === 'message' && (series.operation === 'handle' || isBacklog)
  return {
    causes: [
      ...when((isInHandler || hasChild) && isTraced, faults.handlerTraced(state, clusterId, queue)),
      ...when(isMostlyRetrying(degradation), faults.mostlyRetrying(clusterId, queue)),
      ...when(isInHandler || symptom === 'age', faults.awaited(jobWaitReason(queue))),
    ],
    effects: [
      ...when(
        isOfQueue || (kind !== 'message' && isOfWorkers),
        faults.consumersFailing(clusterId, queue),
      ),
      ...when(kind === 'message' && isBacklog, faults.backlog(clusterId, queue)),
      ...when(kind === 'message', faults.queueDivided(clusterId, queue)),
    ],
  }
}

function isMostlyRetrying({ overallShare = 0, series, symptom }: Degradation): boolean {
  const isDelivery = series.kind === 'message' && series.operation === 'handle'
  return isDelivery && symptom === 'failures' && overallShare >= 0.5
}

function isOwnFault(effect: string): boolean {
  return effect === 'slow' || effect === 'failing'
}

export function queueOf({ kind, name }: Pick<ProblemWork, 'kind' | 'name'>): string | undefined {
  if (kind === 'step') return queueOfStep(name)
  if (kind === 'run') return workflowQueue(name)
  return kind === 'message' ? name : undefined
}

/** An old transaction keeps dead rows, and these slow the statements behind all stored work. */
function ofDatabase({ series }: Degradation, { clusterId, nodes }: FaultContext): Links {
  const [held, strained, slow, refusing] = [
    faults.vacuumHeld(clusterId),
    faults.databaseStrained(clusterId),
    faults.databaseSlow(clusterId),
    faults.databaseRefusing(clusterId),
  ]
  const failing = nodes.map(faults.storageFailing)
  switch (series.operation) {
    case 'transactions':
      return { causes: [held], effects: [] }
    case 'dead_rows':
      return { causes: [strained], effects: [] }
    case 'lock_waits':
      return { causes: [strained, slow], effects: [faults.databaseUnusable(clusterId)] }
    case 'contention':
    case 'scanned_rows':
      // It is unknown whose statements these are, so leads.ts only mentions them.
      return { causes: [], effects: [] }
    case 'connections':
      return { causes: [strained, refusing], effects: [] }
    default:
      return {
        causes: [slow, ...nodes.map(faults.storageSlow)],
        effects: [...failing, strained, suspected(strained)],
      }
  }
}

function ofResource(degradation: Degradation, { nodes }: FaultContext): Links {
  const { series, symptom } = degradation
  const blocking = affectedValues(degradation, 'release').map(faults.releaseBlocking)
  if (symptom === 'time')
    return {
      causes: [...nodes.map(faults.loopStalled), ...blocking],
      effects: nodes.map((id) => suspected(faults.memoryShort(id))),
    }
  if (symptom !== 'memory')
    return { causes: [], effects: nodes.map((id) => faults.resourceShort(id, series.name)) }
  const leaks = nodes.map(faults.memoryLeaking)
  // The heap is a part of the resident memory.
  return { causes: leaks, effects: when(series.name !== 'heap', ...leaks) }
}

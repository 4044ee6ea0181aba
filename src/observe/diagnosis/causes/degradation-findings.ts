/** Turns degradations into the findings from which the list of problems is made. */

import { callerLabel, callingWork, identityOf } from '../../../core/base/index.ts'
import type { Finding } from '../../../core/telemetry/index.ts'
import { commands, subjects, withoutDoubt } from '../../../core/telemetry/index.ts'
import {
  queueOfStep,
  type Subject,
  type WorkChange,
  type WorkSubject,
  workflowQueue,
} from '../../../core/wire/index.ts'
import { accountOfLoad, stagesOf } from '../accounts/load.ts'
import { type AccountWords, accountWords, unfinishedWords } from '../detectors/account-wording.ts'
import {
  affectedValues,
  comesOfSurge,
  type Degradation,
  dominantValue,
  effectOf,
  hasTimedOut,
  isRouteRefusal,
  type Symptom,
  siblingOf,
  soleServiceOf,
} from '../detectors/degradation.ts'
import { type Harm, harmOf, isCompletion, isUnconfirmed, mayLevelOff } from '../detectors/harm.ts'
import { adviceFor, evidenceWork, profileFor } from '../detectors/next-steps.ts'
import { withOddOneOut } from '../detectors/odd-one-out.ts'
import { similarTopic } from '../detectors/similar-topic.ts'
import { isRequester } from '../detectors/slices.ts'
import { stuckWorkOf } from '../detectors/stuck-work.ts'
import {
  changeText,
  coincidenceOf,
  evidenceOf,
  growthOf,
  namedScopes,
  resultOf,
  summaryOf,
  UNKNOWN_CAUSE,
} from '../detectors/wording.ts'
import { type Neighbours, placeOf } from './finding-places.ts'
import { causesAmong } from './finding-walk.ts'
import { isHeld, type Leads } from './held-findings.ts'
import type { Places } from './node-steps.ts'
import { ownFailuresBeside } from './own-failures.ts'
import { statedFaults } from './stated-faults.ts'
import { deployText, type StatedOrigin, statedOrigin, withCallee } from './stated-origin.ts'
import { stepsOf } from './steps.ts'
import { originOf } from './walk.ts'

export interface FabricNames {
  readonly clusterId: string
  /** The id of the node that judges. */
  readonly nodeId: string
  /** The servers of the nodes' database, under the names that their queries are measured by. */
  readonly databaseServers?: readonly string[]
  /** Whether the fabric has several services. If it has one, no sentence names it. */
  readonly hasServices?: boolean
  /** The recent changes of all services of the cluster, the oldest first. */
  readonly changes?: readonly WorkChange[]
  /** The names of the nodes whose event loop was delayed in the latest interval. */
  readonly busyNodes?: ReadonlySet<string>
  /** The findings of the previous interval. */
  readonly earlier?: ReadonlyMap<Finding, Degradation>
  /** Returns what kind of server has this address, such as `Redis`, if that is known. */
  productAt?(address: string): string | undefined
  nodeIdOf(name: string): string | undefined
  readonly clusterOf?: Places['clusterOf']
  /** Returns the patterns to which any program subscribes. */
  subscribedPatterns(): Iterable<string>
}

const UNDO = 'Undo that change, if you can. Otherwise:'
const ALIGN = 'Give that node the value that the others have, if you can. Otherwise:'
const RETRIES =
  'If the additional traffic consists of retries, delay or limit them, because they can keep an overload going.'

/** The symptoms that can both cause a surge, through retries, and come of one. */
const OVERLOAD: readonly Symptom[] = ['failures', 'time', 'wait', 'refused', 'abandoned']

const KINDS_WITH_CASES: ReadonlySet<string> = new Set(['route', 'call', 'message', 'step', 'run'])

/** What else was found about the subject of a degradation. */
interface Related extends Neighbours {
  /** The subscribed topic that an unheard one resembles. */
  readonly similar: string | undefined
  readonly harm: Harm
  readonly hasLosses: boolean
  /** A loss that slowness has led to, or work that has piled up behind slow or failing work. */
  readonly loss: Degradation | undefined
  /** The surge that comes with a symptom of overload, or the symptom that comes with a surge. */
  readonly coinciding: Degradation | undefined
}

/** Returns the findings, each with the degradation that it reports. */
export function findingsAbout(
  found: readonly Degradation[],
  names: FabricNames,
): Map<Finding, Degradation> {
  const keyOf = ({ series }: Degradation) => `${series.operation} ${callerLabel(series)}`
  const earlierByKey = Map.groupBy(names.earlier ?? [], ([, one]) => keyOf(one))
  const earlierOf = (one: Degradation) => earlierByKey.get(keyOf(one)) ?? []
  const ownParts = found.flatMap((one) => {
    const wasFound = earlierOf(one).some(([, its]) => its.isOwnPart)
    return ownFailuresBeside(one, wasFound) ?? []
  })
  const isOwnTime = ({ symptom }: Degradation) => symptom === 'own_time'
  const degradations = [...found, ...ownParts].map((one) =>
    isOwnTime(one) && earlierOf(one).some(([, its]) => isOwnTime(its))
      ? { ...one, wasApart: true }
      : one,
  )
  const drafts = new Map<Degradation, Draft>()
  const bySubject = Map.groupBy(degradations, ({ series }) => callerLabel(series))
  let patterns: readonly string[] | undefined
  for (const degradation of degradations) {
    const { isNew, series, symptom } = degradation
    const alike = bySubject.get(callerLabel(series)) ?? []
    const harm = harmOf(degradation, alike)
    if (harm === 'none') continue
    let similar: string | undefined
    if (adviceFor(degradation).code === 'topic_unheard') {
      patterns ??= [...names.subscribedPatterns()]
      similar = similarTopic(series.name, patterns)
    }
    // Publishing what no program needs yet is normal.
    if (symptom === 'unheard' && similar === undefined && !isNew) continue
    const listed = alike.filter((one) => harmOf(one, alike) !== 'none')
    const loss = resultAmong(listed, degradation)
    const coinciding = coincidingWith(degradation, listed)
    const hasLosses = alike.some((one) => effectOf(one) === 'losing')
    const sibling = siblingOf(degradation, listed)
    const related = {
      similar,
      harm,
      hasLosses,
      sibling,
      earlier: earlierOf(degradation),
      loss,
      coinciding,
    }
    drafts.set(degradation, { related, finding: findingAbout(degradation, names, related) })
  }
  return withProvenResults(drafts, names)
}

interface Draft {
  readonly finding: Finding
  readonly related: Related
}

/** A summary calls another degradation its result only if both belong to one problem. */
function withProvenResults(
  drafts: ReadonlyMap<Degradation, Draft>,
  names: FabricNames,
): Map<Finding, Degradation> {
  const causeOf = causesAmong(drafts.values().map(({ finding }) => finding))
  const rootFor = (finding: Finding) => originOf(finding, causeOf)
  return new Map(
    drafts.entries().map(([degradation, { finding, related }]) => {
      const result = related.loss && drafts.get(related.loss)?.finding
      if (result === undefined || rootFor(result) === rootFor(finding))
        return [finding, degradation]
      return [findingAbout(degradation, names, { ...related, loss: undefined }), degradation]
    }),
  )
}

function resultAmong(
  alike: readonly Degradation[],
  { series, symptom }: Degradation,
): Degradation | undefined {
  const coded = (code: string) =>
    alike.find((one) => adviceFor(one).code === code && !isRouteRefusal(one))
  if (series.operation === 'transactions')
    return alike.find((one) => one.series.operation === 'dead_rows')
  const line = coded('work_stuck')
  const stuck = line === undefined || comesOfArrivals(line) ? undefined : line
  if (symptom === 'time') return coded('work_lost') ?? stuck
  // A failed message waits for its retry, but a failed call has ended.
  const isRetried = series.kind === 'message' || series.kind === 'run'
  return symptom === 'failures' && isRetried ? stuck : undefined
}

function comesOfArrivals({ books, series }: Degradation): boolean {
  const [factor] = books ? accountOfLoad(books, stagesOf(series.kind, undefined)).factors : []
  return factor?.is === 'arrivals'
}

function coincidingWith(
  { symptom }: Degradation,
  alike: readonly Degradation[],
): Degradation | undefined {
  if (symptom === 'surged')
    return OVERLOAD.flatMap((harm) => alike.filter((one) => one.symptom === harm))[0]
  if (!OVERLOAD.includes(symptom)) return undefined
  const surges = alike.filter((one) => one.symptom === 'surged')
  // For a queue or a topic, the sending side shows where the traffic comes from.
  return surges.find(({ series }) => isRequester('program', series)) ?? surges[0]
}

function findingAbout(found: Degradation, names: FabricNames, related: Related): Finding {
  const { coinciding, sibling, similar } = related
  const surge = [found, coinciding].find((one) => one?.symptom === 'surged')
  const degradation = { ...found, namesService: names.hasServices, surge: surge?.levels }
  const { change, scope, seenAt, series, since } = degradation
  const { clusterId, clusterOf, databaseServers = [], nodeId } = names
  const { code } = adviceFor(degradation)
  const work = evidenceWork(degradation)
  const wantsProfile = profileFor(degradation)
  const idsOf = (label: 'entry' | 'node'): string[] =>
    affectedValues(degradation, label).flatMap((name) => names.nodeIdOf(name) ?? [])
  const [nodes, entries] = [idsOf('node'), idsOf('entry')]
  const isAtNode = scope?.label === 'node' || scope?.label === 'entry'
  const blamed = isAtNode ? names.nodeIdOf(scope.value) : undefined
  const node = blamed ?? nodes[0] ?? entries[0] ?? nodeId
  const places = { clusterId, clusterOf, nodeIdOf: (name: string) => names.nodeIdOf(name) }
  const steps = stepsOf(degradation, places)
  const stated = statedOrigin(degradation, steps)
  const account = wordsFor(degradation, related, stated, names)
  const leads = { steps, stated, busyNodes: names.busyNodes, hasServices: names.hasServices }
  const deploy = deployText(stated, degradation, names.changes)
  const unexplained = [UNKNOWN_CAUSE, account.ruledOut].filter(Boolean).join(' ')
  return {
    code,
    ...severityAndHarmOf(degradation, related),
    node,
    nodes: series.kind === 'resource' ? nodes : [blamed ?? []].flat(),
    subject: series.name,
    place: placeOf(degradation, related, names),
    ...minorFlagsOf(found, leads, related),
    since,
    seenAt,
    ...(isCompletion(degradation) && { isCompletion: true }),
    summary: [fullSummaryOf(degradation, related, names), account.cause, account.note, deploy]
      .filter(Boolean)
      .join(' '),
    ...(change && { afterChange: changeText(change) }),
    ...(!isExplained(degradation) && !account.cause && { unexplained }),
    subjects: subjectsOf(degradation, names, related),
    evidence: [
      ...evidenceOf(degradation, account),
      ...account.evidence,
      ...(surge ? growthOf(surge) : []),
    ],
    remedy: remedyOf(degradation, related, account, deploy),
    command:
      code === 'topic_unheard'
        ? commands.explainTopic(series.name)
        : commands.workShow(work, names),
    work: { ...work, ...account.work },
    service: serviceOf(degradation),
    origin: stated.origin,
    ...(account.answering && { relatedWork: identityOf(account.answering) }),
    ...(wantsProfile && { wantsProfile }),
    ...badCasesOf(degradation),
    ...(comesOfSurge(degradation) && { hasSurged: true }),
    stuck: stuckWorkOf(degradation, coinciding),
    ...statedFaults(degradation, steps, {
      ...places,
      nodes,
      isOwnDatabase: series.kind === 'dependency' && databaseServers.includes(series.name),
      similarTopic: similar,
      isDivided: sibling !== undefined,
      expectsFinding: stated.expectsFinding,
      hasSurged: coinciding?.symptom === 'surged',
    }),
  }
}

function minorFlagsOf(
  found: Degradation,
  leads: Leads,
  { earlier, harm }: Related,
): Pick<Finding, 'isHeld' | 'minor'> {
  if (harm === 'minor' || isUnconfirmed(found)) return { minor: true }
  // A finding that has been listed is not held again, although its fault now raises a doubt.
  const wasListed = earlier.some(
    ([{ minor }, its]) =>
      !minor && its.symptom === found.symptom && its.isOwnPart === found.isOwnPart,
  )
  return !wasListed && isHeld(found, leads) ? { minor: true, isHeld: true } : {}
}

function wordsFor(
  degradation: Degradation,
  related: Related,
  stated: StatedOrigin,
  names: FabricNames,
): AccountWords {
  const words = {
    ...accountWords(degradation, related, (line) =>
      withProduct(withCallee(line, degradation), names),
    ),
    ...stated,
  }
  return words.cause === undefined ? { ...words, ...unfinishedWords(degradation) } : words
}

/** The rows of a dependency have the services that ask it. */
function serviceOf({ contributions, series }: Degradation): string | undefined {
  return series.kind === 'dependency' ? undefined : dominantValue(contributions, 'service')
}

/** The application's queries are measured by the server's address, so the database has it too. */
function withServers(degradation: Degradation, names: FabricNames): Degradation {
  const { series } = degradation
  const { databaseServers: servers = [] } = names
  const named = (name: string) => ({ ...degradation, series: { ...series, name } })
  if (series.kind === 'dependency') return { ...degradation, series: withProduct(series, names) }
  if (series.kind !== 'database' || servers.length === 0) return degradation
  return named(`${series.name} at ${servers.join(' or ')}`)
}

/** Gives a known server a name for sentences, such as `Redis at 10.0.0.7:6379`. */
function withProduct<T extends WorkSubject>(work: T, names: FabricNames): T {
  const product = work.kind === 'dependency' ? names.productAt?.(work.name) : undefined
  return product === undefined ? work : { ...work, name: `${product} at ${work.name}` }
}

/** What is missing counts as lost only if the degradation does any harm, unlike a long step. */
function severityAndHarmOf(
  degradation: Degradation,
  { harm, similar }: Related,
): Pick<Finding, 'harm' | 'severity'> {
  const isUnneeded = degradation.symptom === 'unheard' && similar === undefined
  if (harm !== 'warning' || isUnneeded || mayLevelOff(degradation)) return { severity: 'info' }
  return { severity: 'warning', ...(degradation.harm && { harm: degradation.harm }) }
}

function badCasesOf(degradation: Degradation): Pick<Finding, 'badCases'> {
  const { series, symptom } = degradation
  const { kind, name, operation = 'handle' } = series
  const service = soleServiceOf(degradation)
  const work = { kind, name, ...(service && { service }) }
  if (kind === 'dependency') {
    const effect = effectOf(degradation)
    if (effect !== 'failing' && stuckWorkOf(degradation) === undefined) return {}
    return { badCases: { ...work, symptom: effect === 'failing' ? 'failed' : 'slow' } }
  }
  if (!KINDS_WITH_CASES.has(kind)) return {}
  if (symptom === 'refused' || symptom === 'abandoned')
    return { badCases: { ...work, symptom: 'failed', lost: symptom } }
  if (operation !== 'handle' || (symptom !== 'failures' && symptom !== 'time')) return {}
  return { badCases: { ...work, symptom: symptom === 'time' ? 'slow' : 'failed' } }
}

function fullSummaryOf(found: Degradation, related: Related, names: FabricNames): string {
  const { harm, similar } = related
  const [degradation = found, coinciding, loss] = [found, related.coinciding, related.loss].map(
    (one) => one && withServers(one, names),
  )
  const isHarmlessSurge = degradation.symptom === 'surged' && harm !== 'warning'
  return [
    // More traffic blames its change only once it explains some harm.
    summaryOf(isHarmlessSurge ? { ...degradation, change: undefined } : degradation, similar),
    ...(loss ? [resultOf(loss)] : []),
    ...(coinciding ? [coincidenceOf(coinciding)] : []),
  ].join(' ')
}

/** Whether the summary names a cause, or something outside the fabric where the search ends. */
function isExplained(degradation: Degradation): boolean {
  const { change, error, reading, reason = 'unknown', series, symptom } = degradation
  return (
    (change ?? error ?? reading) !== undefined ||
    reason !== 'unknown' ||
    ['no_subscriber', 'surged', 'unheard'].includes(symptom) ||
    series.kind === 'dependency'
  )
}

function remedyOf(
  degradation: Degradation,
  related: Related,
  { cause, remedy: ofAccount, undoes }: AccountWords,
  deploy: string | undefined,
): string {
  const { change } = degradation
  const { coinciding } = related
  const isHarmful = severityAndHarmOf(degradation, related).severity === 'warning'
  const isUndone = change !== undefined && change.kind !== 'start' && isHarmful
  // Failures that come of an answer are no sign of an overload, and neither are the retries of a
  // step that throws, which have their back-off.
  const isThrown = degradation.series.kind === 'step' && !hasTimedOut(degradation)
  const mayBeOverload =
    coinciding && !((ofAccount || isThrown) && degradation.symptom === 'failures')
  const advice = withOddOneOut(degradation, ofAccount ?? adviceFor(degradation).remedy)
  if (deploy !== undefined && change === undefined) return `${UNDO} ${ofAccount}`
  return [
    isUndone && !undoes && (change.comparison ? ALIGN : UNDO),
    mayBeOverload && RETRIES,
    isExplained(degradation) || cause ? advice : withoutDoubt(advice),
  ]
    .filter(Boolean)
    .join(' ')
}

/** Returns what the summary names, so that the dashboard can link to it. */
function subjectsOf(
  degradation: Degradation,
  names: FabricNames,
  { coinciding, loss, similar }: Related,
): Subject[] {
  const { change } = degradation
  const named = new Set([
    ...[degradation, loss, coinciding]
      .flatMap((one) => (one ? namedScopes(one) : []))
      .map(({ value }) => value),
    change?.labels.program ?? change?.labels.node,
    ...(change?.subjects?.slice(0, 1) ?? []).map(callerLabel),
  ])
  const { kind, name } = degradation.series
  const nodes = new Set([
    ...affectedValues(degradation, 'node'),
    ...affectedValues(degradation, 'entry'),
  ])
  return [
    ...(kind === 'call' ? [subjects.function(name)] : []),
    ...(kind === 'message' ? [subjects.queue(names.clusterId, name)] : []),
    ...(kind === 'run'
      ? [{ ...subjects.queue(names.clusterId, workflowQueue(name)), text: name }]
      : []),
    ...(kind === 'step'
      ? [
          {
            ...subjects.queue(names.clusterId, queueOfStep(name)),
            text: name.slice(0, name.indexOf('/')),
          },
        ]
      : []),
    ...(kind === 'publication' ? [subjects.topic(name)] : []),
    ...(similar === undefined ? [] : [subjects.topic(similar)]),
    ...affectedValues(degradation, 'caller')
      .filter((caller) => named.has(caller))
      .map(callingWork)
      .filter((caller) => caller.kind === 'call' && caller.name !== name)
      .map((caller) => subjects.function(caller.name)),
    ...[...nodes].flatMap((node) => {
      const id = names.nodeIdOf(node)
      return id !== undefined && (named.has(node) || kind === 'resource')
        ? subjects.node(id, node)
        : []
    }),
  ]
}

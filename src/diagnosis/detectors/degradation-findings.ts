/** Turns degradations into the findings from which the list of problems is made. */

import type { DegradationCode, Finding } from '../../telemetry/index.ts'
import { commands, shellCommand, subjects } from '../../telemetry/index.ts'
import { queueOfStep, type Subject } from '../../wire/index.ts'
import { causalLinks, subjectOf } from './causal-links.ts'
import { affectedValues, type Degradation, type Symptom } from './degradation.ts'
import { similarTopic } from './similar-topic.ts'
import { isRequester } from './slices.ts'
import {
  changeText,
  coincidenceOf,
  evidenceOf,
  growthOf,
  namedScopes,
  resultOf,
  summaryOf,
} from './wording.ts'

export interface FabricNames {
  readonly clusterId: string
  /** The id of the node that judges. */
  readonly nodeId: string
  nodeIdOf(name: string): string | undefined
  /** Returns the patterns to which any program subscribes. */
  subscribedPatterns(): Iterable<string>
}

interface Kind {
  readonly code: DegradationCode
  readonly remedy: string
}

const ACCEPT = 'If this is intended, acknowledge the problem, and it becomes the usual level.'
const UNDO = 'Undo that change, if you can. Otherwise:'
const RETRIES =
  'If the additional traffic consists of retries, delay or limit them, because they can keep an overload going.'
const SLOWER: Kind = {
  code: 'work_slower',
  remedy: `Find out what this work waits for, such as a database, another service or a busy machine. ${ACCEPT}`,
}
const UNHEARD: Kind = {
  code: 'topic_unheard',
  remedy: `Correct the name of the topic, or start its subscriber. ${ACCEPT}`,
}
const lost = (remedy: string): Kind => ({ code: 'work_lost', remedy })

const KINDS: Readonly<Record<Symptom, Kind>> = {
  failures: { code: 'work_failing', remedy: 'Fix what the error names.' },
  time: SLOWER,
  own_time: SLOWER,
  wait: {
    code: 'work_waiting',
    remedy: `Find out why the work ahead of it takes longer, or add capacity. ${ACCEPT}`,
  },
  bytes: {
    code: 'work_larger',
    remedy: `Find out what has been added, or split the data into pages. ${ACCEPT}`,
  },
  loads: {
    code: 'cache_missing',
    remedy: `Look for keys that differ on each read, a shorter time to live, or too little room. ${ACCEPT}`,
  },
  stopped: {
    code: 'work_stopped',
    remedy: `Check that the program behind this traffic runs and is not stuck. ${ACCEPT}`,
  },
  surged: {
    code: 'work_surged',
    remedy: `Look for a loop, a request for each item of a list, or retries without a delay, where this comes from. ${ACCEPT}`,
  },
  expired: lost('Make the consumers faster, start more of them, or raise the time to live.'),
  dropped: lost('Make the receiver faster, send it less, or use a queue, which keeps messages.'),
  refused: lost('Fix what the error names, or raise the limit that it names.'),
  abandoned: lost('Compare the timeout of the callers with the time that the work takes.'),
  no_subscriber: UNHEARD,
  unheard: UNHEARD,
}

/** The symptoms that can both cause a surge, through retries, and come of one. */
const OVERLOAD: readonly Symptom[] = ['failures', 'time', 'wait', 'refused', 'abandoned']

/** What else was found about the subject of a degradation. */
interface Related {
  /** The subscribed topic that an unheard one resembles. */
  readonly similar: string | undefined
  /** A loss that slowness has led to. */
  readonly loss: Degradation | undefined
  /** The surge that comes with a symptom of overload, or the symptom that comes with a surge. */
  readonly coinciding: Degradation | undefined
}

/** Returns the findings, each with the degradation that it reports. */
export function findingsAbout(
  degradations: readonly Degradation[],
  names: FabricNames,
): Map<Finding, Degradation> {
  const findings = new Map<Finding, Degradation>()
  const bySubject = Map.groupBy(degradations, subjectOf)
  let patterns: readonly string[] | undefined
  for (const degradation of degradations) {
    const { isNew, series, symptom } = degradation
    let similar: string | undefined
    if (KINDS[symptom] === UNHEARD) {
      patterns ??= [...names.subscribedPatterns()]
      similar = similarTopic(series.name, patterns)
    }
    // Publishing what no program needs yet is normal.
    if (symptom === 'unheard' && similar === undefined && !isNew) continue
    const alike = bySubject.get(subjectOf(degradation)) ?? []
    const loss = symptom === 'time' ? alike.find(isLoss) : undefined
    const coinciding = coincidingWith(degradation, alike)
    findings.set(findingAbout(degradation, names, { similar, loss, coinciding }), degradation)
  }
  return findings
}

function isLoss({ symptom }: Degradation): boolean {
  return KINDS[symptom].code === 'work_lost'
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

function findingAbout(degradation: Degradation, names: FabricNames, related: Related): Finding {
  const { coinciding, loss, similar } = related
  const { change, error, reason = 'unknown', scope, seenAt, series, since, symptom } = degradation
  const { clusterId, nodeId } = names
  const { code, remedy } = KINDS[symptom]
  const idsOf = (label: 'entry' | 'node'): string[] =>
    affectedValues(degradation, label).flatMap((name) => names.nodeIdOf(name) ?? [])
  const [nodes, entries] = [idsOf('node'), idsOf('entry')]
  const isAtNode = scope?.label === 'node' || scope?.label === 'entry'
  const blamed = isAtNode ? names.nodeIdOf(scope.value) : undefined
  const node = blamed ?? nodes[0] ?? entries[0] ?? nodeId
  const summary = [
    summaryOf(degradation, similar),
    ...(loss ? [resultOf(loss)] : []),
    ...(coinciding ? [coincidenceOf(coinciding)] : []),
  ].join(' ')
  const isExplained =
    (change ?? error ?? similar) !== undefined || code === 'topic_unheard' || reason !== 'unknown'
  const surge = [degradation, coinciding].find((one) => one?.symptom === 'surged')
  const isUndone = change !== undefined && change.kind !== 'start'
  return {
    code,
    severity: symptom === 'unheard' && similar === undefined ? 'info' : 'warning',
    node,
    nodes: blamed === undefined ? [] : [blamed],
    subject: series.name,
    place: [
      series.kind === 'storage' ? nodeId : clusterId,
      series.kind,
      ...(series.operation === undefined ? [] : [series.operation]),
      ...(code === 'work_lost' ? [symptom] : []),
    ].join(' '),
    ...(degradation.isMinor && { minor: true }),
    since,
    seenAt,
    summary,
    ...(change && { afterChange: changeText(change) }),
    ...(!isExplained && { unexplained: 'The cause is unknown.' }),
    subjects: subjectsOf(degradation, names, related),
    evidence: [...evidenceOf(degradation), ...(surge ? growthOf(surge) : [])],
    remedy: [...(isUndone ? [UNDO] : []), ...(coinciding ? [RETRIES] : []), remedy].join(' '),
    command: commandOf(degradation, node),
    ...causalLinks(degradation, {
      clusterId,
      nodes,
      entries,
      similarTopic: similar,
      hasSurged: coinciding?.symptom === 'surged',
    }),
  }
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
    ...(change?.subjects?.slice(0, 1) ?? []).map((subject) => `${subject.kind}:${subject.name}`),
  ])
  const { kind, name } = degradation.series
  const nodes = new Set([
    ...affectedValues(degradation, 'node'),
    ...affectedValues(degradation, 'entry'),
  ])
  return [
    ...(kind === 'call' ? [subjects.function(name)] : []),
    ...(kind === 'message' ? [subjects.queue(names.clusterId, name)] : []),
    ...(kind === 'publication' ? [subjects.topic(name)] : []),
    ...(similar === undefined ? [] : [subjects.topic(similar)]),
    ...affectedValues(degradation, 'caller')
      .filter((caller) => caller.startsWith('call:') && named.has(caller))
      .map((caller) => caller.slice('call:'.length))
      .filter((caller) => caller !== name)
      .map((caller) => subjects.function(caller)),
    ...[...nodes].flatMap((node) => {
      const id = names.nodeIdOf(node)
      return id !== undefined && named.has(node) ? subjects.node(id, node) : []
    }),
  ]
}

function commandOf({ series: { kind, name } }: Degradation, nodeId: string): string {
  switch (kind) {
    case 'call':
      return commands.explainFunction(name)
    case 'message':
      return commands.queueInfo(name, nodeId)
    case 'publication':
      return commands.explainTopic(name)
    case 'lock':
      return shellCommand('mpreg explain lock', name)
    case 'cache':
      return shellCommand('mpreg cache stats --url', nodeId)
    case 'connection':
      return shellCommand('mpreg monitor clients --text', name)
    case 'storage':
      return commands.explainPeer(nodeId)
    case 'step':
      return commands.queueInfo(queueOfStep(name), nodeId)
    default:
      return shellCommand('mpreg work show', name)
  }
}

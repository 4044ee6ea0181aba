/** Turns degradations into the suspicions from which the list of problems is made. */
import type { Subject } from '../../wire/index.ts'
import { commands } from '../doctor/commands.ts'
import type { DegradationCode, Suspicion } from '../doctor/finding.ts'
import { shellCommand } from '../doctor/shell-command.ts'
import { subjects } from '../doctor/subjects.ts'
import { causalLinks } from './causal-links.ts'
import { affectedValues, type Degradation, type Symptom } from './degradation.ts'
import { similarTopic } from './similar-topic.ts'
import { changeText, evidenceOf, resultOf, summaryOf } from './wording.ts'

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
  bytes: { code: 'work_larger', remedy: `Find out what the sender has added. ${ACCEPT}` },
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
    remedy: `Look for a loop, or for retries without a delay, in the program that sends this. ${ACCEPT}`,
  },
  expired: lost('Make the consumers faster, start more of them, or raise the time to live.'),
  dropped: lost('Make the receiver faster, send it less, or use a queue, which keeps messages.'),
  refused: lost('Fix what the error names, or raise the limit that it names.'),
  abandoned: lost('Compare the timeout of the callers with the time that the work takes.'),
  no_subscriber: UNHEARD,
  unheard: UNHEARD,
}

/** Returns the suspicions, each with the degradation that it reports. */
export function suspicionsAbout(
  degradations: readonly Degradation[],
  names: FabricNames,
): Map<Suspicion, Degradation> {
  const suspicions = new Map<Suspicion, Degradation>()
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
    const loss =
      symptom === 'time' ? degradations.find((one) => isLossOf(one, degradation)) : undefined
    suspicions.set(suspicionAbout(degradation, names, similar, loss), degradation)
  }
  return suspicions
}

function isLossOf({ series, symptom }: Degradation, { series: slow }: Degradation): boolean {
  return (
    KINDS[symptom].code === 'work_lost' && series.kind === slow.kind && series.name === slow.name
  )
}

function suspicionAbout(
  degradation: Degradation,
  names: FabricNames,
  similar: string | undefined,
  loss: Degradation | undefined,
): Suspicion {
  const { change, error, scope, seenAt, series, since, symptom } = degradation
  const { clusterId, nodeId } = names
  const { code, remedy } = KINDS[symptom]
  const idsOf = (label: 'entry' | 'node'): string[] =>
    affectedValues(degradation, label).flatMap((name) => names.nodeIdOf(name) ?? [])
  const [nodes, entries] = [idsOf('node'), idsOf('entry')]
  const isAtNode = scope?.label === 'node' || scope?.label === 'entry'
  const blamed = isAtNode ? names.nodeIdOf(scope.value) : undefined
  const node = blamed ?? nodes[0] ?? entries[0] ?? nodeId
  const summary = [summaryOf(degradation, similar), ...(loss ? [resultOf(loss)] : [])].join(' ')
  const isExplained = (change ?? error ?? similar) !== undefined || code === 'topic_unheard'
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
    subjects: subjectsOf(degradation, names, summary, similar),
    evidence: evidenceOf(degradation),
    remedy: isUndone ? `Undo that change, if you can. Otherwise: ${remedy}` : remedy,
    command: commandOf(degradation, node),
    ...causalLinks(degradation, { clusterId, nodes, entries, similarTopic: similar }),
  }
}

function subjectsOf(
  degradation: Degradation,
  names: FabricNames,
  summary: string,
  similar: string | undefined,
): Subject[] {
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
    ...[...nodes].flatMap((node) => {
      const id = names.nodeIdOf(node)
      return id !== undefined && summary.includes(` ${node}`) ? subjects.node(id, node) : []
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
  }
}

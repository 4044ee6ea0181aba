/**
 * Explains where a queue is, which instance gets a message sent from this node, and why its
 * messages became dead letters.
 */

import type { ForeignOffers } from '../../../cluster/contract/index.ts'
import {
  commands,
  type ExplainedReason,
  type Explanation,
  inOrderOfChoice,
  nearestName,
} from '../../../core/telemetry/index.ts'
import type { QueueEntry } from '../../../core/wire/index.ts'
import type { QueueFault } from '../diagnosis/faults.ts'
import type { Queue, QueueService } from '../front/queue.ts'
import { announcedFault } from '../remote/announced-faults.ts'
import type { ClusterSends } from '../remote/cross-cluster/cluster-sends.ts'
import type { LostQueue } from '../remote/lost-queues.ts'
import type { QueueDecision, QueueDirectory } from '../remote/queue-directory.ts'
import type { UnavailableQueue } from '../remote/unavailable-queues.ts'
import type { QueueApi } from './queue-api.ts'

export interface QueueExplainerDeps {
  readonly nodeId: string
  readonly directory: Pick<QueueDirectory, 'discover' | 'explain'>
  readonly clusters: Pick<ClusterSends, 'latest'>
  readonly foreign: Pick<ForeignOffers, 'explain'>
  /** The queues of this node, or undefined if it has none. */
  readonly queues: Pick<QueueApi, 'faultsOf' | 'get'> | undefined
  /** Returns the queues with this name in this cluster whose nodes are unreachable. */
  absent(queue: string): readonly UnavailableQueue[]
  /** Returns the queues of any cluster that the catalog no longer lists. */
  lost(): readonly LostQueue[]
}

export function explainQueue(deps: QueueExplainerDeps, name: string): Explanation {
  const explanation = explainPlace(deps, name)
  const latest = deps.clusters.latest(name)
  if (latest?.failure === undefined) return explanation
  return {
    ...explanation,
    reason: `${explanation.reason}; the latest message for several clusters failed: ${latest.failure.text}`,
    next: [...explanation.next, commands.explainDispatch(latest.id)],
  }
}

type Candidate = QueueDecision['candidates'][number]

function explainPlace(deps: QueueExplainerDeps, name: string): Explanation {
  const { foreign, nodeId, queues } = deps
  const own = queues?.get(name)
  const { candidates: announced, chosen } = deps.directory.explain(name)
  const candidates = [...announced, ...awayFrom(deps, name, announced)]
  if (own === undefined && candidates.length === 0) {
    const notAllowed = foreign.explain('queues', name)
    if (notAllowed !== undefined)
      return { kind: 'queue', name, verdict: 'not_permitted', ...notAllowed }
  }
  const services = own?.shared?.services() ?? []
  const outcome =
    own === undefined
      ? (remoteOutcome(chosen, candidates, nodeId, name) ?? missingOutcome(deps, candidates, name))
      : localOutcome(own, queues?.faultsOf(own) ?? [], nodeId)
  return {
    kind: 'queue',
    name,
    since: own?.oldestDeadLetterAt() ?? null,
    candidates: inOrderOfChoice([
      ...candidates.map((one) => explainedNode(one, one.entry === chosen, nodeId, services)),
      ...formerNodes(candidates, services),
    ]),
    ...outcome,
  }
}

/**
 * Returns the unreachable nodes of this cluster that have the queue but are missing from the
 * catalog, which drops them after two minutes.
 */
function awayFrom(
  { absent }: QueueExplainerDeps,
  name: string,
  announced: readonly Candidate[],
): Candidate[] {
  return absent(name)
    .filter(({ entry }) => !announced.some((one) => one.entry.node_id === entry.node_id))
    .map(({ entry, problem: text }) => ({ entry, fault: { code: 'node_gone', text } }))
}

function explainedNode(
  { entry, fault }: Candidate,
  isChosen: boolean,
  nodeId: string,
  services: readonly QueueService[],
): Explanation['candidates'][number] {
  return {
    id: entry.node_id,
    cluster_id: entry.cluster_id,
    qualifies: fault === undefined,
    chosen: isChosen,
    reasons: [
      fault ?? reasonOf(entry.node_id === nodeId, isChosen),
      ...servedBy(entry.node_id, services),
    ],
    facts: {
      health: entry.health,
      current_subscribers: entry.current_subscribers,
      ...entry.metadata,
    },
  }
}

/** Returns the nodes that delivered messages of a shared queue, but no longer have it. */
function formerNodes(
  candidates: readonly Candidate[],
  services: readonly QueueService[],
): Explanation['candidates'][number][] {
  return [...new Set(services.map(({ node }) => node))]
    .filter((node) => !candidates.some(({ entry }) => entry.node_id === node))
    .map((node) => ({
      id: node === '' ? 'a node that has ended' : node,
      cluster_id: null,
      qualifies: false,
      chosen: false,
      reasons: [{ code: 'gone', text: 'does not have the queue now' }, ...servedBy(node, services)],
      facts: {},
    }))
}

type Outcome = Pick<Explanation, 'next' | 'reason' | 'verdict'>

function localOutcome(own: Queue, faults: readonly QueueFault[], nodeId: string): Outcome {
  const {
    current_in_flight_count: inFlight,
    current_queue_size: waiting,
    dead_letters: dead,
  } = own.statistics()
  const trouble = faults[0] === undefined ? '' : `; ${faults[0].summary}`
  const info = commands.queueInfo(own.name, nodeId)
  return {
    verdict: 'local',
    reason: `it is ${placeText(own)}${own.isPaused ? ', paused' : ''}: ${waiting} messages wait${heldText(own)}, ${inFlight} are in flight, ${dead} are dead${deathsText(own)}${blockedText(own)}${trouble}`,
    next: dead > 0 ? [info, commands.queueDeadLetters(own.name, nodeId)] : [info],
  }
}

function placeText({ shared }: Queue): string {
  if (shared === undefined) return 'on this node'
  const failure = shared.lookFailure()
  return failure === undefined
    ? 'in PostgreSQL, and this node serves it'
    : `in PostgreSQL, and this node cannot serve it (${failure}); when last seen`
}

/** Returns undefined if no other node announces the queue. */
function remoteOutcome(
  chosen: QueueEntry | undefined,
  candidates: readonly Candidate[],
  nodeId: string,
  name: string,
): Outcome | undefined {
  if (chosen !== undefined) {
    const trouble = announcedFault(chosen)
    const reason = `a message sent here goes to ${chosen.node_id} of cluster ${chosen.cluster_id}${trouble === null ? '' : `; there, ${trouble}`}`
    return { verdict: 'remote', reason, next: [commands.queueInfo(name, nodeId)] }
  }
  const out = candidates.find(({ fault }) => fault?.code.startsWith('node_'))
  if (out === undefined) return undefined
  const { node_id: id } = out.entry
  return {
    verdict: 'unreachable',
    reason: `${id} has it, but ${out.fault?.text}`,
    next: [commands.explainPeer(id)],
  }
}

function missingOutcome(
  { directory, lost, nodeId }: QueueExplainerDeps,
  candidates: readonly Candidate[],
  name: string,
): Outcome {
  const next = [commands.queueList(nodeId)]
  if (candidates.length > 0) {
    return {
      verdict: 'not_permitted',
      reason: 'it is only in clusters to which nothing is sent from here',
      next,
    }
  }
  const last = lost().findLast(({ queue_name }) => queue_name === name)
  if (last !== undefined) {
    const since = new Date(last.at * 1000).toISOString().slice(0, 19)
    return {
      verdict: 'unreachable',
      reason: `it is on ${last.node_id} of cluster ${last.cluster_id}, which is gone, and was forgotten at ${since}Z`,
      next: [commands.explainPeer(last.node_id)],
    }
  }
  const names = directory.discover().map(({ queue_name }) => queue_name)
  const nearest = nearestName(name, names)
  const hint = nearest === undefined ? '' : `; did you mean '${nearest}'?`
  return { verdict: 'unknown', reason: `no node announces it${hint}`, next }
}

function reasonOf(isHere: boolean, isChosen: boolean): ExplainedReason {
  if (isHere) return { code: 'local', text: 'is this node' }
  if (isChosen)
    return {
      code: 'chosen',
      text: 'comes first: this cluster before others, the healthy before others, then by cluster and node',
    }
  return { code: 'passed_over', text: 'has the queue too' }
}

const CONSUMERS_NAMED = 5

/** Describes what one node has delivered from a shared queue. */
function servedBy(id: string, services: readonly QueueService[]): ExplainedReason[] {
  const own = services.filter(({ node }) => node === id)
  if (own.length === 0) return []
  const total = (read: (service: QueueService) => number): number =>
    own.reduce((sum, service) => sum + read(service), 0)
  const counted = (taken: number, inFlight: number): string =>
    `${taken}${inFlight === 0 ? '' : ` (${inFlight} in flight)`}`
  const named = own.slice(0, CONSUMERS_NAMED).map((service) => {
    const { consumer, inFlight, taken } = service
    return `${consumer === '' ? 'its subscribers' : consumer} ${counted(taken, inFlight)}`
  })
  const others =
    own.length > CONSUMERS_NAMED ? [`${own.length - CONSUMERS_NAMED} other consumers`] : []
  const all = counted(
    total(({ taken }) => taken),
    total(({ inFlight }) => inFlight),
  )
  const text = `delivered ${all} within the hour: ${[...named, ...others].join(', ')}`
  return [{ code: 'served', text }]
}

const KEYS_NAMED = 3

/** Describes the keys that have the most messages held back by a limit. */
function heldText(queue: Queue): string {
  const { keys = [], messages = 0 } = queue.heldByKey() ?? {}
  if (messages === 0) return ''
  const named = keys.slice(0, KEYS_NAMED).map(({ key, limit, messages: count }) => {
    const whose = key === '' ? 'without a key' : `of '${key}'`
    return `${count} ${whose} by ${limit} ${queue.config[limit]}`
  })
  const which = named.length === 0 ? 'the queue paces as many keys as it can' : named.join('; ')
  return ` (limits for each key hold ${messages}: ${which})`
}

/** Describes the jobs that wait for other jobs, with the oldest as an example. */
function blockedText(queue: Queue): string {
  const { blocked, waits } = queue.jobs.summary()
  if (blocked === 0) return ''
  const [oldest] = waits
  const [awaited] = oldest?.waits_for ?? []
  const example =
    awaited && ` (${oldest?.job_id} by job ${awaited.job_id} of queue ${awaited.queue_name})`
  return `; blocked by other jobs: ${blocked}${example ?? ''}`
}

const ERRORS_NAMED = 3

/** Describes the most frequent dead letter errors, with the number of messages for each. */
function deathsText(queue: Queue): string {
  const errors = queue
    .deadByError()
    .slice(0, ERRORS_NAMED)
    .map(({ count, error }) => `${count} by: ${error}`)
  return errors.length === 0 ? '' : ` (${errors.join('; ')})`
}

/**
 * Reports a node that disappeared without a goodbye. The way its address responds shows whether it
 * exited, is frozen or is unreachable.
 */

import {
  commands,
  duration,
  type Examination,
  faults,
  LINK_LOST_SECONDS,
  rule,
  subjects,
} from '../../../core/telemetry/index.ts'
import { type Loss, lossesIn } from './lost-nodes.ts'
import { causesOfLoss } from './reachability.ts'

export const peerVanished = rule({
  code: 'peer_vanished',
  find: (exam: Examination) =>
    lossesIn(exam)
      .filter(({ address }) => address !== 'silent')
      .map((loss) => ({ ...loss, exam })),
  severity: (loss) => severityOf(loss),
  summary: ({ address, cluster, node, seconds }) =>
    `Node ${node}${cluster === undefined ? '' : ` of cluster ${cluster}`} has been down for ${duration(seconds)}, without a clean shutdown${address === 'refused' ? ': its process has ended' : ''}.`,
  subjects: ({ cluster, node }) => [subjects.node(node), ...subjects.clusters(cluster)],
  evidence: ({ evidence }) => evidence,
  remedy: (loss) =>
    loss.replacedBy === undefined
      ? `${adviceFor(loss.address)} If it will not return, ${lastingAdvice(loss)}.`
      : `A node with its name has since started at ${loss.replacedBy}. Look at the log and the exit code of the old process. For the old address, ${lastingAdvice(loss)}.`,
  command: ({ node }) => commands.explainPeer(node),
  causes: ({ exam, node }) => [faults.nodeUnavailable(node), ...causesOfLoss(exam, node)],
  effects: ({ cluster, node }) => [
    ...(cluster === undefined ? [] : [faults.clusterLost(cluster)]),
    faults.nodeKeptOut(node),
    faults.nodeCutOff(node),
    faults.nodeFrozen(node),
    faults.nodeRestarting(node),
  ],
  many: 'nodes are down, without a clean shutdown',
  since: ({ since }) => since,
  refutedBy: ({ node }) => [node],
  alerts: (loss) => alertsOf(loss),
})

const QUEUES_NAMED = 3

/**
 * Returns the advice for a node that will not come back. A queue's name stays reserved for its
 * node, so senders fail until an operator intervenes.
 */
function lastingAdvice({ sightings: [witness], taken }: Loss): string {
  const queues = taken?.queues ?? []
  if (queues.length === 0 || witness === undefined)
    return 'do nothing: the others forget it after an hour'
  const named = queues
    .slice(0, QUEUES_NAMED)
    .map(({ name }) => commands.queueForce(name, witness.by.node_id))
  const others = queues.length > QUEUES_NAMED ? ', and likewise for its other queues,' : ''
  return `run ${named.join(' and ')}${others} to continue without its messages; jobs that wait for them then fail`
}

function adviceFor(address: Loss['address']): string {
  if (address === 'refused') return ENDED
  return address === 'unanswered' ? UNANSWERED : NOT_KNOWN
}

const ENDED =
  'Start it again, and look at the end of its log and its exit code: an uncaught error, a lack of memory, or a kill signal.'
const UNANSWERED =
  'Check its machine, and the network to it: nothing answers at its address. If the machine is up, the node may still run.'
const NOT_KNOWN = 'Check its process and machine, and start it again.'

/**
 * Returns the severity of a lost node, which does not decrease over time. The loss is critical
 * unless other nodes are known to cover all its work.
 */
export function severityOf({ taken }: Loss): 'critical' | 'warning' {
  return taken === undefined ||
    taken.functions.length + taken.queues.length + taken.services.length > 0
    ? 'critical'
    : 'warning'
}

function alertsOf({ node, sightings }: Loss): string[] {
  return sightings.flatMap(({ by }) =>
    by.alerts.filter((alert) => alert.node_id === node).map(({ alert_id }) => alert_id),
  )
}

interface FrozenNode {
  readonly node: string
  readonly isKnown: boolean
  readonly evidence: readonly string[]
  readonly loss: Loss | undefined
  readonly exam: Examination
}

/**
 * Reports a node that accepts connections but never answers, because its event loop is not running.
 */
export const nodeFrozen = rule({
  code: 'event_loop_stalled',
  find: frozenNodes,
  severity: 'critical',
  summary: ({ loss, node }) =>
    `Node ${node} accepts connections but ${loss === undefined || loss.seconds < LINK_LOST_SECONDS ? 'does not answer' : `has not answered for ${duration(loss.seconds)}`}: its event loop is blocked, or its process is stopped.`,
  subjects: ({ isKnown, node }) => (isKnown ? [subjects.node(node)] : []),
  evidence: ({ evidence }) => evidence,
  remedy:
    'Find what blocks it (a long synchronous function, a debugger, swapping). Move such a function to a worker thread. If the process has been suspended, kill -CONT resumes it.',
  command: ({ node }) => commands.explainPeer(node),
  causes: ({ exam, node }) => [
    faults.nodeUnavailable(node),
    faults.loopStalled(node),
    faults.nodeFrozen(node),
    ...causesOfLoss(exam, node),
  ],
  since: ({ loss }) => loss?.since,
  refutedBy: ({ isKnown, node }) => (isKnown ? [node] : undefined),
  alerts: ({ loss }) => loss && alertsOf(loss),
})

function frozenNodes(exam: Examination): FrozenNode[] {
  const silent = lossesIn(exam).filter(({ address }) => address === 'silent')
  const asked = exam.unreachable.filter(
    ({ node_id: node, reason }) =>
      reason === 'silent' && !silent.some((loss) => loss.node === node),
  )
  return [
    ...silent.map((loss) => ({
      node: loss.node,
      isKnown: true,
      evidence: loss.evidence,
      loss,
      exam,
    })),
    ...asked.map(({ error, monitoring_url: url, node_id: node }) => ({
      node: node ?? url,
      isKnown: node !== null,
      evidence: [`${url}: ${error}`],
      loss: undefined,
      exam,
    })),
  ]
}

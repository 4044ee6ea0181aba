/** Rules for unreachable clusters, and for key problems that cause routes to be rejected. */

import type {
  BrokenRouteFacts,
  ClusterKeyFacts,
  DestinationFacts,
  Finding,
  NodeFacts,
  Refusal,
  RouteBreak,
} from '../../../core/telemetry/index.ts'
import {
  ASKED_TIMES,
  commands,
  decisionWords,
  duration,
  type Examination,
  type Fault,
  faults,
  fromReportedBreak,
  isCauseUnknown,
  isHopLost,
  isKeptOut,
  KEY_EXPIRY_NOTICE_SECONDS,
  pair,
  type Refused,
  reasonWords,
  refusalColumns,
  refusalLine,
  routeBreakWords,
  rule,
  SETTLING_SECONDS,
  subjects,
} from '../../../core/telemetry/index.ts'
import { sendFaults } from './decisions.ts'
import { missesReceiverIn } from './departed-receivers.ts'
import { effectsOfNoWay } from './reachability.ts'

/** The route plan reasons with which a message is forwarded or delivered. */
const FORWARDED: ReadonlySet<string> = new Set(['ok', 'fallback_neighbor', 'already_local'])

export function routeFaults(exam: Examination): Finding[] {
  return [
    ...shortBudgets(exam),
    ...[
      routeSuppressed,
      areasDiffer,
      routeBroken,
      clusterUnreachable,
      keyExpired,
      keyExpiring,
      signatureRefused,
    ].flatMap((one) => one.examine(exam)),
  ]
}

/**
 * Reports a hop budget that is too small, as one finding for the setting however many clusters are
 * affected. A message may also run out of hops because it took a detour while routes were
 * converging, and its sender then tries another route. That is a fault only if it persists, and the
 * fault then lies with the sender's budget.
 */
function shortBudgets(exam: Examination): Finding[] {
  const tooFar = exam.nodes.flatMap((node) =>
    node.routes.destinations.filter(isOverBudget).map((destination) => ({ node, destination })),
  )
  const needed = Math.max(0, ...tooFar.map(({ destination, node }) => hopsTo(node, destination)))
  const neededBy = (node: NodeFacts): number =>
    Math.max(0, ...node.routes.destinations.filter(isOverBudget).map((one) => hopsTo(node, one)))
  const outOfReach = new Set(tooFar.map(({ destination }) => destination.cluster_id))
  const refusals = exam
    .refusals('route')
    .filter(({ refusal }) => refusal.reason === 'hop_budget_exhausted')
  // A message carries the budget of its sender, so the node that drops it may not be at fault.
  const lost = refusals.flatMap((refused) => {
    const senders = tooFar.filter((one) => one.destination.cluster_id === refused.refusal.subject)
    const sender = senders.find(({ node }) => node === refused.by) ?? senders[0]
    return sender === undefined ? [] : [{ refused, sender: sender.node }]
  })
  const strayed = refusals.filter(
    (refused) => !outOfReach.has(refused.refusal.subject) && keepsStraying(exam, refused),
  )
  const finding = (
    node: NodeFacts,
    cluster: string,
    evidence: string,
    isLost: boolean,
  ): Finding => ({
    severity: isLost ? 'critical' : 'warning',
    code: 'hop_budget_exhausted',
    node: node.node_id,
    subject: 'fabric_routing_max_hops',
    summary: `Messages run out of hops: fabric_routing_max_hops is ${node.settings.fabric_routing_max_hops} on ${node.node_id}, but a route takes ${neededBy(node)}.`,
    subjects: [subjects.node(node.node_id)],
    evidence: [evidence],
    remedy: `Set fabric_routing_max_hops to at least ${needed} on every node, or add a bridge that shortens the route.`,
    command: commands.explainRoute(cluster),
    causes: node.routes.destinations
      .filter(isOverBudget)
      .map(({ cluster_id }) => faults.routeMissing(cluster_id)),
  })
  return [
    ...tooFar.map(({ destination, node }) =>
      finding(
        node,
        destination.cluster_id,
        `${node.node_id}: the route to ${destination.cluster_id} is ${destination.planned_path.join(' > ')}, ${hopsTo(node, destination)} hops, but the limit is ${node.settings.fabric_routing_max_hops}`,
        false,
      ),
    ),
    ...lost.map(({ refused, sender }) =>
      finding(sender, refused.refusal.subject, refusalLine(refused), true),
    ),
    ...strayed.map((refused): Finding => {
      const { by, refusal } = refused
      return {
        ...finding(by, refusal.subject, refusalLine(refused), false),
        summary: `Messages for cluster ${refusal.subject} keep reaching node ${by.node_id} with no hops left.`,
        subjects: [subjects.cluster(refusal.subject), subjects.node(by.node_id)],
        remedy:
          'Raise fabric_routing_max_hops on the nodes that send them, those of other implementations included.',
      }
    }),
  ]
}

/**
 * Returns whether messages for a known cluster ran out of hops several times, and for longer than
 * routes take to converge.
 */
function keepsStraying(exam: Examination, { by, refusal }: Refused): boolean {
  const times = refusal.latest_at.filter((at) => exam.isRecent(by, at))
  const isKnown = exam.nodes.some(({ cluster_id, routes }) =>
    [cluster_id, ...routes.destinations.map((destination) => destination.cluster_id)].includes(
      refusal.subject,
    ),
  )
  return (
    isKnown &&
    times.length >= ASKED_TIMES &&
    (times.at(-1) as number) - (times[0] as number) >= SETTLING_SECONDS
  )
}

/** Returns whether a message for the cluster would be forwarded or delivered. */
export function isForwarded({
  plan_reason: reason,
}: Pick<DestinationFacts, 'plan_reason'>): boolean {
  return FORWARDED.has(reason)
}

/**
 * Returns the hops needed to reach a cluster. The path lists only clusters. If it fits the budget
 * and is still refused, reaching the border takes an extra hop inside the node's own cluster.
 */
function hopsTo({ settings }: NodeFacts, { planned_path }: DestinationFacts): number {
  return Math.max(planned_path.length - 1, settings.fabric_routing_max_hops + 1)
}

function isOverBudget({ plan_reason, planned_path }: DestinationFacts): boolean {
  return plan_reason === 'hop_budget_exhausted' && planned_path.length > 1
}

/** Calls may still arrive by a fallback, so nothing else shows that a route is not being used. */
const routeSuppressed = rule({
  code: 'route_suppressed',
  find: (exam: Examination) =>
    exam.nodes.flatMap((by) =>
      by.routes.destinations.flatMap(({ cluster_id: cluster, suppressed = [] }) =>
        suppressed.map((route) => ({ ...route, by, cluster, node: by.node_id })),
      ),
    ),
  severity: 'warning',
  subject: ({ cluster }) => cluster,
  summary: ({ advertiser, cluster, node }) =>
    `Node ${node} suppresses the route to cluster ${cluster}${advertiser === cluster ? '' : ` through ${advertiser}`}, because that route is unstable.`,
  subjects: ({ cluster, node }) => [subjects.node(node), subjects.cluster(cluster)],
  evidence: ({ advertiser, node, remaining_seconds: left }) => [
    `${node}: lost the route of ${advertiser} as often as fabric_route_stability allows, and refuses it for another ${duration(left)}`,
  ],
  remedy: ({ cluster, node }) => decisionWords({ reason: 'suppressed', node, cluster })?.remedy,
  command: ({ cluster }) => commands.explainRoute(cluster),
  causes: ({ cluster }) => [faults.routeMissing(cluster)],
})

const areasDiffer = rule({
  code: 'link_state_areas_differ',
  find: (exam: Examination) =>
    exam.nodes.flatMap((by) =>
      (by.routes.foreign_areas ?? []).map((one) => ({ ...one, by, node: by.node_id })),
    ),
  severity: 'warning',
  subject: ({ by, cluster_id }) => `clusters ${pair(by.cluster_id, cluster_id)}`,
  summary: ({ allowed_areas: allowed, area, cluster_id: cluster, node }) =>
    `Node ${node} ignores the link-state updates of its neighbour ${cluster}: they are for ${area === null ? 'no area' : `area ${area}`}, and it accepts only ${allowed.join(', ')}.`,
  subjects: ({ cluster_id, node }) => [subjects.node(node), subjects.cluster(cluster_id)],
  evidence: ({ cluster_id: cluster, node }) => [
    `${node}: is linked to ${cluster}, and has accepted none of its recent updates`,
  ],
  remedy:
    'Give both clusters the same fabric_link_state_area, or let a border node join both areas with fabric_link_state_area_policy.',
  command: ({ cluster_id }) => commands.explainRoute(cluster_id),
  causes: ({ cluster_id }) => [faults.routeMissing(cluster_id)],
})

/** Calls that fail for less time than this have met routes that were converging. */
const FAILING_SECONDS = 4

interface WalkedFacts extends Omit<BrokenRouteFacts, 'end'> {
  readonly end: RouteBreak
  /** Whether sends or publications no longer find their receiver because of this end. */
  readonly losesMessages: boolean
  /** The queues whose acknowledgements do not come back because of it. */
  readonly unanswered: readonly string[]
}

interface BrokenRoute extends WalkedFacts {
  readonly exam: Examination
  readonly by: NodeFacts
}

/** Reports the hop at which a node's walk of a route has ended. */
const routeBroken = rule({
  code: 'cluster_unreachable',
  find: (exam: Examination): BrokenRoute[] =>
    exam.nodes.flatMap((by) => brokenRoutes(exam, by).map((one) => ({ ...one, exam, by }))),
  severity: (one) => (hasLostWork(one) ? 'critical' : 'warning'),
  node: ({ by }) => by.node_id,
  subject: ({ cluster_id }) => cluster_id,
  summary: ({ by, calls, cluster_id: cluster, end, unanswered }) => {
    const other =
      unanswered.length > 0 ? 'Sends get no answer from' : `Node ${by.node_id} has no route to`
    const lack = calls.length > 0 ? 'Calls do not reach' : other
    return `${lack} cluster ${cluster}: ${routeBreakWords(end, cluster).cause}.`
  },
  subjects: ({ cluster_id, end }) => [
    subjects.cluster(cluster_id),
    subjects.node(end.node_id),
    ...(end.peer && (isHopLost(end) || end.reason === 'silent')
      ? [subjects.node(end.peer.node_id)]
      : []),
  ],
  evidence: ({ by: { node_id: node, wall_clock: now }, calls, path }) => [
    `${node}: followed the route along ${path.join(' > ') || node}`,
    ...[...Map.groupBy(calls, ({ name }) => name)].map(
      ([name, same]) =>
        `${node}: calls of '${name}' fail, the last ${duration(now - Math.max(...same.map((one) => one.last_at)))} ago`,
    ),
  ],
  remedy: ({ cluster_id, end }) => routeBreakWords(end, cluster_id).remedy,
  command: ({ cluster_id }) => commands.explainRoute(cluster_id),
  causes: ({ calls, cluster_id, end, losesMessages, unanswered }) => [
    ...(calls.length + unanswered.length > 0 || losesMessages ? [faultOf(end)] : []),
    ...unanswered.flatMap(sendFaults),
    ...(losesMessages ? [faults.clusterImpassable(cluster_id)] : []),
    // No other rule reports a node that has left in good order.
    ...(end.reason === 'stopped' || end.reason === 'link_refused'
      ? [faults.clusterImpassable(end.cluster_id)]
      : []),
    ...calls.flatMap(({ name }) => [faults.callsFailing(name), faults.callsUnrouted(name)]),
  ],
  // All clusters behind one broken hop form one problem, which a called cluster heads.
  effects: (one) => [...effectsOfBreak(one), faultOf(one.end)],
})

/** The questions that nodes ask each other by themselves are no work of the application. */
function hasLostWork({ by, calls, cluster_id: cluster, exam }: BrokenRoute): boolean {
  return (
    calls.length > 0 ||
    exam.refusals('route').some((one) => one.by === by && one.refusal.subject === cluster)
  )
}

/** Routes that expire because of the same two values are one mistake, on however many nodes. */
function faultOf({ detail, node_id: node, reason }: BrokenRoute['end']): Fault {
  return faults.hopBroken(reason === 'expired' ? (detail ?? node) : node, reason)
}

/** Returns the broken routes on which this node's calls keep failing, or which it lacks itself. */
function brokenRoutes(exam: Examination, by: NodeFacts): readonly WalkedFacts[] {
  const broken = (by.routes.broken ?? []).map((one) => {
    const end = fromReportedBreak(one.end)
    const isOnTheWay = isKeptOut(end) || (isHopLost(end) && end.cluster_id !== one.cluster_id)
    const losesMessages = isOnTheWay && missesReceiverIn(exam, by, one.cluster_id)
    const unanswered =
      end.reason === 'answer_out_of_hops' ? unansweredQueues(exam, by, one.cluster_id) : []
    return { ...one, end, losesMessages, unanswered }
  })
  return broken.filter(
    ({ calls, cluster_id: cluster, end, losesMessages, unanswered }) =>
      losesMessages ||
      unanswered.length > 0 ||
      calls.some(
        ({ count, first_at, last_at }) =>
          count >= ASKED_TIMES &&
          last_at - first_at >= FAILING_SECONDS &&
          exam.isRecent(by, last_at),
      ) ||
      (!isCauseUnknown(end) && unroutedClusters(by).some((one) => one.cluster_id === cluster)),
  )
}

function unansweredQueues(exam: Examination, by: NodeFacts, cluster: string): string[] {
  return exam
    .refusals('send')
    .filter((one) => one.by === by && one.refusal.reason === 'unanswered')
    .flatMap(({ refusal }) => (refusal.particulars?.cluster === cluster ? refusal.subject : []))
}

/** Returns the faults with which other rules say more about the same hop. */
function effectsOfBreak({ by, cluster_id: cluster, end, exam }: BrokenRoute): Fault[] {
  const { node_id: node, peer = end } = end
  switch (end.reason) {
    case 'down':
    case 'unlinked':
    case 'link_refused':
    case 'silent':
      return [
        faults.nodeUnavailable(node),
        faults.linkBroken(node, peer.node_id),
        faults.clusterImpassable(end.cluster_id),
      ]
    case 'detached':
      return [faults.nodeAlone(node)]
    case 'unsigned':
      return [faults.routeMissing(peer.cluster_id)]
    case 'filtered':
    case 'out_of_hops':
    case 'suppressed':
      return [faults.routeMissing(cluster)]
    case 'refused':
      return [faults.routeMissing(cluster), ...[node, peer.node_id].map(faults.clockWrong)]
    case 'unseen':
    case 'no_route':
      return effectsOfUnknownCause(exam, by, { cluster_id: cluster, planned_path: [] })
    default:
      return []
  }
}

/** Returns the clusters whose nodes this node knows, but to which it cannot send. */
function unroutedClusters(by: NodeFacts): readonly DestinationFacts[] {
  if (by.uptime_seconds < SETTLING_SECONDS || isRelinked(by)) return []
  return by.routes.destinations.filter(
    (one) => one.nodes !== 0 && !isForwarded(one) && one.plan_reason !== 'hop_budget_exhausted',
  )
}

/** Reports a missing route for which no walk has found the cause. */
const clusterUnreachable = rule({
  code: 'cluster_unreachable',
  find: (exam: Examination) => {
    const refusals = exam.refusals('route')
    const walked = new Set(
      exam.nodes.flatMap((by) => brokenRoutes(exam, by).map((one) => one.cluster_id)),
    )
    return exam.nodes.flatMap((by) =>
      unroutedClusters(by)
        .filter((one) => !walked.has(one.cluster_id))
        .map((destination) => ({
          exam,
          by,
          destination,
          cluster: destination.cluster_id,
          refused: refusals.filter(
            ({ by: node, refusal }) => node === by && refusal.subject === destination.cluster_id,
          ),
        })),
    )
  },
  severity: ({ refused }) => (refused.length > 0 ? 'critical' : 'warning'),
  node: ({ by }) => by.node_id,
  subject: ({ cluster }) => cluster,
  summary: ({ by, cluster, destination: { nodes, plan_reason } }) =>
    `Node ${by.node_id} knows ${nodes} ${nodes === 1 ? 'node' : 'nodes'} of cluster ${cluster}, but no route to them: ${reasonWords(plan_reason)}.`,
  subjects: ({ by, cluster }) => [subjects.node(by.node_id), subjects.cluster(cluster)],
  evidence: ({ by, destination, refused }) => [
    `${by.node_id}: ${destination.routes} routes: ${reasonWords(destination.plan_reason)}`,
    ...refused.map(refusalLine),
  ],
  remedy: ({ cluster }) =>
    `Run ${commands.explainRoute(cluster)}, which asks each hop and names the one at which the route ends.`,
  command: ({ cluster }) => commands.explainRoute(cluster),
  effects: ({ by, destination, exam }) => effectsOfUnknownCause(exam, by, destination),
})

function effectsOfUnknownCause(
  exam: Examination,
  by: NodeFacts,
  destination: Pick<DestinationFacts, 'cluster_id' | 'planned_path'>,
): Fault[] {
  const { cluster_id: cluster } = destination
  return [
    faults.routeMissing(cluster),
    // With a skewed clock, the node's announcements are rejected, and those it receives look too
    // old or too new.
    faults.clockWrong(by.node_id),
    ...effectsOfClocks(exam.refusals('announcement'), by, cluster),
    ...effectsOfNoWay(exam, by, destination),
  ]
}

/**
 * Returns whether a link was just restored. After a partition, nodes are known again with the first
 * link, but routes follow a moment later.
 */
function isRelinked({ peers, wall_clock: now }: NodeFacts): boolean {
  return peers.some(
    ({ link, linked }) =>
      linked &&
      (link?.last_disconnect_at ?? null) !== null &&
      now - (link?.connected_since ?? 0) < SETTLING_SECONDS,
  )
}

/**
 * Returns the faults behind routes to the cluster that were rejected for a future timestamp, which
 * means that the announcer's clock is ahead.
 */
function effectsOfClocks(
  announcements: readonly Refused[],
  node: NodeFacts,
  cluster: string,
): Fault[] {
  return announcements
    .filter(
      ({ by, refusal }) =>
        by === node && refusal.subject === cluster && refusal.reason === 'future_timestamp',
    )
    .flatMap(({ refusal }) => {
      const sender = refusal.particulars?.node
      return sender === undefined ? [] : faults.clockWrong(sender)
    })
}

interface HeldKeys extends ClusterKeyFacts {
  readonly exam: Examination
  readonly by: NodeFacts
}

/**
 * Returns the keys that each node holds. Nodes with a skewed clock are skipped, because they judge
 * key validity by that clock.
 */
function heldKeys(exam: Examination): HeldKeys[] {
  return exam.nodes
    .filter((by) => exam.trustsClock(by.node_id))
    .flatMap((by) => (by.keys?.clusters ?? []).map((cluster) => ({ ...cluster, exam, by })))
}

const keyColumns = {
  node: ({ by }: HeldKeys) => by.node_id,
  subject: ({ cluster_id }: HeldKeys) => cluster_id,
  subjects: ({ by, cluster_id }: HeldKeys) => [
    subjects.cluster(cluster_id),
    subjects.node(by.node_id),
  ],
  command: ({ cluster_id }: HeldKeys) => commands.explainRoute(cluster_id),
} as const

/**
 * Reports a cluster that used to sign its routes and has no valid key left. The keys of a cluster
 * that is no longer known may expire without a finding.
 */
const keyExpired = rule({
  ...keyColumns,
  code: 'route_key_expired',
  find: (exam: Examination) =>
    heldKeys(exam).filter(
      (held) => held.standing === 'lapsed' && (held.pinned || isKnownTo(held.by, held.cluster_id)),
    ),
  severity: (held) =>
    held.by.settings.require_signatures || refusedFor(held).length > 0 ? 'critical' : 'warning',
  summary: ({ by, cluster_id: cluster, keys }) => {
    const ends = keys.map(({ expires_at }) => expires_at).filter((at) => at !== null)
    const ago =
      ends.length === 0 ? '' : `, the last ${duration(by.wall_clock - Math.max(...ends))} ago`
    return `All route keys of cluster ${cluster} that node ${by.node_id} holds have expired${ago}: it rejects every route of that cluster.`
  },
  evidence: (held) => [
    `${held.by.node_id}: ${held.keys.map(({ expires_at, key_id }) => `key ${key_id} expired ${expires_at === null ? '' : new Date(expires_at * 1000).toISOString()}`).join(', ') || 'no key is left'}`,
    ...refusedFor(held).map(refusalLine),
  ],
  remedy: ({ by, cluster_id: cluster, pinned }) =>
    pinned
      ? `Put the current public key of ${cluster} into fabric_route_key_registry or fabric_route_key_file of ${by.node_id}, then SIGHUP.`
      : `Have cluster ${cluster} announce its key again: check fabric_route_signer on its nodes and the links to it.`,
  causes: ({ cluster_id }) => [
    faults.signatureInvalid(cluster_id),
    faults.routeMissing(cluster_id),
  ],
})

function isKnownTo({ cluster_id, peers, routes }: NodeFacts, cluster: string): boolean {
  return (
    cluster === cluster_id ||
    routes.destinations.some((one) => one.cluster_id === cluster && one.nodes > 0) ||
    peers.some((peer) => peer.cluster_id === cluster && (peer.linked || peer.listed))
  )
}

/** Returns the cluster's routes that were rejected because of their signature. */
function refusedFor({ by, cluster_id, exam }: HeldKeys): readonly Refused[] {
  return exam
    .refusals('announcement')
    .filter(
      ({ by: node, refusal }) =>
        node === by && refusal.reason === 'signature' && refusal.subject === cluster_id,
    )
}

const keyExpiring = rule({
  ...keyColumns,
  code: 'route_key_expiring',
  find: (exam: Examination) =>
    heldKeys(exam).flatMap((held) => {
      const ends = held.keys
        .filter(({ active }) => active)
        .map(({ expires_at }) => expires_at ?? Number.POSITIVE_INFINITY)
      const left = Math.max(...ends) - held.by.wall_clock
      const isEnding = ends.length > 0 && left <= KEY_EXPIRY_NOTICE_SECONDS
      return held.pinned && held.standing === 'active' && isEnding ? [{ ...held, left }] : []
    }),
  severity: 'warning',
  summary: ({ by, cluster_id: cluster, left }) =>
    `The last route key of cluster ${cluster} that node ${by.node_id} holds expires in ${duration(left)}.`,
  evidence: ({ by, left }) => [
    `${by.node_id}: expires ${new Date((by.wall_clock + left) * 1000).toISOString()}, and there is no successor`,
  ],
  remedy: ({ by, cluster_id: cluster }) =>
    `Give ${by.node_id} the next key of ${cluster} before that (fabric_route_key_registry or fabric_route_key_file, then SIGHUP).`,
})

/**
 * Returns whether a refusal caused by expired keys is obsolete because the cluster has a valid key
 * again.
 */
function hasValidKeyAgain({ keys }: NodeFacts, refusal: Refusal): boolean {
  return (
    refusal.particulars?.code === 'keys_lapsed' &&
    keys?.clusters.some(
      ({ cluster_id, standing }) => cluster_id === refusal.subject && standing === 'active',
    ) === true
  )
}

const signatureRefused = rule({
  ...refusalColumns,
  code: 'route_signature_refused',
  find: (exam: Examination) =>
    exam
      .refusals('announcement')
      .filter(
        ({ by, refusal }) => refusal.reason === 'signature' && !hasValidKeyAgain(by, refusal),
      ),
  severity: 'critical',
  summary: ({ by, refusal }) =>
    `Node ${by.node_id} rejects the routes of cluster ${refusal.subject}: it cannot verify their signature.`,
  subjects: ({ by, refusal }) => [subjects.node(by.node_id), subjects.cluster(refusal.subject)],
  remedy: ({ by, refusal, refusal: { subject: cluster } }) =>
    `Give ${by.node_id} the public key cluster ${cluster} signs with (fabric_route_key_registry), or have ${cluster} sign (fabric_route_signer).${refusal.particulars?.code === 'unsigned' ? ` To accept unsigned routes, change fabric_route_security_config of ${by.node_id}.` : ''}`,
  command: ({ refusal }) => commands.explainRoute(refusal.subject),
  causes: ({ refusal }) => [faults.routeMissing(refusal.subject)],
  effects: ({ refusal }) => [faults.signatureInvalid(refusal.subject)],
})

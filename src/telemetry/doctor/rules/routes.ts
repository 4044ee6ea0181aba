/** Clusters that cannot be reached, and keys that keep routes from being believed. */
import { ROUTE_SENDER_TEXT } from '../../../wire/index.ts'
import { reasonWords } from '../../reason-words.ts'
import type { Refusal } from '../../refusals.ts'
import { commands } from '../commands.ts'
import { duration, type Examination, type Refused, refusalLine } from '../examination.ts'
import type { ClusterKeyFacts, DestinationFacts, NodeFacts } from '../facts/node-facts.ts'
import type { Suspicion } from '../finding.ts'
import { refusalColumns, rule } from '../rule.ts'
import { subjects } from '../subjects.ts'
import { ASKED_TIMES, KEY_EXPIRY_NOTICE_SECONDS, SETTLING_SECONDS } from '../thresholds.ts'
import { effectsOfNoWay } from './reachability.ts'

/** Plans with these reasons go somewhere. */
const FORWARDED: ReadonlySet<string> = new Set(['ok', 'fallback_neighbor', 'already_local'])

export function routeFaults(exam: Examination): Suspicion[] {
  return [
    ...shortBudgets(exam),
    ...[clusterUnreachable, keyExpired, keyExpiring, signatureRefused].flatMap((one) =>
      one.examine(exam),
    ),
  ]
}

/**
 * One finding for the setting, however many clusters it keeps out of reach. A message may also run
 * out of hops because it strayed, while ways were being found, and its sender tries another way:
 * that is a fault only where it goes on, and then of whoever sends with too small a budget.
 */
function shortBudgets(exam: Examination): Suspicion[] {
  const tooFar = exam.nodes.flatMap((node) =>
    node.routes.destinations.filter(isOverBudget).map((destination) => ({ node, destination })),
  )
  const needed = Math.max(0, ...tooFar.map(({ destination, node }) => hopsTo(node, destination)))
  const outOfReach = new Set(tooFar.map(({ destination }) => destination.cluster_id))
  const refusals = exam
    .refusals('route')
    .filter(({ refusal }) => refusal.reason === 'hop_budget_exhausted')
  const lost = refusals.filter(({ refusal }) => outOfReach.has(refusal.subject))
  const strayed = refusals.filter(
    (refused) => !outOfReach.has(refused.refusal.subject) && keepsStraying(exam, refused),
  )
  const finding = (
    node: NodeFacts,
    cluster: string,
    evidence: string,
    isLost: boolean,
  ): Suspicion => ({
    severity: isLost ? 'critical' : 'warning',
    code: 'hop_budget_exhausted',
    node: node.node_id,
    subject: 'fabric_routing_max_hops',
    summary: `Messages run out of hops: fabric_routing_max_hops is ${node.settings.fabric_routing_max_hops} on ${node.node_id}, but a route takes ${needed}.`,
    subjects: [subjects.node(node.node_id)],
    evidence: [evidence],
    remedy: `Set fabric_routing_max_hops to at least ${needed} on every node, or add a bridge that shortens the route.`,
    command: commands.explainRoute(cluster),
    causes: node.routes.destinations
      .filter(isOverBudget)
      .map(({ cluster_id }) => `route:${cluster_id}`),
  })
  return [
    ...tooFar.map(({ destination, node }) =>
      finding(
        node,
        destination.cluster_id,
        `${node.node_id}: the route to ${destination.cluster_id} is ${destination.planned_path.join(' > ')}, ${hopsTo(node, destination)} hops; allowed are ${node.settings.fabric_routing_max_hops}`,
        false,
      ),
    ),
    ...lost.map((refused) =>
      finding(refused.by, refused.refusal.subject, refusalLine(refused), true),
    ),
    ...strayed.map((refused): Suspicion => {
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

/** For a cluster that is there, several times, and for longer than ways take to be found. */
function keepsStraying(exam: Examination, { by, refusal }: Refused): boolean {
  const times = (refusal.latest_at ?? []).filter((at) => exam.isRecent(by, at))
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

/** A message for the cluster would go somewhere. */
export function isForwarded({
  plan_reason: reason,
}: Pick<DestinationFacts, 'plan_reason'>): boolean {
  return FORWARDED.has(reason)
}

/**
 * The path shows clusters. Where it fits the budget and is refused all the same, the way to its
 * border takes a hop inside the node's own cluster.
 */
function hopsTo({ settings }: NodeFacts, { planned_path }: DestinationFacts): number {
  return Math.max(planned_path.length - 1, settings.fabric_routing_max_hops + 1)
}

function isOverBudget({ plan_reason, planned_path }: DestinationFacts): boolean {
  return plan_reason === 'hop_budget_exhausted' && planned_path.length > 1
}

const clusterUnreachable = rule({
  code: 'cluster_unreachable',
  find: (exam: Examination) => {
    const refusals = exam.refusals('route')
    return exam.nodes
      .filter((by) => by.uptime_seconds >= SETTLING_SECONDS && !isRelinked(by))
      .flatMap((by) =>
        by.routes.destinations
          .filter(
            (one) =>
              one.nodes !== 0 && !isForwarded(one) && one.plan_reason !== 'hop_budget_exhausted',
          )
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
    `Restore a bridge to ${cluster}, or to a cluster that leads there. Check which of its border nodes is not linked.`,
  command: ({ cluster }) => commands.explainRoute(cluster),
  effects: ({ by, cluster, destination, exam }) => [
    `route:${cluster}`,
    // What it announces is refused, and what it hears looks too old or too new.
    `clock:${by.node_id}`,
    ...effectsOfClocks(exam.refusals('announcement'), by, cluster),
    ...effectsOfNoWay(exam, by, destination),
  ],
})

/** After a cut, nodes are known again with the first link, and routes a moment later. */
function isRelinked({ peers, wall_clock: now }: NodeFacts): boolean {
  return peers.some(
    ({ link, linked }) =>
      linked &&
      (link?.last_disconnect_at ?? null) !== null &&
      now - (link?.connected_since ?? 0) < SETTLING_SECONDS,
  )
}

/**
 * Routes to the cluster were refused for the time in them: the clock of who announced them is
 * ahead.
 */
function effectsOfClocks(
  announcements: readonly Refused[],
  node: NodeFacts,
  cluster: string,
): string[] {
  return announcements
    .filter(
      ({ by, refusal }) =>
        by === node && refusal.subject === cluster && refusal.reason === 'future_timestamp',
    )
    .flatMap(({ refusal }) => {
      const sender = ROUTE_SENDER_TEXT.read(refusal.detail)?.sender
      return sender === undefined ? [] : `clock:${sender}`
    })
}

interface HeldKeys extends ClusterKeyFacts {
  readonly exam: Examination
  readonly by: NodeFacts
}

/** A node whose clock is off judges keys by it; what it says of them is left out. */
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
 * A cluster that used to sign and has no valid key left. Of one that nobody knows any more, keys
 * may end.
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
    `${held.by.node_id}: ${held.keys.map(({ expires_at, key_id }) => `key ${key_id} ended ${expires_at === null ? '' : new Date(expires_at * 1000).toISOString()}`).join(', ') || 'no key is left'}`,
    ...refusedFor(held).map(refusalLine),
  ],
  remedy: ({ by, cluster_id: cluster, pinned }) =>
    pinned
      ? `Put the current public key of ${cluster} into fabric_route_key_registry or fabric_route_key_file of ${by.node_id}, then SIGHUP.`
      : `Have cluster ${cluster} announce its key again: check fabric_route_signer on its nodes and the links to it.`,
  causes: ({ cluster_id }) => [`signature:${cluster_id}`, `route:${cluster_id}`],
})

function isKnownTo({ cluster_id, peers, routes }: NodeFacts, cluster: string): boolean {
  return (
    cluster === cluster_id ||
    routes.destinations.some((one) => one.cluster_id === cluster && one.nodes > 0) ||
    peers.some((peer) => peer.cluster_id === cluster && (peer.linked || peer.listed))
  )
}

/** Its routes that were refused for their signature. */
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
    `The last route key of cluster ${cluster} that node ${by.node_id} holds ends in ${duration(left)}.`,
  evidence: ({ by, left }) => [
    `${by.node_id}: ends ${new Date((by.wall_clock + left) * 1000).toISOString()}, and there is no successor`,
  ],
  remedy: ({ by, cluster_id: cluster }) =>
    `Give ${by.node_id} the next key of ${cluster} before that (fabric_route_key_registry or fabric_route_key_file, then SIGHUP).`,
})

/** What was refused for want of a key is over when there is one again. */
function isAnswered({ keys }: NodeFacts, { detail, subject: cluster }: Refusal): boolean {
  return (
    detail.startsWith('keys_lapsed') &&
    keys?.clusters.some(
      ({ cluster_id, standing }) => cluster_id === cluster && standing === 'active',
    ) === true
  )
}

const signatureRefused = rule({
  ...refusalColumns,
  code: 'route_signature_refused',
  find: (exam: Examination) =>
    exam
      .refusals('announcement')
      .filter(({ by, refusal }) => refusal.reason === 'signature' && !isAnswered(by, refusal)),
  severity: 'critical',
  summary: ({ by, refusal }) =>
    `Node ${by.node_id} rejects the routes of cluster ${refusal.subject}: it cannot verify their signature.`,
  subjects: ({ by, refusal }) => [subjects.node(by.node_id), subjects.cluster(refusal.subject)],
  remedy: ({ by, refusal: { subject: cluster } }) =>
    `Give ${by.node_id} the public key cluster ${cluster} signs with (fabric_route_key_registry), or have ${cluster} sign (fabric_route_signer).`,
  command: ({ refusal }) => commands.explainRoute(refusal.subject),
  causes: ({ refusal }) => [`route:${refusal.subject}`],
  effects: ({ refusal }) => [`signature:${refusal.subject}`],
})

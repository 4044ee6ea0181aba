/** Rules for operator policies that block something that is being requested. */

import type { Examination, NodeFacts } from '../../../core/telemetry/index.ts'
import {
  commands,
  duration,
  faults,
  pair,
  type Rule,
  reasonWords,
  refusalColumns,
  rule,
  subjects,
} from '../../../core/telemetry/index.ts'
import { NODE_QUESTIONS } from '../../../core/wire/index.ts'
import { isCredentialRefused } from './credentials.ts'
import { refusesLinks } from './lost-nodes.ts'
import { causesOfRefusal } from './reachability.ts'

const ROUTE_POLICY_REASONS: ReadonlySet<string> = new Set([
  'policy',
  'neighbor_policy',
  'policy_metrics',
])

const ADMISSION_REMEDIES: Readonly<Record<string, string>> = {
  function_blocked:
    'Take the function out of security_policy.blocked_functions_cross_federation of that node, or stop calling it from other clusters.',
  function_not_allowed:
    'Add the function to security_policy.allowed_functions_cross_federation of that node, or stop calling it from other clusters.',
  cluster_not_admitted:
    'Add the calling cluster to federation_config.allowed_foreign_cluster_ids of that node, or build a bridge to it.',
  rate_limited:
    'Raise security_policy.max_cross_federation_requests_per_minute of that node, or have the other cluster call less often.',
}

/**
 * Reports nodes of a rejected cluster that keep trying to connect. There is one finding per pair of
 * clusters, not per pair of nodes.
 */
const refusedClusters = rule({
  ...refusalColumns,
  code: 'policy_blocks_peer',
  find: (exam: Examination) =>
    exam.refusals('peer').filter(({ refusal }) => refusal.reason === 'federation'),
  subject: ({ by, refusal }) => `clusters ${pair(by.cluster_id, refusal.subject)}`,
  summary: ({ by, refusal }) =>
    `Node ${by.node_id} of cluster ${by.cluster_id} rejects nodes of cluster ${refusal.subject}: its federation mode is ${by.settings.federation_mode}.`,
  subjects: ({ by, refusal }) => [
    subjects.node(by.node_id),
    subjects.cluster(by.cluster_id),
    subjects.cluster(refusal.subject),
  ],
  remedy: ({ by, refusal }) =>
    `If the two clusters belong together, set federation_config on ${by.node_id}: explicit_bridging, with a bridge to ${refusal.subject} or with it in allowed_foreign_cluster_ids. Otherwise remove its address from the peers of ${refusal.subject}.`,
  command: ({ refusal }) => commands.explainRoute(refusal.subject),
  // The detail begins with the id of the node that was refused last.
  causes: ({ by, refusal }) => causesOfRefusal(by, refusal.detail.split(': ', 1)[0] ?? ''),
})

/** Reports a configured peer that cannot be linked because a policy on either side forbids it. */
const unwantedSeeds = rule({
  code: 'policy_blocks_peer',
  find: (exam: Examination) =>
    exam.nodes.flatMap((by) =>
      by.peers.flatMap(({ cluster_id, dial, linked, node_id: peer }) => {
        if (linked || dial?.source !== 'seed' || isCredentialRefused(dial)) return []
        if (dial.reason !== 'foreign_cluster' && dial.reason !== 'refused') return []
        return [
          {
            by,
            cluster: cluster_id ?? exam.clusterOf(peer) ?? refusedClusterOf(by, peer),
            dial,
            peer,
          },
        ]
      }),
    ),
  severity: 'warning',
  node: ({ by }) => by.node_id,
  subject: ({ by, cluster, peer }) =>
    cluster === undefined ? pair(by.node_id, peer) : `clusters ${pair(by.cluster_id, cluster)}`,
  summary: ({ by, peer }) =>
    `Node ${by.node_id} is configured to link to ${peer}, but a rule forbids it.`,
  subjects: ({ by, peer }) => [subjects.node(by.node_id), subjects.node(peer)],
  evidence: ({ by, dial }) => [
    `${by.node_id}: ${reasonWords(dial.reason)}: ${dial.last_error || 'no reason given'}`,
  ],
  remedy: ({ by, dial }) =>
    `Let the two clusters accept each other (federation_config on both sides), or remove ${dial.url} from the peers of ${by.node_id}.`,
  command: ({ peer }) => commands.explainPeer(peer),
  causes: ({ by, peer }) => causesOfRefusal(by, peer),
})

/** A node keeps nothing about a peer whose cluster it has refused, apart from that refusal. */
function refusedClusterOf({ refusals }: NodeFacts, peer: string): string | undefined {
  return refusals.find(
    ({ detail, kind, reason }) =>
      kind === 'peer' && reason === 'federation' && detail.startsWith(`${peer}: `),
  )?.subject
}

/** Reports a node that dials in, and closes the link once it has learnt who answers. */
const refusingPeers = rule({
  code: 'policy_blocks_peer',
  find: (exam: Examination) =>
    [...exam.sightings.values()].flat().flatMap(({ by, peer }) => {
      const at = peer.link?.last_disconnect_at ?? 0
      // A node that was asked reports its reason itself.
      if (!refusesLinks(peer) || !exam.isRecent(by, at) || exam.node(peer.node_id)) return []
      return [{ at, by, cluster: peer.cluster_id ?? by.cluster_id, node: peer.node_id }]
    }),
  severity: 'warning',
  subject: ({ by, cluster }) => `clusters ${pair(by.cluster_id, cluster)}`,
  summary: ({ by, cluster, node }) =>
    `Node ${node} of cluster ${cluster} dials ${by.node_id} of cluster ${by.cluster_id}, and then refuses the link itself.`,
  subjects: ({ by, node }) => [subjects.node(node), subjects.node(by.node_id)],
  evidence: ({ at, by, node }) => [
    `${by.node_id}: ${node} closed its latest link ${duration(by.wall_clock - at)} ago, because its settings forbid that link`,
  ],
  remedy: ({ by, cluster, node }) =>
    cluster === by.cluster_id
      ? `Read the reason in the log of ${node}.`
      : `If ${node} belongs to cluster ${by.cluster_id}, correct its cluster_id. Otherwise allow ${by.cluster_id} in its federation_config.`,
  command: ({ node }) => commands.explainPeer(node),
  causes: ({ by, node }) => causesOfRefusal(by, node),
})

const refusedRequests = rule({
  ...refusalColumns,
  code: 'policy_blocks_function',
  find: (exam: Examination) =>
    exam.refusals('admission').flatMap((refused) => {
      const remedy = ADMISSION_REMEDIES[refused.refusal.reason]
      // Nodes ask each other these questions by themselves, so no application misses the answer.
      const isOwn = NODE_QUESTIONS.has(refused.refusal.subject)
      return remedy === undefined || isOwn ? [] : [{ ...refused, remedy }]
    }),
  summary: ({ by, refusal }) =>
    `Node ${by.node_id} rejects calls of other clusters for '${refusal.subject}': ${reasonWords(refusal.reason)}.`,
  subjects: ({ by, refusal }) => [subjects.node(by.node_id), subjects.function(refusal.subject)],
  remedy: ({ remedy }) => remedy,
  command: ({ refusal }) => commands.explainFunction(refusal.subject),
})

/**
 * A route policy is meant to reject routes. It is a fault only if it leaves no route to a cluster
 * whose nodes this node knows.
 */
const refusedRoutes = rule({
  ...refusalColumns,
  code: 'policy_blocks_route',
  find: (exam: Examination) =>
    exam.refusals('announcement').filter(({ by, refusal: { reason, subject } }) => {
      const destination = by.routes.destinations.find(({ cluster_id }) => cluster_id === subject)
      return (
        ROUTE_POLICY_REASONS.has(reason) &&
        destination !== undefined &&
        destination.routes <= 0 &&
        destination.plan_reason !== 'ok'
      )
    }),
  summary: ({ by, refusal }) =>
    `Node ${by.node_id} knows no route to cluster ${refusal.subject}, because its route policy rejects all offered ones.`,
  subjects: ({ by, refusal }) => [subjects.node(by.node_id), subjects.cluster(refusal.subject)],
  remedy: ({ by, refusal }) =>
    `Allow the route: ${refusal.reason === 'neighbor_policy' ? 'fabric_route_neighbor_policies' : 'fabric_route_policy'} of ${by.node_id} (allowed_destinations, allowed_advertisers, tags, max_hops), then SIGHUP.`,
  command: ({ refusal }) => commands.explainRoute(refusal.subject),
  causes: ({ refusal }) => [faults.routeMissing(refusal.subject)],
})

const refusedPublications = rule({
  ...refusalColumns,
  code: 'publication_refused',
  find: (exam: Examination) => exam.refusals('publication'),
  summary: ({ by, refusal }) =>
    `Node ${by.node_id} rejects publications on '${refusal.subject}': ${reasonWords(refusal.reason)}.`,
  subjects: ({ by, refusal }) => [subjects.node(by.node_id), subjects.topic(refusal.subject)],
  remedy:
    'Publish on another topic, or change the rule that rejects it (token_rights, pubsub_reserved_topics_protected, or a publish hook).',
  command: ({ refusal }) => commands.explainTopic(refusal.subject),
})

export const policyRules: readonly Rule[] = [
  refusedClusters,
  unwantedSeeds,
  refusingPeers,
  refusedRequests,
  refusedRoutes,
  refusedPublications,
]

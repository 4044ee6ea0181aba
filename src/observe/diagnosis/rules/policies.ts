/** Rules for operator policies that block something that is being requested. */

import type { Examination, NodeFacts } from '../../../core/telemetry/index.ts'
import {
  commands,
  decisionWords,
  duration,
  faults,
  pair,
  type Rule,
  reasonWords,
  refusalColumns,
  rule,
  subjects,
} from '../../../core/telemetry/index.ts'
import { isCredentialRefused } from './credentials.ts'
import { decidedOf, refusedLinks, refusedWork } from './decisions.ts'
import { refusesLinks } from './lost-nodes.ts'
import { causesOfRefusal } from './reachability.ts'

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
    `Let the two clusters accept each other (federation_config on both sides), or remove ${dial.url} from the peers of ${by.node_id}. If both nodes belong to one cluster, give them the same cluster_id instead. mpreg doctor --url ${dial.url} names the setting with which that node refuses the link.`,
  command: ({ peer }) => commands.explainPeer(peer),
  causes: ({ by, peer }) => causesOfRefusal(by, peer),
})

/** A node keeps nothing about a peer whose cluster it has refused, apart from that refusal. */
function refusedClusterOf({ refusals }: NodeFacts, peer: string): string | undefined {
  return refusals.find(
    ({ kind, particulars, reason }) =>
      kind === 'peer' && reason === 'federation' && particulars?.node === peer,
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
      : `If ${node} belongs to cluster ${by.cluster_id}, correct its cluster_id. Otherwise mpreg doctor --url ${node} says which part of its federation_config refuses the link.`,
  command: ({ node }) => commands.explainPeer(node),
  causes: ({ by, node }) => causesOfRefusal(by, node),
})

/**
 * A route policy is meant to reject routes. It is a fault only if it leaves no route to a cluster
 * whose nodes this node knows.
 */
const refusedRoutes = rule({
  ...refusalColumns,
  code: 'policy_blocks_route',
  find: (exam: Examination) =>
    exam.refusals('announcement').flatMap((refused) => {
      const { by, refusal } = refused
      const known = by.routes.destinations.find(({ cluster_id }) => cluster_id === refusal.subject)
      const decided = decidedOf(refused)
      const isMissing = known !== undefined && known.routes <= 0 && known.plan_reason !== 'ok'
      return isMissing && decided?.code === 'policy_blocks_route' ? decided : []
    }),
  summary: ({ by, refusal }) =>
    `Node ${by.node_id} knows no route to cluster ${refusal.subject}, because its route policy rejects all offered ones.`,
  subjects: ({ by, refusal }) => [subjects.node(by.node_id), subjects.cluster(refusal.subject)],
  remedy: ({ remedy }) => remedy,
  command: ({ refusal }) => commands.explainRoute(refusal.subject),
  causes: ({ refusal }) => [faults.routeMissing(refusal.subject)],
})

/** Other nodes see only a goodbye, so the node itself says that it is detached. */
const detachedNode = rule({
  code: 'node_detached',
  find: ({ nodes }: Examination) =>
    nodes.filter(({ settings }) => settings.is_detached).map(({ node_id: node }) => ({ node })),
  severity: 'info',
  summary: ({ node }) => `Node ${node} is detached, so it has no links to other nodes.`,
  remedy: ({ node }) => decisionWords({ reason: 'detached', node })?.remedy,
  command: ({ node }) => commands.explainPeer(node),
  causes: ({ node }) => [
    faults.refusedBy(node, 'detached'),
    faults.nodeAlone(node),
    faults.nodeUnavailable(node),
  ],
})

export const policyRules: readonly Rule[] = [
  refusedLinks,
  unwantedSeeds,
  refusingPeers,
  refusedWork,
  refusedRoutes,
  detachedNode,
]

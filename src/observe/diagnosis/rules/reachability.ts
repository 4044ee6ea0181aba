/**
 * Decides which faults can explain an unreachable cluster: those at a node or link on the path to
 * it.
 *
 * Every path starts in the node's own cluster, so links inside that cluster would lie on every
 * path. They do not lead out of the cluster and therefore explain nothing. A lost node of the same
 * cluster is different: it may have been the bridge, which is the likely explanation if the former
 * route is unknown.
 */

import type { DestinationFacts, Examination, NodeFacts } from '../../../core/telemetry/index.ts'
import { type Fault, faults } from '../../../core/telemetry/index.ts'

/** Returns the faults for whatever a broken or missing link makes unreachable. */
export function causesOfLinks(exam: Examination, ends: readonly string[]): Fault[] {
  return [
    ...clustersOf(exam, ends).map(faults.clusterImpassable),
    ...ends.map(faults.waitingForPeers),
  ]
}

/**
 * Returns the fault between the two clusters that a link connects, or none for a link within one
 * cluster.
 */
export function effectsOfWay(exam: Examination, a: string, b: string): Fault[] {
  const [one, other] = clustersOf(exam, [a, b])
  return one === undefined || other === undefined ? [] : [faults.pathBroken(one, other)]
}

/**
 * Returns the faults for whatever a lost or unresponsive node makes unreachable: everything
 * behind its own cluster and behind the clusters it was linked to.
 */
export function causesOfLoss(exam: Examination, nodeId: string): Fault[] {
  const linked = (exam.sightings.get(nodeId) ?? [])
    .filter(({ peer }) => peer.link !== null)
    .map(({ by }) => by.node_id)
  return [
    ...clustersOf(exam, [nodeId, ...linked]).map(faults.clusterImpassable),
    ...clustersOf(exam, [nodeId]).map(faults.nodeLostIn),
    ...linked.map(faults.waitingForPeers),
  ]
}

/**
 * Returns the faults of a former peer that seems to be gone because its link is refused. A peer
 * that other nodes still reach is not missed.
 */
export function causesOfRefusal(by: NodeFacts, nodeId: string): Fault[] {
  const peer = by.peers.find(({ node_id }) => node_id === nodeId)
  if (peer?.refusal === undefined || peer.liveness === 'alive') return causesOfSolitude(by)
  const calls = (peer.lost?.functions ?? []).filter(({ refused }) => refused > 0)
  return [
    ...causesOfSolitude(by),
    faults.nodeKeptOut(nodeId),
    faults.nodeUnavailable(nodeId),
    ...calls.map(({ name }) => faults.failing({ kind: 'call', name })),
  ]
}

/** A node that gets no link at all cannot know the functions and queues of any other. */
export function causesOfSolitude({ node_id: id, peers }: NodeFacts): Fault[] {
  return peers.some(({ linked }) => linked) ? [] : [faults.nodeAlone(id)]
}

export function effectsOfSolitude(by: NodeFacts): Fault[] {
  return causesOfSolitude(by).flatMap((alone) => [alone, faults.linksRefused(by.node_id)])
}

/**
 * Returns the faults that could explain why a node reaches no node of a cluster.
 */
export function effectsOfNoWay(
  exam: Examination,
  by: NodeFacts,
  destination: Pick<DestinationFacts, 'cluster_id' | 'planned_path'>,
): Fault[] {
  const { cluster_id: own } = by
  const { cluster_id: cluster, planned_path: planned } = destination
  const way = planned.length > 1 ? planned : wayBetween(exam, own, cluster)
  const beyond = new Set([cluster, ...way].filter((passed) => passed !== own))
  return [
    ...[...beyond].map(faults.clusterImpassable),
    ...(way.length === 0 ? [faults.nodeLostIn(own)] : []),
    ...effectsOfSolitude(by),
  ]
}

function clustersOf(exam: Examination, nodeIds: readonly string[]): string[] {
  return [
    ...new Set(
      nodeIds.map((nodeId) => exam.clusterOf(nodeId)).filter((cluster) => cluster !== undefined),
    ),
  ]
}

/**
 * Returns all clusters on the shortest paths over current, past or configured links. The list is
 * empty if no path is known.
 */
function wayBetween({ neighbours }: Examination, from: string, to: string): string[] {
  const there = distances(neighbours, from)
  const length = there.get(to)
  if (length === undefined) return []
  const back = distances(neighbours, to)
  return [...there]
    .filter(([cluster, hops]) => hops + (back.get(cluster) ?? length) === length)
    .map(([cluster]) => cluster)
}

function distances(
  neighbours: Examination['neighbours'],
  from: string,
): ReadonlyMap<string, number> {
  const hops = new Map([[from, 0]])
  // This is a breadth-first search: a Map iterates in insertion order and also visits entries that
  // are added during iteration.
  for (const [cluster, count] of hops) {
    for (const next of neighbours.get(cluster) ?? []) if (!hops.has(next)) hops.set(next, count + 1)
  }
  return hops
}

/**
 * Decides whether a node is needed: as the last node of its cluster, for a majority, or as the only
 * route to another cluster.
 */

import type { Majority } from '../../../cluster/contract/index.ts'
import { isSameNodeUrl } from '../../../core/base/index.ts'
import type { ClusterEdge, NodeDetail, NodeRow } from '../../../core/wire/index.ts'

export interface NeededNodeFacts {
  readonly nodeId: string
  readonly clusterId: string
  /** All nodes that this node knows, including itself. */
  readonly nodes: readonly NodeRow[]
  /** The groups in which this node has a vote. */
  readonly majorities: readonly Majority[]
  /** The links between clusters, as this node knows them. */
  readonly edges: readonly ClusterEdge[]
  /**
   * The links of the other working nodes in this cluster, or undefined if one of them did not
   * respond.
   */
  readonly siblingLinks: NodeDetail['links'] | undefined
}

const WORKING: ReadonlySet<NodeRow['status']> = new Set(['healthy', 'degraded'])

/** What a node has just answered about itself. */
export interface AskedNode {
  readonly nodeId: string
  readonly answer: Pick<NodeDetail, 'drain' | 'links' | 'status'>
}

/**
 * Updates the rows with the status that each node has just reported. Gossip lags, and if two nodes
 * are drained in succession, the second must know about the first.
 */
export function reportedRows(
  nodes: readonly NodeRow[],
  reports: readonly AskedNode[],
): readonly NodeRow[] {
  const answers = new Map(reports.map(({ answer, nodeId }) => [nodeId, answer]))
  return nodes.map((row) => {
    const answer = answers.get(row.node_id)
    if (answer === undefined) return row
    return { ...row, status: answer.drain ? 'drained' : answer.status }
  })
}

/**
 * Returns the first reason not to take this node out of service, with a remedy, or undefined if
 * there is none.
 */
export function neededBecause(facts: NeededNodeFacts): string | undefined {
  const { clusterId, nodeId, nodes } = facts
  const isWorking = (row: NodeRow): boolean =>
    row.node_id !== nodeId && row.cluster_id === clusterId && WORKING.has(row.status)
  if (!nodes.some(isWorking))
    return `it is the last healthy node of cluster ${clusterId}, so no node would take over its work: start another one first`
  const broken = facts.majorities.find((majority) => isBroken(majority, facts))
  if (broken !== undefined)
    return `without it ${broken.what} has no majority of its ${broken.members.length} members: start those that are down, or undrain those that are drained`
  const cut = clustersCutOff(facts)[0]
  return cut === undefined
    ? undefined
    : `it has the only link to cluster ${cut}: link another node of cluster ${clusterId} with that one first`
}

/** Returns whether the group has a majority now and would lose it without this node. */
function isBroken({ members, missing }: Majority, { nodeId, nodes }: NeededNodeFacts): boolean {
  const drained = nodes.filter(({ status }) => status === 'drained').map(({ node_id }) => node_id)
  const away = [...missing, ...drained]
  const present = members.filter((member) => !away.some((id) => isSameNodeUrl(id, member)))
  const others = present.filter((member) => !isSameNodeUrl(member, nodeId))
  return 2 * present.length > members.length && 2 * others.length <= members.length
}

/** Returns the clusters that only this node connects to its own cluster. */
function clustersCutOff({ clusterId, edges, nodes, siblingLinks }: NeededNodeFacts): string[] {
  // A node that did not respond may have such links too.
  if (siblingLinks === undefined) return []
  const open = edges.filter(({ status }) => status === 'up')
  const linked = open.flatMap((edge) => (edge.known_by === 'link' ? otherEnd(edge, clusterId) : []))
  const reached = new Set(
    siblingLinks
      .filter(({ cluster_id, status }) => cluster_id !== clusterId && status === 'up')
      .map(({ cluster_id }) => cluster_id),
  )
  // Iterating over a Set also visits the entries that are added during the loop.
  for (const cluster of reached)
    for (const edge of open)
      for (const next of otherEnd(edge, cluster)) if (next !== clusterId) reached.add(next)
  const isAlive = (cluster: string): boolean =>
    nodes.some(({ cluster_id, status }) => cluster_id === cluster && status !== 'unavailable')
  return linked.filter((cluster) => !reached.has(cluster) && isAlive(cluster))
}

function otherEnd({ source_cluster: a, target_cluster: b }: ClusterEdge, one: string): string[] {
  if (a === one) return [b]
  return b === one ? [a] : []
}

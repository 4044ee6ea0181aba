/** Aggregates nodes into clusters, and lists the known links between clusters. */
import { threeDigits } from '../../../core/base/index.ts'
import type { ClusterEdge, ClusterRow, ManagedStatus, NodeRow } from '../../../core/wire/index.ts'
import type { Fabric } from '../../host/index.ts'
import { together } from '../nodes/vitals.ts'

/**
 * @param nodes The nodes, sorted by id.
 * @param self The id of this node.
 * @returns The clusters, sorted by id.
 */
export function clusterRows(nodes: readonly NodeRow[], self: string): ClusterRow[] {
  return [...Map.groupBy(nodes, ({ cluster_id }) => cluster_id)]
    .map(([cluster_id, members]): ClusterRow => {
      const counts: Partial<Record<ManagedStatus, number>> = {}
      for (const { status } of members) counts[status] = (counts[status] ?? 0) + 1
      return {
        cluster_id,
        region: members.find(({ region }) => region !== null)?.region ?? null,
        ...statusOf(counts, members.length),
        nodes: members.length,
        nodes_by_status: counts as Record<string, number>,
        ...together(members, self),
      }
    })
    .sort((a, b) => (a.cluster_id < b.cluster_id ? -1 : 1))
}

/** Derives a cluster's status from its worst node, so that a slow node does not mask a lost one. */
function statusOf(
  counts: Partial<Record<ManagedStatus, number>>,
  nodes: number,
): { status: ManagedStatus; reason: string } {
  const present = Object.keys(counts) as ManagedStatus[]
  const [only] = present
  if (present.length === 1 && only !== undefined) {
    if (only === 'healthy') return { status: only, reason: '' }
    return { status: only, reason: `all nodes are ${only === 'unavailable' ? 'gone' : only}` }
  }
  const troubled = (['unavailable', 'critical', 'degraded'] as const).filter(
    (status) => counts[status] !== undefined,
  )
  if (troubled.length === 0) return { status: 'healthy', reason: '' }
  const words = troubled.map(
    (status) => `${counts[status]} ${status === 'unavailable' ? 'gone' : status}`,
  )
  return {
    status: (counts.critical ?? counts.unavailable) === undefined ? 'degraded' : 'critical',
    reason: `${words.join(', ')} of ${nodes} nodes`,
  }
}

export interface EdgeDeps {
  readonly clusterId: string
  readonly fabric: Pick<Fabric, 'peers' | 'routingOnDemand'>
}

/**
 * Returns this node's links to other clusters, including lost ones, followed by the links on routes
 * that other clusters have announced.
 */
export function clusterEdges({
  clusterId: own,
  fabric: { peers, routingOnDemand },
}: EdgeDeps): ClusterEdge[] {
  const edges = new Map<string, ClusterEdge>()

  function add(
    a: string,
    b: string,
    edge: Omit<ClusterEdge, 'source_cluster' | 'target_cluster'>,
  ): void {
    if (a === b) return
    const [source_cluster, target_cluster] = a < b ? [a, b] : [b, a]
    const key = `${source_cluster}\n${target_cluster}`
    const known = edges.get(key)
    if (known === undefined || (known.status === 'down' && edge.status === 'up'))
      edges.set(key, { source_cluster, target_cluster, ...edge })
  }

  for (const { cluster_id, round_trip_ms } of peers.links()) {
    add(own, cluster_id, {
      status: 'up',
      latency_ms: round_trip_ms && threeDigits(round_trip_ms / 2),
      since: null,
      known_by: 'link',
    })
  }
  for (const { last_lost_at, node_url } of peers.events.reconnects()) {
    const cluster = peers.statusOf(node_url)?.cluster_id
    if (cluster === undefined || last_lost_at === null || peers.sender.isConnected(node_url))
      continue
    add(own, cluster, { status: 'down', latency_ms: null, since: last_lost_at, known_by: 'link' })
  }
  const table = routingOnDemand.ifCreated?.routes.table
  for (const destination of table?.destinations() ?? []) {
    const path = table?.select(destination)?.path ?? []
    for (const [at, cluster] of path.entries()) {
      if (at > 0)
        add(path[at - 1] as string, cluster, {
          status: 'up',
          latency_ms: null,
          since: null,
          known_by: 'route',
        })
    }
  }
  return [...edges.values()]
}

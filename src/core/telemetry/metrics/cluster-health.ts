/**
 * Computes the health of every known cluster, as this node sees it.
 *
 * A remote cluster is assessed by the links to its nodes or, if there are none, by the failure
 * detection state of its nodes. The local cluster consists of this node and its peers. It is
 * available as long as this node runs: losing the last peer only makes it smaller.
 */
import type { ClusterHealth, ConnectionMetrics, HealthStatus } from '../../wire/index.ts'
import { CLUSTER_CRITICAL, CLUSTER_DEGRADED } from './constants.ts'
import type { FederationLink } from './federation-links.ts'

/** A known node, whether or not it is linked. */
export interface KnownNode {
  readonly node_id: string
  readonly cluster_id: string
  /** 1 if failure detection considers the node alive, otherwise 0. */
  readonly alive: number
  /** When the node was last seen, in Unix seconds. */
  readonly last_seen: number
}

/**
 * @param nowS The current time in Unix seconds, used as this node's own heartbeat.
 * @param known All listed nodes. They determine which clusters exist.
 */
export function clusterHealthMap(
  links: readonly FederationLink[],
  localClusterId: string,
  nowS: number,
  known: readonly KnownNode[] = [],
): Readonly<Record<string, ClusterHealth>> {
  const byCluster = Map.groupBy(links, (link) => link.remote_cluster_id)
  const own = byCluster.get(localClusterId) ?? []
  const map: Record<string, ClusterHealth> = {
    [localClusterId]: clusterHealth(localClusterId, own, nowS),
  }
  for (const [clusterId, list] of byCluster)
    if (clusterId !== localClusterId) map[clusterId] = clusterHealth(clusterId, list)
  for (const [clusterId, nodes] of Map.groupBy(known, ({ cluster_id }) => cluster_id))
    map[clusterId] ??= unlinkedHealth(clusterId, nodes)
  return map
}

/**
 * @param selfHeardAt Given only for the local cluster, where this node counts as one more healthy
 *   member.
 */
function clusterHealth(
  clusterId: string,
  links: readonly FederationLink[],
  selfHeardAt?: number,
): ClusterHealth {
  const rates = links.map((link) => link.success_rate)
  if (selfHeardAt !== undefined) rates.push(1)
  const score = rates.reduce((sum, rate) => sum + rate, 0) / rates.length
  return {
    cluster_id: clusterId,
    status: statusOfRate(score),
    health_score: score,
    node_count: rates.length,
    active_connections: links.filter((link) => link.is_healthy).length,
    last_heartbeat: Math.max(selfHeardAt ?? 0, ...links.map((link) => link.last_health_check_at)),
  }
}

function unlinkedHealth(clusterId: string, nodes: readonly KnownNode[]): ClusterHealth {
  const score = nodes.reduce((sum, { alive }) => sum + alive, 0) / nodes.length
  return {
    cluster_id: clusterId,
    status: score === 0 ? 'unavailable' : statusOfRate(score),
    health_score: score,
    node_count: nodes.length,
    active_connections: 0,
    last_heartbeat: Math.max(...nodes.map(({ last_seen }) => last_seen)),
  }
}

export function statusOfRate(rate: number): HealthStatus {
  if (rate >= CLUSTER_DEGRADED) return 'healthy'
  return rate >= CLUSTER_CRITICAL ? 'degraded' : 'critical'
}

/** Returns the mean success rate of the links in percent, or 100 if there are none. */
export function successRatePercent(links: readonly FederationLink[]): number {
  return links.length === 0
    ? 100
    : (100 * links.reduce((sum, link) => sum + link.success_rate, 0)) / links.length
}

export function connectionMetrics(links: readonly FederationLink[]): ConnectionMetrics {
  const roundTrips = links.map((link) => link.round_trip_ms).filter((ms) => ms !== null)
  const byCluster: Record<string, number> = {}
  for (const link of links)
    byCluster[link.remote_cluster_id] = (byCluster[link.remote_cluster_id] ?? 0) + 1
  return {
    total_connections: links.length,
    active_connections: links.filter((link) => link.is_healthy).length,
    connection_success_rate: successRatePercent(links),
    average_connection_latency_ms:
      roundTrips.length === 0
        ? null
        : roundTrips.reduce((sum, ms) => sum + ms, 0) / roundTrips.length,
    connections_by_cluster: byCluster,
  }
}

/**
 * Computes the latency and the failures of the calls to each linked cluster in the last five
 * minutes, and ranks the clusters by them.
 */
import type { WorkCell } from '../../wire/index.ts'
import { mergeCells } from '../work/cells.ts'
import { histogramOf } from '../work/durations.ts'
import type { TableRow } from '../work/kinds.ts'
import type { RecentRows } from '../work/recent-rows.ts'
import {
  CLUSTER_DEGRADED,
  LATENCY_WARNING_MS,
  RANKED_CALLS_MIN,
  RANKED_CLUSTERS_MAX,
} from './constants.ts'
import { percent } from './system-reading.ts'

/** Statistics of calls to other clusters. Rates and latencies are null if no call was made. */
export interface CrossCluster {
  readonly calls: number
  readonly success_rate_percent: number | null
  readonly average_latency_ms: number | null
  readonly p50_latency_ms: number | null
  readonly p95_latency_ms: number | null
  readonly p99_latency_ms: number | null
}

export interface RankedCluster {
  readonly cluster_id: string
  readonly p95_latency_ms: number
  readonly success_rate_percent: number
}

export interface ClusterRanking {
  /**
   * The clusters that are failing or slow (95th percentile beyond the latency warning), worst
   * first.
   */
  readonly slow: readonly RankedCluster[]
  /** The clusters that are neither slow nor failing, fastest first. */
  readonly fast: readonly RankedCluster[]
}

export type ClusterTraffic = ReturnType<typeof createClusterTraffic>

/**
 * @param calls The rows of the calls over links, whose operation is their cluster.
 * @param linked Returns the clusters that this node has a link to.
 */
export function createClusterTraffic(
  calls: RecentRows,
  linked: () => ReadonlySet<string>,
  localClusterId: string,
) {
  return {
    of(clusterId: string): CrossCluster | undefined {
      if (!linked().has(clusterId)) return undefined
      return summary(calls.total((row) => clusterOf(row) === clusterId))
    },
    /** Returns the combined statistics of all clusters except the local one. */
    crossCluster(): CrossCluster {
      const clusters = linked()
      return summary(
        calls.total((row) => clusterOf(row) !== localClusterId && clusters.has(clusterOf(row))),
      )
    },
    /** Ranks the clusters that have had enough calls for a meaningful result. */
    ranking(): ClusterRanking {
      const measured: RankedCluster[] = []
      const rows = Map.groupBy(
        calls.intervals().flatMap(({ rows }) => rows),
        clusterOf,
      )
      for (const cluster_id of linked()) {
        const cells = (rows.get(cluster_id) ?? []).map(({ cell }) => cell)
        const { calls: count, p95_latency_ms, success_rate_percent } = summary(mergeCells(cells))
        if (count < RANKED_CALLS_MIN || p95_latency_ms === null || success_rate_percent === null)
          continue
        measured.push({ cluster_id, p95_latency_ms, success_rate_percent })
      }
      const isSlow = (cluster: RankedCluster): boolean =>
        cluster.success_rate_percent < 100 * CLUSTER_DEGRADED ||
        cluster.p95_latency_ms >= LATENCY_WARNING_MS
      const slow = measured.filter(isSlow)
      const fast = measured.filter((cluster) => !isSlow(cluster))
      slow.sort(
        (a, b) =>
          a.success_rate_percent - b.success_rate_percent || b.p95_latency_ms - a.p95_latency_ms,
      )
      fast.sort((a, b) => a.p95_latency_ms - b.p95_latency_ms)
      return { slow: slow.slice(0, RANKED_CLUSTERS_MAX), fast: fast.slice(0, RANKED_CLUSTERS_MAX) }
    },
  }
}

function clusterOf({ labels }: TableRow): string {
  return labels.operation ?? ''
}

/** Long polls have no duration, and are not counted. */
function summary({ failures = 0, total }: WorkCell): CrossCluster {
  const times = histogramOf(total)
  const calls = times.count
  return {
    calls,
    success_rate_percent: calls === 0 ? null : 100 - percent(Math.min(failures, calls), calls, 0),
    average_latency_ms: times.mean ?? null,
    p50_latency_ms: times.quantile(0.5) ?? null,
    p95_latency_ms: times.quantile(0.95) ?? null,
    p99_latency_ms: times.quantile(0.99) ?? null,
  }
}

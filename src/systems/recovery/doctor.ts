/**
 * The doctor's rule for slow clusters. Those that refuse or can not be reached have rules of every
 * node.
 */
import {
  doctorOf,
  type Examination,
  type FactsOf,
  factsOf,
  rule,
  shellCommand,
  subjects,
  wayBetweenClusters,
} from '../../telemetry/index.ts'

const { listOf, number, optional, orNull, record, text, time } = factsOf

const slowCluster = record({
  cluster_id: text,
  round_trip_ms: orNull(number),
  limit_ms: number,
  since: time,
})
export type SlowCluster = FactsOf<typeof slowCluster>

const recoveryFacts = record({
  /** Absent: the node has no links to other clusters, or is of an older version. */
  slow_clusters: optional(listOf(slowCluster)),
})
export type RecoveryFacts = FactsOf<typeof recoveryFacts>

/**
 * An answer that this node read late, because its event loop or its machine was busy, shows nothing
 * about the other cluster.
 */
function isOwnDelay(
  { limit_ms: limit, round_trip_ms: ms }: SlowCluster,
  delayMs: number | null,
): boolean {
  if (delayMs === null) return false
  return ms === null ? delayMs > limit : ms - delayMs <= limit
}

export const recoveryDoctor = doctorOf(recoveryFacts, [
  rule({
    code: 'cluster_slow',
    find: ({ nodes }: Examination<RecoveryFacts>) =>
      nodes.flatMap(({ cluster_id: own, node_id: node, process, slow_clusters: slow = [] }) =>
        slow
          .filter((cluster) => !isOwnDelay(cluster, process.loop_delay_p99_ms))
          .map(({ cluster_id: cluster, ...rest }) => ({ ...rest, cluster, own, node })),
      ),
    severity: 'warning',
    subject: ({ cluster }) => cluster,
    place: ({ own }) => own,
    since: ({ since }) => since,
    summary: ({ cluster, own }) =>
      `Cluster ${cluster} answers slowly to cluster ${own}: calls go there only if no faster cluster has the function.`,
    subjects: ({ cluster, own }) => [subjects.cluster(cluster), subjects.cluster(own)],
    evidence: ({ limit_ms: limit, node, round_trip_ms: ms }) => [
      `${node}: a round trip takes ${ms === null ? 'longer than a probe waits' : `${Math.round(ms)} ms`}, and the limit is ${limit} ms`,
    ],
    remedy: ({ cluster }) =>
      `Check the network between the two, and the load of cluster ${cluster}. If it is only far away, raise recovery_slow_round_trip_ms.`,
    command: ({ cluster }) => shellCommand('mpreg explain recovery', cluster),
    // Dials time out, and links end.
    causes: ({ cluster, own }) => [wayBetweenClusters(cluster, own)],
    nodes: [],
  }),
])

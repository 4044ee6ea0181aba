/**
 * The doctor rule for slow clusters. Clusters that refuse links or are unreachable are covered by
 * the general rules that every node has.
 */
import {
  doctorOf,
  type Examination,
  type FactsOf,
  factsOf,
  faults,
  rule,
  shellCommand,
  subjects,
} from '../../core/telemetry/index.ts'

const { listOf, number, optional, orNull, record, text, time } = factsOf

const slowCluster = record({
  cluster_id: text,
  round_trip_ms: orNull(number),
  limit_ms: number,
  since: time,
})
export type SlowCluster = FactsOf<typeof slowCluster>

const recoveryFacts = record({
  /** This is absent if the node has no links to other clusters. */
  slow_clusters: optional(listOf(slowCluster)),
})
export type RecoveryFacts = FactsOf<typeof recoveryFacts>

/** A cluster counts as slow only once the average of its probes has risen. */
const JUDGED_WITHIN_SECONDS = 60

/**
 * Whether this node's own delay explains the slow round trip. A reply that was read late, because
 * the local event loop or host was busy, says nothing about the other cluster.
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
    // A slow path between the clusters also makes dials time out and links drop.
    causes: ({ cluster, own }) => [faults.pathBroken(cluster, own)],
    explainsCases: ({ since }) => ({ since: since - JUDGED_WITHIN_SECONDS }),
    nodes: [],
  }),
])

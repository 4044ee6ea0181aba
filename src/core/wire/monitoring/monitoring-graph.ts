/**
 * What a node reports over HTTP about the graph of clusters: measurements, invalidated paths and
 * suggested improvements.
 */
import { Type } from 'typebox'
import {
  amount,
  count,
  flag,
  list,
  mapOf,
  nullable,
  oneOf,
  type ReadOnly,
  record,
  text,
  time,
} from './monitoring-fields.ts'

export const METRIC_KINDS = [
  'latency',
  'utilization',
  'packet_loss',
  'jitter',
  'bandwidth',
  'health',
] as const
export type MetricKind = (typeof METRIC_KINDS)[number]

/** The reasons for which a measurement can be rejected. */
export const SAMPLE_REFUSALS = [
  'too_old',
  'too_uncertain',
  'out_of_range',
  'unknown_element',
] as const
export type SampleRefusal = (typeof SAMPLE_REFUSALS)[number]

const INVALIDATION_STRATEGIES = ['aggressive', 'conservative', 'adaptive'] as const

export const INVALIDATION_REASONS = [
  'edge_added',
  'edge_removed',
  'edge_latency_change',
  'edge_utilization_change',
  'edge_reliability_change',
  'edge_usability_change',
  'node_health_change',
  'node_healthiness_change',
  'node_load_change',
] as const
export type InvalidationReason = (typeof INVALIDATION_REASONS)[number]

export const SUGGESTION_TYPES = [
  'add_redundant_connection',
  'add_parallel_connection',
  'load_balancing',
  'add_redundancy',
] as const
export type SuggestionType = (typeof SUGGESTION_TYPES)[number]

export const graphSuggestion = record({
  optimization_type: oneOf(SUGGESTION_TYPES),
  /** The priority, from 1 (most urgent) to 3. */
  priority: count,
  description: text,
  affected_nodes: list(text),
  /**
   * The estimated benefit and cost, each from 0 to 1. They depend on the type of suggestion and are
   * not measured.
   */
  estimated_improvement: amount,
  implementation_cost: amount,
})
export type GraphSuggestion = ReadOnly<typeof graphSuggestion>

const countsOf = <const K extends readonly string[]>(keys: K) =>
  record(
    Object.fromEntries(keys.map((key) => [key, count])) as { [Key in K[number]]: typeof count },
  )

const collectorStatus = record({
  collection_status: record({
    is_collecting: flag,
    /** The time of the last collection round, or null before the first. */
    last_collection: nullable(time),
    /** The time between collection rounds, in seconds. */
    collection_interval: amount,
    /** The number of measurement sources that are polled. */
    active_collectors: count,
  }),
  metrics_statistics: record({
    /** The number of collected measurements that were newer than the stored ones. */
    total_collected: count,
    update_successes: count,
    /** The number of times that polling a source failed. */
    collection_errors: count,
    success_rate: amount,
    error_rate: amount,
    stored_metrics: count,
    refused_by_reason: countsOf(SAMPLE_REFUSALS),
  }),
  /** The number of stored measurements that are still recent enough to be accepted, by kind. */
  recent_metrics_by_type: countsOf(METRIC_KINDS),
})
export type CollectorStatus = ReadOnly<typeof collectorStatus>

const cacheManagerStatus = record({
  invalidation_strategy: oneOf(INVALIDATION_STRATEGIES),
  /** The number of changes that were significant enough to invalidate paths. */
  invalidations_triggered: count,
  invalidations_by_reason: countsOf(INVALIDATION_REASONS),
  /**
   * The reason for the last invalidation, with the size of the change, as in
   * `edge_latency_change_0.60`. It is null before the first invalidation.
   */
  last_reason: nullable(text),
  paths_dropped: count,
  thresholds: record({
    latency_change: amount,
    utilization_change: amount,
    reliability_change: amount,
    health_change: amount,
    load_change: amount,
  }),
})
export type CacheManagerStatus = ReadOnly<typeof cacheManagerStatus>

const optimizerStatus = record({
  optimization_status: record({
    is_optimizing: flag,
    /** The time of the last analysis, or null before the first. */
    last_optimization: nullable(time),
    /** The time between analyses, in seconds. */
    optimization_interval: amount,
  }),
  /** Counts of the suggestions made so far. The node never applies a suggestion itself. */
  optimization_history: record({
    total_optimizations: count,
    optimizations_by_type: countsOf(SUGGESTION_TYPES),
  }),
  current_suggestions: count,
  suggestions_by_priority: mapOf(count),
})
export type OptimizerStatus = ReadOnly<typeof optimizerStatus>

const graphStatistics = record({
  total_nodes: count,
  healthy_nodes: count,
  /** The number of edges, counting both directions of a link as one. */
  total_edges: count,
  /** The number of edges that are usable in at least one direction. */
  usable_edges: count,
  node_types: record({ cluster: count, local_hub: count, regional_hub: count, global_hub: count }),
  average_connectivity: amount,
  health_ratio: amount,
  usability_ratio: amount,
  cache_statistics: record({
    hit_rate: amount,
    total_entries: count,
    cache_hits: count,
    cache_misses: count,
  }),
  /** The number of path searches that found a path. */
  path_computations: count,
})
export type GraphStatistics = ReadOnly<typeof graphStatistics>

export const graphMonitorStatus = record({
  monitoring_status: record({
    is_monitoring: flag,
    uptime_seconds: amount,
    /** When monitoring started, or null if it has not started yet. */
    start_time: nullable(time),
  }),
  metrics_collector: collectorStatus,
  cache_manager: cacheManagerStatus,
  optimizer: optimizerStatus,
  graph_statistics: graphStatistics,
})
export type GraphMonitorStatus = ReadOnly<typeof graphMonitorStatus>

/**
 * A directed link from the `source` cluster to the `target` cluster. Values that have not been
 * measured are null.
 */
const clusterLink = record({
  source: text,
  target: text,
  /** Whether paths may use this link. */
  usable: flag,
  /** The one-way latency. */
  latency_ms: nullable(amount),
  jitter_ms: nullable(amount),
  /** The fraction of probes that got no answer. */
  packet_loss: nullable(amount),
  /** The fraction of the send buffer that is in use. */
  utilization: nullable(amount),
  /** The number of accepted measurements. */
  samples: count,
})
export type ClusterLink = ReadOnly<typeof clusterLink>

const clusterNode = record({
  cluster_id: text,
  /** Whether paths may pass through this cluster. */
  healthy: flag,
  /** The health score and the utilization both range from 0 to 1. */
  health_score: amount,
  utilization: amount,
  /** False if the cluster may have links that this node does not know about. */
  links_known: Type.Boolean(),
})
export type ClusterNode = ReadOnly<typeof clusterNode>

/**
 * The graph of clusters. It contains the neighbouring clusters and, if link-state routing is on,
 * all other known clusters.
 */
export const clusterGraph = record({ clusters: list(clusterNode), links: list(clusterLink) })
export type ClusterGraph = ReadOnly<typeof clusterGraph>

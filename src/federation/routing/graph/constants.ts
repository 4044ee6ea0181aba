/** Constants for the federation graph, each with its unit and reason. */

/**
 * The default limit on the number of edges in a path. It equals the default hop budget of a
 * message.
 */
export const PATH_HOPS_DEFAULT = 5
/**
 * The hard limit on the number of edges in a path. A message on a longer path would be refused in
 * transit.
 */
export const PATH_HOPS_MAX = 50

/** The maximum number of nodes in a graph. Further nodes are refused and counted. */
export const GRAPH_NODES_MAX = 4_096
/**
 * The maximum number of undirected edges in a graph, enough for a thousand clusters with sixty
 * links each. Further edges are refused and counted.
 */
export const GRAPH_EDGES_MAX = 32_768

/**
 * A node or edge with a higher cost is not used. The value corresponds to about thirty years of
 * latency, which can only be a mistake.
 */
export const COST_MAX = 1e12

/** Weight of a new sample in the running mean of an edge's metrics. */
export const METRIC_BLEND = 0.3

/** How long a cached path is used before it is recomputed, in milliseconds. */
export const PATH_CACHE_TTL_MS = 30_000
export const PATH_CACHE_ENTRIES_MAX = 10_000

/**
 * Costs that differ by less than this fraction count as equal, because they may be sums of the same
 * weights in a different order.
 */
export const EQUAL_COST_TOLERANCE = 1e-9

/** The interval at which metrics are collected, in milliseconds. */
export const COLLECTION_INTERVAL_MS = 5_000
/** Measurements older than this many milliseconds are ignored. */
export const SAMPLE_AGE_MAX_MS = 30_000
/** Measurements with a lower confidence than this are ignored. */
export const SAMPLE_CONFIDENCE_MIN = 0.7
/** The number of recent measurements kept for each node and each edge. */
export const SAMPLES_KEPT = 100

/**
 * The thresholds above which a change causes the cached paths to be checked again. The latency
 * threshold is relative to the old value (taken as at least 1 ms), the load threshold is relative
 * to the capacity, and the others are absolute.
 */
export const SIGNIFICANT_CHANGE = {
  latency: 0.2,
  utilization: 0.1,
  reliability: 0.1,
  health: 0.1,
  load: 0.2,
} as const
/**
 * The maximum number of checks of the cached paths within one collection interval. Beyond it,
 * clearing the cache is cheaper.
 */
export const CACHE_CHECKS_MAX = 16

/** The interval at which the graph is searched for weak points, in milliseconds. */
export const OPTIMIZATION_INTERVAL_MS = 60_000
/** The maximum number of suggestions kept, most urgent first. Further ones are only counted. */
export const SUGGESTIONS_MAX = 100
/** A parallel edge is suggested for an edge that uses more than this fraction of its capacity. */
export const EDGE_UTILIZATION_HIGH = 0.8
/** Load balancing is suggested for a node that uses more than this fraction of its capacity. */
export const NODE_UTILIZATION_HIGH = 0.9

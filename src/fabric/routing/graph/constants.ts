/** Numbers of the federation graph, each with its unit and reason. */

/** Most edges of a path by default: the default hop budget of a message. */
export const PATH_HOPS_DEFAULT = 5
/** Most edges of any path. A longer path would be refused on its way. */
export const PATH_HOPS_MAX = 50

/** Nodes of one graph; more are refused and counted. */
export const GRAPH_NODES_MAX = 4_096
/**
 * Undirected edges of one graph; more are refused and counted. A thousand clusters with sixty links
 * each.
 */
export const GRAPH_EDGES_MAX = 32_768

/**
 * A node or edge with a higher cost is not used: some thirty years of latency can only be a
 * mistake.
 */
export const COST_MAX = 1e12

/** Weight of a new sample in the running mean of an edge's metrics. */
export const METRIC_BLEND = 0.3

/** A cached path is computed again after this time, ms. */
export const PATH_CACHE_TTL_MS = 30_000
export const PATH_CACHE_ENTRIES_MAX = 10_000

/**
 * Costs that differ by less than this part count as equal: they may be sums of the same weights in
 * another order.
 */
export const EQUAL_COST_TOLERANCE = 1e-9

/** Metrics are gathered this often, ms. */
export const COLLECTION_INTERVAL_MS = 5_000
/** Older measurements are ignored, ms. */
export const SAMPLE_AGE_MAX_MS = 30_000
/** Less certain ones are ignored too. */
export const SAMPLE_CONFIDENCE_MIN = 0.7
/** Latest measurements kept of each node and each edge. */
export const SAMPLES_KEPT = 100

/**
 * Changes after which cached paths are checked again: of latency relative to its old value (at
 * least 1 ms), of load relative to the capacity, of the others as absolute values.
 */
export const SIGNIFICANT_CHANGE = {
  latency: 0.2,
  utilization: 0.1,
  reliability: 0.1,
  health: 0.1,
  load: 0.2,
} as const
/**
 * Most checks of the cached paths within a collection interval; after that, dropping them all is
 * cheaper.
 */
export const CACHE_CHECKS_MAX = 16

/** The graph is searched for weak places this often, ms. */
export const OPTIMIZATION_INTERVAL_MS = 60_000
/** Suggestions held at once, the most urgent first; more are counted. */
export const SUGGESTIONS_MAX = 100
/** An edge used above this part of its capacity should get a parallel one. */
export const EDGE_UTILIZATION_HIGH = 0.8
/** A node used above this part of its capacity should be relieved. */
export const NODE_UTILIZATION_HIGH = 0.9

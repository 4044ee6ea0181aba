/**
 * Constants for link-state routing, each with its unit and reason. They are not configurable;
 * anything that an operator may change is an option instead.
 */

/**
 * The maximum number of stored views. There is one view for each origin, area and node. Further
 * views are refused.
 */
export const ENTRIES_MAX = 8_192
/** The maximum number of clusters with stored views. */
export const ORIGINS_MAX = 1_024
/**
 * The maximum number of named areas with stored views. If the operator configures the areas, no
 * others are accepted anyway.
 */
export const AREAS_MAX = 64
/** The maximum number of nodes of one cluster whose views are kept for each area. */
export const CREATORS_MAX = 256
/**
 * The maximum number of neighbours in one update. A larger update is refused as a whole, because
 * accepting only a part would imply that the other links are down.
 */
export const NEIGHBORS_MAX = 1_024
/** The maximum number of neighbours in all views together, which take about 20 MB. */
export const ADJACENCIES_MAX = 65_536
/** The maximum length of a cluster or area name, in characters. */
export const NAME_LENGTH_MAX = 256

/** The longest lifetime of a view, as a multiple of the TTL of this node's own updates. */
export const TTL_FACTOR_MAX = 10

/** The highest accepted latency, in milliseconds. More than a minute can only be a mistake. */
export const LATENCY_MS_MAX = 60_000
/** The highest accepted bandwidth, in Mbit/s. This is one terabit per second. */
export const BANDWIDTH_MBPS_MAX = 1_000_000
export const COST_SCORE_MAX = 1_000_000

/** The bandwidth assumed for a link whose bandwidth is unknown, in Mbit/s. */
export const BANDWIDTH_UNKNOWN_MBPS = 1_000
/**
 * How much one unit of cost score adds to an edge's cost factor. It is equivalent to 2 ms of
 * latency.
 */
export const COST_FACTOR_PER_SCORE = 0.1

/** Link changes within this many milliseconds are announced together. */
export const CHANGE_DELAY_MS = 250

/**
 * The maximum number of destinations for which a rotation over several paths is tracked. The least
 * recently used is dropped first.
 */
export const ROTATIONS_MAX = 4_096

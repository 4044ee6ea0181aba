/**
 * Numbers of link-state routing, each with its unit and reason. What an operator may change is an
 * option; these are not.
 */

/** Most views: one per origin, area and node. More are refused. */
export const ENTRIES_MAX = 8_192
/** Most clusters with views. */
export const ORIGINS_MAX = 1_024
/** Most named areas with views; if the operator names the areas, no others are accepted anyway. */
export const AREAS_MAX = 64
/** Most nodes of one cluster whose views are kept, for each area. */
export const CREATORS_MAX = 256
/**
 * Most neighbours in one update. A larger update is refused as a whole: a part of it would mean
 * that the other links are gone.
 */
export const NEIGHBORS_MAX = 1_024
/** Most neighbours in all views together; some 20 MB. */
export const ADJACENCIES_MAX = 65_536
/** Characters of a cluster or area name. */
export const NAME_LENGTH_MAX = 256

/** Longest lifetime of a view, as a multiple of this node's own. */
export const TTL_FACTOR_MAX = 10

/** Highest latency, ms: more than a minute is a mistake. */
export const LATENCY_MS_MAX = 60_000
/** Highest bandwidth, Mbit/s: a terabit per second. */
export const BANDWIDTH_MBPS_MAX = 1_000_000
export const COST_SCORE_MAX = 1_000_000

/** Assumed bandwidth of a link, if unknown, Mbit/s. */
export const BANDWIDTH_UNKNOWN_MBPS = 1_000
/** How much one unit of cost adds to the cost factor of an edge: 2 ms. */
export const COST_FACTOR_PER_SCORE = 0.1

/** Changes of the links within this time are announced together, ms. */
export const CHANGE_DELAY_MS = 250

/**
 * Most destinations with paths that take turns; the one not used for the longest time is dropped
 * first.
 */
export const ROTATIONS_MAX = 4_096

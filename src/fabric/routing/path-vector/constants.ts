/** Limits and times of path-vector routing, each with its unit and why it is that. */

/**
 * Most routes to one destination: the best, and enough others to continue at once when it fails.
 */
export const ROUTES_PER_DESTINATION_MAX = 4
/**
 * Most destinations. A single advertiser can introduce at most half of them (see
 * `createDestinationQuota`).
 */
export const DESTINATIONS_MAX = 20_000
/** Longest lifetime of a route, as a multiple of this node's own, whatever it claims. */
export const LIFETIME_TTLS_MAX = 10
/**
 * Largest accepted difference between the wall clocks of two clusters, s. A time further ahead is a
 * lie or a broken clock.
 */
export const CLOCK_SKEW_MAX_SECONDS = 60

/** Most clusters on one path; far beyond any hop budget. */
export const PATH_HOPS_MAX = 64
export const ROUTE_TAGS_MAX = 32
/** Longest total of all names and tags of one route, characters. A real one has 100. */
export const ROUTE_TEXT_MAX = 4_096

/** A route that claims more hops is refused: otherwise the number would be passed on and grow. */
export const HOP_COUNT_MAX = 255
/**
 * Upper limit of sums and claims, so that no route can win, or be lost in rounding, by an absurd
 * number.
 */
export const LATENCY_MAX_MS = 600_000
export const BANDWIDTH_MAX_MBPS = 100_000
export const COST_MAX = 1_000_000

/** Most pairs of destination and advertiser under hold-down or watched for flapping. */
export const STABILITY_PAIRS_MAX = 20_000

/** Interval of the removal of expired routes, ms. */
export const PURGE_INTERVAL_MS = 1_000
/** Most messages created in one turn of the event loop: signing 256 takes some 10 ms. */
export const UPDATES_PER_TURN_MAX = 256
/**
 * Shortest time before the same route is announced again, ms, however often its advertiser repeats
 * it.
 */
export const REFRESH_GAP_MS = 1_000
/**
 * Routes with a shorter lifetime than this, s, are exempt from the gap: they must be repeated
 * often.
 */
export const REFRESH_GAP_TTL_MIN_SECONDS = 10

/** Most nodes whose cluster is remembered from their messages. */
export const SENDERS_MAX = 10_000
/** Shortest time between two warnings about a neighbour whose signatures are refused, ms. */
export const REFUSAL_WARN_MS = 60_000

/**
 * The limits and durations of path-vector routing, each with its unit and the reason for its value.
 */

/**
 * The maximum number of routes kept for one destination: the best one, and enough alternatives to
 * fail over immediately.
 */
export const ROUTES_PER_DESTINATION_MAX = 4
/**
 * The maximum number of destinations. A single advertiser can introduce at most half of them (see
 * `DestinationQuota`).
 */
export const DESTINATIONS_MAX = 20_000
/**
 * The longest lifetime of a route, as a multiple of this node's own route TTL, regardless of the
 * TTL that the route claims.
 */
export const LIFETIME_TTLS_MAX = 10
/**
 * The largest accepted difference between the wall clocks of two clusters, in seconds. A timestamp
 * further in the future is either forged or comes from a broken clock.
 */
export const CLOCK_SKEW_MAX_SECONDS = 60

/** The maximum number of clusters on one path, which is far more than any hop budget allows. */
export const PATH_HOPS_MAX = 64
export const ROUTE_TAGS_MAX = 32
/**
 * The maximum total length of the names and tags of one route, in characters. A real route has
 * about 100.
 */
export const ROUTE_TEXT_MAX = 4_096

/**
 * A route that claims more hops than this is refused, because the number would otherwise be
 * forwarded and keep growing.
 */
export const HOP_COUNT_MAX = 255
/**
 * Upper limits for claimed and accumulated metrics. They keep an absurd number from making a route
 * win, or from swamping other differences through rounding.
 */
export const LATENCY_MAX_MS = 600_000
export const BANDWIDTH_MAX_MBPS = 100_000
export const COST_MAX = 1_000_000

/**
 * The maximum number of (destination, advertiser) pairs that are under hold-down or tracked for
 * flapping.
 */
export const STABILITY_PAIRS_MAX = 20_000

/** The interval at which expired routes are removed, in milliseconds. */
export const PURGE_INTERVAL_MS = 1_000
/**
 * The maximum number of messages created in one turn of the event loop. Signing 256 messages takes
 * about 10 ms.
 */
export const UPDATES_PER_TURN_MAX = 256
/**
 * The minimum time before the same route is announced again, in milliseconds, however often its
 * advertiser repeats it.
 */
export const REFRESH_GAP_MS = 1_000
/**
 * Routes with a lifetime below this many seconds are exempt from `REFRESH_GAP_MS`, because they
 * must be refreshed often.
 */
export const REFRESH_GAP_TTL_MIN_SECONDS = 10

/** The maximum number of senders whose cluster is remembered from their messages. */
export const SENDERS_MAX = 10_000
/**
 * The minimum time between two warnings about a neighbour whose signatures are refused, in
 * milliseconds.
 */
export const REFUSAL_WARN_MS = 60_000

/** The bounds, windows and thresholds of the metrics, with their units and rationale. */

/**
 * The window for current error rates and percentiles. It is long enough to contain a few calls and
 * short enough to forget a bad start.
 */
export const RECENT_MS = 300_000
export const MINUTE_MS = 60_000
export const HOUR_MS = 3_600_000
/** How long computed metrics are cached, so that many readers cost no more than one. */
export const COMPUTED_FOR_MS = 1_000

// ── Events
// ──────────────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * Maximum number of request events kept; the oldest are dropped. Chains refer to the same events,
 * so this bounds them too.
 */
export const EVENTS_MAX = 45_000
/**
 * Maximum number of maintenance events (gossip, dials, health checks), which are kept separately.
 */
export const UPKEEP_EVENTS_MAX = 5_000
/** Maximum memory of all events together. Many distinct texts reach it before the count. */
export const EVENT_BYTES_MAX = 12_000_000
/**
 * Maximum number of events that are returned for one correlation id, so that the timeline of a
 * looping request stays readable.
 */
export const EVENTS_PER_CHAIN_MAX = 1_000
/**
 * Maximum number of requests tracked as running, so that requests that never complete are
 * eventually evicted.
 */
export const ACTIVE_MAX = 100_000
/**
 * Maximum number of new chains per second that are kept in detail. Further events are only counted,
 * so that the history still spans minutes under load and takes little of a busy node's time. In a
 * profile, a kept request costs a few microseconds, and a counted one 0.1 us.
 */
export const CHAINS_PER_SECOND_MAX = 100
export const UPKEEP_CHAINS_PER_SECOND_MAX = 25
/**
 * For this long after chains were skipped, a completion without a start is assumed to belong to a
 * skipped chain.
 */
export const LEFT_OUT_MEMORY_MS = 60_000
/** Number of recent hop counts that are listed. */
export const HOPS_LISTED_MAX = 100
/**
 * Maximum length of each text in an event and of a link's error. These texts are untrusted and are
 * truncated beyond it.
 */
export const TEXT_CHARACTERS_MAX = 500
/** Maximum length of an id, which is also untrusted. A ULID has 26 characters. */
export const ID_CHARACTERS_MAX = 256

// ── Loops of the unified monitor
// ────────────────────────────────────────────────────────────────────────────────────────

export const COLLECTION_INTERVAL_MS = 5_000
export const CLEANUP_INTERVAL_MS = 60_000
export const HEALTH_CHECK_INTERVAL_MS = 10_000
/** A request that runs for so many cleanup intervals is no longer counted as running. */
export const ACTIVE_CLEANUPS_MAX = 5

// ── Health
// ──────────────────────────────────────────────────────────────────────────────────────────────────────────────

/** The latency at which a system loses the entire latency component of its health score. */
export const LATENCY_CRITICAL_MS = 5_000
/** A cluster whose calls take longer than this (95th percentile) is a bottleneck. */
export const LATENCY_WARNING_MS = 1_000
/** The fractions of failed operations that count as warning and critical. */
export const ERROR_RATE_WARNING = 0.05
export const ERROR_RATE_CRITICAL = 0.15
/** Health scores below these are degraded and critical. */
export const SCORE_DEGRADED = 0.8
export const SCORE_CRITICAL = 0.6
/** Success rates of a cluster's links below these are degraded and critical. */
export const CLUSTER_DEGRADED = 0.9
export const CLUSTER_CRITICAL = 0.7

// ── Links to peers
// ──────────────────────────────────────────────────────────────────────────────────────────────────────

/** How long a link counts as unhealthy after an error. */
export const LINK_ERROR_MEMORY_S = 60
/**
 * A link with more requests than this is unhealthy if its failure ratio exceeds
 * `LINK_FAILURES_MAX`.
 */
export const LINK_REQUESTS_MIN = 10
export const LINK_FAILURES_MAX = 0.5
/** The weight of a new sample in the smoothed round-trip time. */
export const ROUND_TRIP_WEIGHT = 0.3
/** Calls a cluster must have had in the last five minutes to be ranked among the best or worst. */
export const RANKED_CALLS_MIN = 10
export const RANKED_CLUSTERS_MAX = 3

// ── Performance
// ─────────────────────────────────────────────────────────────────────────────────────────────────────────

export const MEASURED_EVERY_MS = 5_000
/** The usage at which CPU and memory are reported as a bottleneck. */
export const CPU_BOTTLENECK_PERCENT = 85
export const MEMORY_BOTTLENECK_PERCENT = 90

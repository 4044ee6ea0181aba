/** Constants for the links between hubs and leaves, each with its unit and reason. */

/** The number of hubs that a cluster links to, which is one more than it needs. */
export const HUBS_LINKED = 2
/** The interval at which both ends of a hub link send heartbeats, in milliseconds. */
export const HEARTBEAT_INTERVAL_MS = 1_000
/**
 * A link is closed after this many intervals without a heartbeat, so that calls move away from a
 * frozen hub within five seconds. A process that pauses briefly, for example for garbage
 * collection, keeps its links.
 */
export const MISSED_HEARTBEATS_MAX = 4
/**
 * A link with at least this many unsent bytes counts as busy. As long as that backlog shrinks, the
 * other end is considered alive, because its heartbeats may be queued behind other messages.
 */
export const BUSY_BYTES = 1024 * 1024
/**
 * A cluster that has lost a hub waits this many heartbeat intervals before turning to the next hub
 * in its order, because most broken links are restored immediately.
 */
export const REPLACEMENT_INTERVALS = 2
/**
 * Once its usual hubs have been back for this many heartbeat intervals, a cluster disconnects from
 * their replacements.
 */
export const FAILBACK_INTERVALS = 30

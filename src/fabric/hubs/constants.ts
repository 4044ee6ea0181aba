/** Numbers of the links between hubs and leaves, each with its unit and reason. */

/** Hubs that a cluster is linked to: one more than it needs. */
export const HUBS_LINKED = 2
/** How often both ends of such a link show that they are alive, ms. */
export const HEARTBEAT_INTERVAL_MS = 1_000
/**
 * A link is closed after this many intervals without a sign, so that calls leave a frozen hub
 * within five seconds. A process that stands still for a moment, as for a garbage collection, keeps
 * its links.
 */
export const MISSED_HEARTBEATS_MAX = 4
/**
 * Unsent bytes from which on a link is busy: as long as they become fewer, the other end is alive,
 * and its signs may wait behind messages.
 */
export const BUSY_BYTES = 1024 * 1024
/**
 * A cluster that lacks a hub turns to the next one in its order after this many intervals: most
 * links that break are back at once.
 */
export const REPLACEMENT_INTERVALS = 2
/**
 * With its usual hubs back for this many intervals, a cluster leaves those that stood in for them.
 */
export const FAILBACK_INTERVALS = 30

/** The timing of a client's heartbeats. */

/** Nodes of the Python implementation drop a connection that sends no frame for 60 s. */
export const HEARTBEAT_AFTER_MS = 30_000
export const HEARTBEAT_CHECK_MS = 10_000
/**
 * The node is considered dead after this many consecutive checks without an inbound frame, despite
 * heartbeats. This is a count instead of a duration, because the client's computer may be
 * suspended.
 */
export const SILENT_CHECKS_MAX = 7
export const HEARTBEAT_PREFIX = 'heartbeat-'

/** Limits and times of route security, each with its unit and why it is that. */

/** Most clusters with keys: far more than one fabric has, and little memory. */
export const CLUSTERS_MAX = 2_048
/**
 * Most keys of one cluster: each costs one more signature check on a forged message. Two are in use
 * while a key is rotated.
 */
export const KEYS_PER_CLUSTER_MAX = 16
/** Most remembered clusters that had keys and have none now; only their names are kept. */
export const LAPSED_CLUSTERS_MAX = 8_192
/** Characters of a cluster's name or a key's id. */
export const NAME_LENGTH_MAX = 256

/** How long an old key stays valid after its successor took over, s. */
export const ROTATION_OVERLAP_SECONDS = 60
/** Shortest time between two requests to a key provider, s. */
export const REFRESH_INTERVAL_MIN_SECONDS = 1
/**
 * Interval of the removal of expired keys, ms. They are invalid at once; this only frees memory.
 */
export const PURGE_INTERVAL_MS = 60_000

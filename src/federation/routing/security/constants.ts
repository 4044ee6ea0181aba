/** The limits and durations of route security, each with its unit and the reason for its value. */

/**
 * The maximum number of clusters with keys. It is far more than a fabric has, yet takes little
 * memory.
 */
export const CLUSTERS_MAX = 2_048
/**
 * The maximum number of keys of one cluster. Each key adds one signature check for a forged
 * message. Two keys are in use during a rotation.
 */
export const KEYS_PER_CLUSTER_MAX = 16
/**
 * The maximum number of remembered clusters that once had keys but have none now. Only their names
 * are kept.
 */
export const LAPSED_CLUSTERS_MAX = 8_192
/** The maximum length of a cluster name or key id, in characters. */
export const NAME_LENGTH_MAX = 256

/** How long an old key stays valid after its successor has taken over, in seconds. */
export const ROTATION_OVERLAP_SECONDS = 60
/** The minimum time between two requests to a key provider, in seconds. */
export const REFRESH_INTERVAL_MIN_SECONDS = 1
/**
 * The interval at which expired keys are removed, in milliseconds. A key is invalid as soon as it
 * expires, so this only frees memory.
 */
export const PURGE_INTERVAL_MS = 60_000

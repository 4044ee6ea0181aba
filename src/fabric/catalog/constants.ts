/** Limits and times of the catalog, each with its unit and why it is that. */

/**
 * Seconds an entry of a node lives when its settings do not say; also how long a departed node
 * stays refused.
 */
export const CATALOG_TTL_SECONDS = 120

/**
 * Most entries of one node: half of all, so that one that is broken or hostile leaves room for
 * others. Nodes up to 0.2.0 take 20,000.
 */
export const ENTRIES_PER_OWNER_MAX = 100_000
/** Most entries of all nodes together: about 150 MB, as they come from a socket. */
export const ENTRIES_MAX = 200_000
/** Most nodes in the catalog, including departed and expired ones that are still remembered. */
export const OWNERS_MAX = 10_000

/**
 * Removed keys that a record remembers. A node that asks for changes from further back gets the
 * whole record.
 */
export const REMOVALS_REMEMBERED_MAX = 256
/** Departed, expired and refused owners that are remembered; the oldest is dropped first. */
export const TOMBSTONES_MAX = 20_000
/**
 * Entries that share one version number; the limit allows a large record to be sent in pieces that
 * are each complete.
 */
export const CHANGES_PER_VERSION_MAX = 64
/** Refusals listed in one result; all of them are counted. */
export const REFUSALS_LISTED_MAX = 100

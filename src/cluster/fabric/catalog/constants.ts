/** The catalog's limits and durations, each with its unit and the reason for its value. */

/**
 * The default lifetime of a node's entries, in seconds. It is also how long announcements of a
 * departed node are refused.
 */
export const CATALOG_TTL_SECONDS = 120

/**
 * The maximum number of entries of one node. It is half of the total limit, so that a broken or
 * hostile node leaves room for others.
 */
export const ENTRIES_PER_OWNER_MAX = 100_000
/**
 * The maximum number of entries of all nodes together. That many entries take about 150 MB when
 * received from a socket.
 */
export const ENTRIES_MAX = 200_000
/**
 * The maximum number of nodes in the catalog, including departed and expired nodes that are still
 * remembered.
 */
export const OWNERS_MAX = 10_000

/**
 * The maximum number of removed keys that a record remembers. A node that asks for older changes
 * gets the whole record.
 */
export const REMOVALS_REMEMBERED_MAX = 256
/**
 * The maximum number of departed, expired and refused owners that are remembered. The oldest is
 * dropped first.
 */
export const TOMBSTONES_MAX = 20_000
/**
 * The maximum number of changes that share one version number. The limit lets a large record be
 * sent in pieces that each contain only complete versions.
 */
export const CHANGES_PER_VERSION_MAX = 64
/** The maximum number of refusals listed in one result. Refusals beyond it are still counted. */
export const REFUSALS_LISTED_MAX = 100

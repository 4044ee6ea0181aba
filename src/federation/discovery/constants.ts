/** Limits for the discovery streams and stores, and the reason for each. */

/**
 * The maximum number of summaries kept from other clusters. It allows for roughly a hundred
 * clusters with a hundred services each.
 */
export const SUMMARIES_MAX = 10_000
/**
 * The maximum number of namespaces that have their own export statistics. It bounds memory use on a
 * node that keeps generating new names.
 */
export const EXPORTED_NAMESPACES_MAX = 1_000
/**
 * The TTL of a summary that withdraws an earlier one. Readers ignore a summary without a TTL, and
 * this one expires before any query can return it.
 */
export const WITHDRAWN_TTL_SECONDS = 0.001
/**
 * The maximum number of summaries in one message. That is a few hundred kilobytes, which every link
 * accepts.
 */
export const SUMMARIES_PER_MESSAGE_MAX = 1_000
/**
 * The maximum total number of items in a resolver's cached results, which is ten megabytes of
 * references to entries. A single result can contain every catalog entry of one kind.
 */
export const KEPT_ITEMS_MAX = 1_000_000

/** Limits and times of gossip, each with its unit and why it is that. */

/**
 * How peers are chosen for a message that not all of them need, by the name it has in the
 * protocol's statistics.
 */
export const GOSSIP_STRATEGY = 'random'

/** Most hops of a new message; counted down on every hop. */
export const GOSSIP_TTL = 10
/** Seconds a message may travel. */
export const GOSSIP_LIFETIME_SECONDS = 300

/** Messages remembered as seen. At the highest rate of one peer, they cover more than a minute. */
export const MESSAGES_REMEMBERED_MAX = 50_000
/** Ids of messages that were passed on; beyond this number, the oldest tenth is dropped. */
export const FORWARDED_IDS_MAX = 10_000
/** Digests of the latest messages passed on. */
export const RECENT_DIGESTS_MAX = 1_000
/** Messages waiting to be passed on. */
export const OUTBOX_MAX = 20_000

/**
 * Nodes in the vector clock: every message carries all of them, and no decision depends on them.
 */
export const CLOCK_ENTRIES_MAX = 256
export const STATE_KEYS_MAX = 10_000
/** A longer value is passed on, but not counted. */
export const STATE_CHARACTERS_MAX = 64 * 1024
export const KNOWN_NODES_MAX = 10_000
/** Receivers remembered per message. */
export const HOLDERS_MAX = 64
/** Ids of nodes are shorter. */
export const HOLDER_CHARACTERS_MAX = 1024

/** Expired messages are dropped, and clocks pruned, this often. */
export const MAINTENANCE_INTERVAL_MS = 30_000

/**
 * Longest update that is flooded, characters. Nodes of the Python implementation accept 1 MiB on
 * connections they dialed, and each node that passes an update on adds to its path and its vector
 * clock.
 */
export const UPDATE_TEXT_MAX = 800_000
/**
 * Longest message to one peer, characters, even if that peer accepts more: while it is sent,
 * nothing else can be.
 */
export const SNAPSHOT_TEXT_MAX = 900_000
/** Peers that get a snapshot in one turn; the next ones follow on the next turn. */
export const SNAPSHOT_BATCH_MAX = 64

/** Assumed size of a message in the bandwidth estimate, bytes. */
export const BYTES_PER_MESSAGE_ESTIMATE = 1_024

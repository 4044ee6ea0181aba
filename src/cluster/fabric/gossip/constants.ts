/** The limits and durations of gossip, each with its unit and the reason for its value. */

/**
 * The name, as reported in the protocol's statistics, of the strategy that selects peers for
 * messages that not every peer needs.
 */
export const GOSSIP_STRATEGY = 'random'

/** The maximum number of hops of a new message. It is decremented on every hop. */
export const GOSSIP_TTL = 10
/** How long a message may be forwarded after its creation, in seconds. */
export const GOSSIP_LIFETIME_SECONDS = 300

/**
 * The maximum number of messages remembered as seen. At the highest rate of a single peer, that
 * covers more than a minute.
 */
export const MESSAGES_REMEMBERED_MAX = 50_000
/**
 * The maximum number of ids of forwarded messages that are remembered. When it is exceeded, the
 * oldest tenth is dropped.
 */
export const FORWARDED_IDS_MAX = 10_000
/** The number of digests of recently forwarded messages that are remembered. */
export const RECENT_DIGESTS_MAX = 1_000
/** The maximum number of messages waiting to be forwarded. */
export const OUTBOX_MAX = 20_000
/** The maximum memory of those messages. */
export const OUTBOX_BYTES_MAX = 32_000_000

/**
 * The maximum number of nodes in the vector clock. It is capped because every message carries the
 * whole clock, and no decision depends on it.
 */
export const CLOCK_ENTRIES_MAX = 256
export const STATE_KEYS_MAX = 10_000
/**
 * A state value longer than this is still forwarded, but its key is not counted in the statistics.
 */
export const STATE_CHARACTERS_MAX = 64 * 1024
export const KNOWN_NODES_MAX = 10_000
/** The maximum number of nodes that are remembered as having a message. */
export const HOLDERS_MAX = 64
/** The maximum length of a holder taken from a message's path. Real node ids are shorter. */
export const HOLDER_CHARACTERS_MAX = 1024

/** The interval at which expired messages are dropped and the vector clock is pruned. */
export const MAINTENANCE_INTERVAL_MS = 30_000

/**
 * The maximum length of a flooded update, in characters. Nodes of the Python implementation accept
 * 1 MiB on connections that they dialed, and each node that forwards an update lengthens its path
 * and its vector clock.
 */
export const UPDATE_TEXT_MAX = 800_000
/**
 * The maximum length of a message to a single peer, in characters. It applies even if the peer
 * accepts more, because nothing else can be sent while the message is being written.
 */
export const SNAPSHOT_TEXT_MAX = 900_000
/**
 * The maximum number of peers that are sent a snapshot in one turn of the event loop. The rest
 * follow in the next turn.
 */
export const SNAPSHOT_BATCH_MAX = 64

/** The message size assumed in the bandwidth estimate, in bytes. */
export const BYTES_PER_MESSAGE_ESTIMATE = 1_024

/**
 * The durations and limits of record synchronisation, each with its unit and the reason for its
 * value.
 */

/**
 * The minimum time between two flushes of changes, in milliseconds. The first change is sent
 * immediately, and later ones are batched.
 */
export const FLUSH_INTERVAL_MS = 100
/**
 * The maximum time between two rounds, in milliseconds. Heartbeats wait for a round, because they
 * are numerous and not urgent.
 */
export const ROUND_MS_MAX = 3_000
/**
 * How long a heartbeat waits to be piggybacked on other frames to the peers that lack it, in
 * milliseconds. Sending it separately would wake each peer just for the heartbeat, and failure
 * detection sends a frame to five peers within half this time.
 */
export const BEAT_WAIT_MS = 9_000
/**
 * For each duplicate of a heartbeat that arrives before the heartbeat is forwarded, this many
 * targets are skipped. Several duplicates within one round mean that most nodes already have it.
 * About one node in two hundred misses a heartbeat this way, and receives the next one.
 */
export const SPARED_PER_COPY = 2
/**
 * How long linked nodes have to confirm that they are in sync with this node, in milliseconds. It
 * is short because a client is waiting, and most nodes reply within a millisecond.
 */
export const BARRIER_TIMEOUT_MS = 250
/** How long they have if the caller would otherwise give a wrong answer, in milliseconds. */
export const BARRIER_PATIENCE_MS = 5_000
/**
 * The minimum time between two barrier rounds, in milliseconds, however many clients are waiting.
 */
export const BARRIER_PAUSE_MS = 10
/**
 * If a requested record does not arrive within this many milliseconds, another node is asked for
 * it.
 */
export const REQUEST_TIMEOUT_MS = 2_000
/** The maximum number of alternative peers remembered for a requested record. */
export const ALTERNATIVES_MAX = 8
/**
 * The maximum number of outstanding record requests. Records beyond it are found by the next
 * comparison.
 */
export const REQUESTS_MAX = 10_000
/** The maximum number of records with a rumor waiting to be sent. */
export const RUMORS_MAX = 10_000
/** The maximum number of stamps in one message, which is about 150 kB. */
export const STAMPS_PER_MESSAGE_MAX = 2_000
/**
 * The maximum size of a frame of records, in bytes. It applies even if the peer accepts more,
 * because nothing else can be sent while the frame is being written.
 */
export const STATE_BYTES_MAX = 512 * 1024
/**
 * The bytes reserved for the envelope of a frame, and for the header of a record, in addition to
 * the entries.
 */
export const STATE_HEAD_BYTES = 1_024
/** The maximum size, in bytes, of one reference to functions that two nodes have in common. */
export const ALIKE_BYTES = 64
/** The maximum number of overdue records listed in one digest. */
export const OVERDUE_MAX = 500

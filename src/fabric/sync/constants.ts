/** Times and limits of the synchronisation of records, each with its unit and why it is that. */

/**
 * Shortest time between two sendings of changes, ms. The first change is sent at once, later ones
 * in batches.
 */
export const FLUSH_INTERVAL_MS = 100
/** Longest time between two rounds, ms. Beats wait for a round: they are many and not urgent. */
export const ROUND_MS_MAX = 3_000
/**
 * How long a beat waits for other frames to the peers that lack it, ms. Each of them would be woken
 * for it alone, and failure detection sends something to five of them in half this time.
 */
export const BEAT_WAIT_MS = 9_000
/**
 * Targets that a beat is not sent to for each further copy that arrived before it was passed on:
 * several copies within a round mean that most nodes have it. About one node in two hundred is left
 * out, and gets the next beat.
 */
export const SPARED_PER_COPY = 2
/**
 * How long linked nodes have to confirm that they are level with this one, ms: a client waits for
 * it, and most answer within one.
 */
export const BARRIER_TIMEOUT_MS = 250
/** Shortest time between two such requests to linked nodes, ms, however many clients wait. */
export const BARRIER_PAUSE_MS = 10
/** If a requested record does not arrive within this time, ms, another node is asked. */
export const REQUEST_TIMEOUT_MS = 2_000
/** How many other nodes with a requested record are remembered. */
export const ALTERNATIVES_MAX = 8
/** Most requested records at once; the next comparison finds the others. */
export const REQUESTS_MAX = 10_000
/** Most records whose news waits to be sent. */
export const RUMORS_MAX = 10_000
/** Most stamps in one message: about 150 kB. */
export const STAMPS_PER_MESSAGE_MAX = 2_000
/**
 * Largest frame of records, bytes, even if the peer accepts more: while it is sent, nothing else
 * can be.
 */
export const STATE_BYTES_MAX = 512 * 1024
/** Bytes of a frame and of the head of a record, besides its entries. */
export const STATE_HEAD_BYTES = 1_024
/** Most bytes of a reference to functions that two nodes have in common. */
export const ALIKE_BYTES = 64
/** Most records named as overdue in one digest. */
export const OVERDUE_MAX = 500

/**
 * Common numbers of the transports, with their unit and the reason for each. Those that an operator
 * may want to change are also options; these are their defaults.
 */

import type { ConnectionKind, Limits } from './transport.ts'

const MIB = 1024 * 1024

/**
 * Largest message, bytes. Reference nodes put a whole catalog into one frame, so peers get the same
 * room as clients.
 */
export const MESSAGE_BYTES_MAX = 20 * MIB
/** Largest stream from a client, bytes. */
const STREAM_BYTES_MAX = 100 * MIB
/**
 * Bytes that may wait for one connection before it counts as a slow consumer. Above the largest
 * message, so that no single legal message can cost a healthy connection its life.
 */
const SEND_BUFFER_BYTES_MAX = 32 * MIB

/** One piece of a TCP stream, bytes. */
export const STREAM_CHUNK_BYTES = 64 * 1024

/**
 * The messages of one connection are handled for so long, ms, before the others have their turn.
 * The system alone would read 2 MB at once. With 0.2, calls over a hop are a tenth slower: what is
 * passed on leaves in more writes.
 */
export const TURN_MS = 0.25

/** Time for TCP, TLS and WebSocket handshakes of an outgoing connection together, ms. */
export const CONNECT_TIMEOUT_MS = 30_000
/**
 * Time an accepted socket has to complete its (TLS and) WebSocket handshake, ms: slow handshakes
 * must not hold descriptors.
 */
export const HANDSHAKE_TIMEOUT_MS = 10_000
/**
 * Time an accepted TCP connection has to bring its first message, ms: it has no handshake, and a
 * silent one would keep its place for ever. An idle client sends a heartbeat after 40 s at the
 * latest.
 */
export const FIRST_MESSAGE_TIMEOUT_MS = 60_000
/** Time for the other side to answer our close before the socket is destroyed, ms. */
export const CLOSE_TIMEOUT_MS = 10_000
/**
 * WebSocket keep-alive: time between pings and time a pong may take, ms. Reference peers use the
 * same two numbers.
 */
export const PING_INTERVAL_MS = 20_000
export const PONG_TIMEOUT_MS = 20_000
/**
 * Longest answer to an explicit `ping()`, ms, by kind: another node is expected to be quicker than
 * a client far away.
 */
export const HEARTBEAT_TIMEOUT_MS: Readonly<Record<ConnectionKind, number>> = {
  client: 10_000,
  internal: 5_000,
}
/**
 * So much waiting for a connection that has stopped answering, bytes: it is a slow consumer. The
 * kernel holds more before anything waits here, so the other side has read nothing for long.
 */
export const UNREAD_BYTES = 256 * 1024
/**
 * How long a connection may take nothing while reading from it is paused, ms, before it is dropped.
 */
export const STALL_TIMEOUT_MS = 120_000

/** TCP keep-alive of a dialed connection starts after this idle time, ms. */
export const TCP_KEEPALIVE_IDLE_MS = 300_000

/**
 * Default limit of connections per listener: far above a busy node's, far below what exhausts
 * descriptors.
 */
export const CONNECTIONS_MAX = 20_000

/** WebSocket close codes used here (RFC 6455 §7.4.1 and its registry). */
export const CLOSE_NORMAL = 1000
export const CLOSE_GOING_AWAY = 1001
/**
 * The reason with that code of a listener that is closed. A node closes its own when it has
 * answered whatever it began: clients rely on it.
 */
export const SHUTDOWN_REASON = 'listener shutdown'
/**
 * The reason of a connection that a stopping node ends as soon as it was opened: it carries out
 * none of its calls.
 */
export const TOO_LATE_REASON = 'the node is stopping'
export const CLOSE_PROTOCOL_ERROR = 1002
export const CLOSE_ABNORMAL = 1006
/** A text message or a close reason was not UTF-8 (RFC 6455 §8.1). */
export const CLOSE_INVALID_TEXT = 1007
/**
 * The node does not want the connection: its credential is refused by now, or an operator has ended
 * it. The reason says which.
 */
export const CLOSE_POLICY_VIOLATION = 1008
export const CLOSE_TOO_BIG = 1009
export const CLOSE_KEEPALIVE_TIMEOUT = 1011
export const CLOSE_TRY_AGAIN_LATER = 1013

/**
 * The limits that are enforced. Python nodes name 5 MiB as the limit between nodes and exceed it: a
 * receiver that enforced it would drop peers with a large catalog again and again.
 */
export const DEFAULT_LIMITS: Limits = {
  messageBytesMax: MESSAGE_BYTES_MAX,
  streamBytesMax: STREAM_BYTES_MAX,
  sendBufferBytesMax: SEND_BUFFER_BYTES_MAX,
}

/**
 * Constants shared by the transports, each with its unit and rationale. Those that an operator may
 * want to change are also options, and the values here are their defaults.
 */

import type { ConnectionKind, Limits } from './transport.ts'

const MIB = 1024 * 1024

/**
 * The maximum message size, in bytes. Python nodes put a whole catalog into one frame, so peers get
 * the same limit as clients.
 */
export const MESSAGE_BYTES_MAX = 20 * MIB
/** The maximum size of a stream from a client, in bytes. */
const STREAM_BYTES_MAX = 100 * MIB
/**
 * The number of bytes that may be buffered for one connection before it counts as a slow consumer.
 * It exceeds the maximum message size, so that a single legal message cannot get a healthy
 * connection dropped.
 */
const SEND_BUFFER_BYTES_MAX = 32 * MIB

/** The size of one chunk of a TCP stream, in bytes. */
export const STREAM_CHUNK_BYTES = 64 * 1024

/**
 * How long the messages of one connection are handled, in ms, before the other connections get
 * their turn. Without this limit, the system would read 2 MB from one socket at once. At 0.2 ms,
 * calls over one hop are 10 % slower, because the forwarded messages are split across more writes.
 */
export const TURN_MS = 0.25

/**
 * The timeout for the TCP, TLS and WebSocket handshakes of an outgoing connection together, in ms.
 */
export const CONNECT_TIMEOUT_MS = 30_000
/**
 * The time that an accepted socket has to complete its TLS and WebSocket handshakes, in ms. It
 * keeps slow handshakes from tying up file descriptors.
 */
export const HANDSHAKE_TIMEOUT_MS = 10_000
/**
 * The time that an accepted TCP connection has to send its first message, in ms. The TCP transport
 * has no handshake, so a silent connection would otherwise keep its slot for ever. An idle client
 * sends a heartbeat within 40 s.
 */
export const FIRST_MESSAGE_TIMEOUT_MS = 60_000
/** The time that the remote side has to answer our close before the socket is destroyed, in ms. */
export const CLOSE_TIMEOUT_MS = 10_000
/**
 * The WebSocket keep-alive settings, in ms: the interval between pings and the timeout for a pong.
 * Python nodes use the same two values.
 */
export const PING_INTERVAL_MS = 20_000
export const PONG_TIMEOUT_MS = 20_000
/**
 * The timeout for an explicit `ping()`, in ms, by kind of connection. Another node is expected to
 * answer faster than a distant client.
 */
export const HEARTBEAT_TIMEOUT_MS: Readonly<Record<ConnectionKind, number>> = {
  client: 10_000,
  internal: 5_000,
}
/**
 * A connection that has stopped answering counts as a slow consumer if this many bytes are buffered
 * for it. The kernel's buffer fills before anything is buffered here, so the remote side has then
 * not read for a long time.
 */
export const UNREAD_BYTES = 256 * 1024
/**
 * How long the remote side may accept no data, while reading from it is paused, before the
 * connection is dropped, in ms.
 */
export const STALL_TIMEOUT_MS = 120_000

/** The idle time after which TCP keep-alive starts on a dialed connection, in ms. */
export const TCP_KEEPALIVE_IDLE_MS = 300_000

/**
 * The default maximum number of connections per listener. It is far more than a busy node has, and
 * far fewer than would exhaust the file descriptors.
 */
export const CONNECTIONS_MAX = 20_000

/** WebSocket close codes used here (RFC 6455 §7.4.1 and its registry). */
export const CLOSE_NORMAL = 1000
export const CLOSE_GOING_AWAY = 1001
/**
 * The close reason that a listener sends with CLOSE_GOING_AWAY when it shuts down. A node closes
 * its listeners only after it has answered every call that it started, and clients rely on that.
 */
export const SHUTDOWN_REASON = 'listener shutdown'
/**
 * The close reason for a connection that a stopping node closes as soon as it is opened. The node
 * runs none of the calls on that connection.
 */
export const TOO_LATE_REASON = 'the node is stopping'
export const CLOSE_PROTOCOL_ERROR = 1002
export const CLOSE_ABNORMAL = 1006
/** A text message or a close reason was not UTF-8 (RFC 6455 §8.1). */
export const CLOSE_INVALID_TEXT = 1007
/**
 * The close code for a connection that the node no longer accepts, because its credential is no
 * longer valid or an operator has disconnected it. The close reason says which.
 */
export const CLOSE_POLICY_VIOLATION = 1008
export const CLOSE_TOO_BIG = 1009
export const CLOSE_KEEPALIVE_TIMEOUT = 1011
export const CLOSE_TRY_AGAIN_LATER = 1013

/**
 * The limits enforced by default. Python nodes declare a limit of 5 MiB between nodes but exceed
 * it, so a receiver that enforced it would repeatedly drop peers that have a large catalog.
 */
export const DEFAULT_LIMITS: Limits = {
  messageBytesMax: MESSAGE_BYTES_MAX,
  streamBytesMax: STREAM_BYTES_MAX,
  sendBufferBytesMax: SEND_BUFFER_BYTES_MAX,
}

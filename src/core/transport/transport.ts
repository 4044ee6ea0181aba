/**
 * The interface that every kind of connection implements: WebSocket, TCP, TLS over either, and
 * in-memory.
 *
 * A connection carries whole messages, each of which is one string (a UTF-8 JSON document). `send`
 * never blocks and never throws because of a slow peer. All writes of one event loop turn go
 * together into a bounded buffer. If that buffer overflows, the connection ends with a typed error.
 */
import type { NodeIdentity } from './node-header.ts'
import type { DialingProgram } from './program-header.ts'

/**
 * Whether the connection serves a client or links two nodes (`internal`). This selects the size
 * limits and the back-pressure policy.
 */

export type ConnectionKind = 'client' | 'internal'
export type ProtocolId = 'ws' | 'wss' | 'tcp' | 'tcps' | 'memory'

export interface CloseInfo {
  /**
   * The WebSocket close code. For TCP it is the nearest equivalent: 1000 for an orderly close, 1006
   * for an abrupt one, and 1009 for a message that is too large.
   */
  readonly code: number
  readonly reason: string
  /** The cause, if the close was not orderly. */
  readonly error?: Error
}

export interface ConnectionHandlers {
  /** Called for each inbound message, in order and never re-entrantly. */
  message(text: string): void
  /**
   * Called for an inbound message that was lost because it was not valid UTF-8 or its sender
   * aborted the stream. The connection stays open.
   */
  malformed(error: Error): void
  /**
   * Called for each message that was sent with `sendObject` on an in-process connection. The
   * receiver must not modify the value.
   */
  object?(value: object): void
  /** Called exactly once, after the last message. */
  close(info: CloseInfo): void
}

/** The result of the listener's access check for the other side. */
export interface RemoteIdentity {
  /** How the credential was presented, or `none` where none is required. */
  readonly method: 'none' | 'bearer' | 'api-key' | 'client-cert'
  /** The name of the credential in the settings, or the name in the certificate. */
  readonly name?: string
  /**
   * The role for which the credential is valid. If absent, it is valid for both clients and nodes.
   */
  readonly role?: 'client' | 'node'
  /**
   * Set only for a signed token. It holds the id by which the token can be revoked, and the expiry
   * time in Unix seconds.
   */
  readonly token?: { readonly id: string; readonly expiresAt: number }
  /**
   * Set only for one of the application's users. It holds the access policy's record of the login,
   * which the transport does not read.
   */
  readonly login?: object
}

/** An outbound message that is available both as a value and as serialised text. */
export interface OutboundObject {
  readonly value: object
  readonly text: string
}

export interface Connection {
  /** An id that is unique within the process, for use in logs and as a map key. */
  readonly id: string
  readonly kind: ConnectionKind
  readonly protocol: ProtocolId
  /** True if this side opened the connection. */
  readonly dialed: boolean
  /** `host:port` of the other side. */
  readonly remote: string
  /**
   * The IP address of the remote side. It is available only while the connection is open, and only
   * if the transport knows it.
   */
  readonly address?: string | undefined
  /**
   * The headers of the upgrade request, with lower-case names. There are none on TCP or on dialed
   * connections.
   */
  readonly headers: Readonly<Record<string, string>>
  readonly identity: RemoteIdentity
  readonly isOpen: boolean
  /** Bytes accepted by `send` that the kernel has not taken yet. */
  readonly bufferedBytes: number
  /**
   * The number of bytes received, including those of an incomplete message. Absent if the transport
   * does not count them.
   */
  readonly receivedBytes?: number
  /**
   * Sets the message handlers. It must be called in the same event loop turn in which the
   * connection was handed over.
   */
  attach(handlers: ConnectionHandlers): void
  /**
   * Queues one message. False (and nothing queued) when the connection is not open.
   * @param mayWait true for requests, answers and frames between nodes, which may wait beyond the
   *   limit of the send buffer (see send-budget.ts)
   * @throws MessageTooLargeError when the text exceeds the connection's outbound limit, and
   *   SendBufferFullError; the connection is unharmed.
   */
  send(text: string, mayWait?: boolean): boolean
  /**
   * Writes the queued messages now instead of at the end of the event loop turn, so that the remote
   * side can start on them. Absent if the transport does not batch writes.
   */
  flush?(): void
  /**
   * Like {@link send}, but passes the message as a value, without serialising and parsing it. Only
   * in-process connections have this method.
   */
  sendObject?(frame: OutboundObject): boolean
  /**
   * Sends one message of unknown or very large size in chunks. TCP uses its stream mode, and
   * WebSocket sends one ordinary message. Messages sent in the meantime go out after it. If the
   * source fails, the receiver's `malformed` handler is called and the promise rejects with the
   * source's error.
   */
  sendStream(source: StreamSource): Promise<void>
  /**
   * The round-trip time of the last keep-alive ping, in ms. It is undefined until a pong has
   * arrived, and on TCP, which sends no keep-alive pings.
   */
  readonly roundTripMs?: number | undefined
  /**
   * Sends a transport-level ping and resolves with its round-trip time in milliseconds. Rejects
   * with TransportTimeoutError after the heartbeat timeout.
   */
  ping(): Promise<number>
  /**
   * Sets the maximum size of inbound messages from now on. Streams may then be as large as
   * `streamBytesMax` allows. Absent if the transport does not limit sizes.
   */
  receiveUpTo?(bytesMax: number): void
  /**
   * Flushes the messages sent so far and closes the connection in an orderly way. It is idempotent.
   */
  close(code?: number, reason?: string): void
}

/** The content of a streamed message: a whole string or byte array, or its chunks in order. */
export type StreamSource =
  string | Uint8Array | AsyncIterable<string | Uint8Array> | Iterable<string | Uint8Array>

/**
 * The refusal of a connection attempt. A WebSocket listener answers with this HTTP status, and a
 * TCP listener closes the socket.
 */
export interface AccessRefused {
  readonly status: 401 | 403 | 429 | 503
  readonly reason: string
}

export interface Listener {
  readonly protocol: ProtocolId
  /** The URL of the listener, with the port that was actually bound. */
  readonly url: string
  readonly port: number
  /** The number of open connections. */
  readonly connections: number
  readonly connectionsTotal: number
  /**
   * Checks the certificate files now instead of at the next poll. Resolves with true if the
   * certificates were reloaded.
   */
  reloadCertificates(): Promise<boolean>
  /**
   * Stops accepting connections, closes every open one with code 1001, and resolves when they have
   * all closed.
   */
  close(): Promise<void>
}

/**
 * A node's access to the network. It uses real sockets in production and a simulated network in
 * simulations.
 */
export interface Network {
  listen(options: ListenOptions, accept: (connection: Connection) => void): Promise<Listener>
  dial(url: string, options?: DialOptions): Promise<Connection>
}

export interface TlsOptions {
  /**
   * The PEM files with this side's own certificate and key. They are the server identity, or the
   * client certificate for mutual TLS.
   */
  readonly certFile?: string | undefined
  readonly keyFile?: string | undefined
  /**
   * The file with the trusted certificate authorities. A dialer trusts them in addition to the
   * system's, and a listener trusts only these.
   */
  readonly caFile?: string | undefined
  /**
   * For a dialer, whether to verify the server's certificate chain and host name (default true).
   * For a listener, whether to require and verify a client certificate (default false).
   */
  readonly verify?: boolean | undefined
}

export interface Limits {
  /** The maximum size of an inbound or outbound message, in bytes. */
  readonly messageBytesMax: number
  /**
   * The maximum size of an inbound message or stream until {@link Connection.receiveUpTo} changes
   * it, in bytes. By default, `messageBytesMax` and `streamBytesMax` apply.
   */
  readonly receivedBytesMax?: number
  /** A message may exceed `receivedBytesMax` by this much, which no error mentions. */
  readonly toleratedBytes?: number
  /** The maximum size of an inbound stream, in bytes. */
  readonly streamBytesMax: number
  /**
   * The maximum number of bytes in a connection's outbound buffer. A connection that exceeds it is
   * dropped as a slow consumer.
   */
  readonly sendBufferBytesMax: number
}

export interface ListenOptions {
  readonly protocol: Exclude<ProtocolId, 'memory'>
  readonly host: string
  /** The port to listen on, or 0 for any free port. */
  readonly port: number
  /** If true, a `node:cluster` worker shares the port with the other workers. */
  readonly isShared?: boolean
  readonly kind?: ConnectionKind
  readonly tls?: TlsOptions
  readonly limits?: Partial<Limits>
  /** The maximum number of concurrent connections. Further ones are refused with status 503. */
  readonly connectionsMax?: number
  readonly access?: AccessPolicy
  /** The WebSocket keep-alive settings: the interval between pings and the timeout for a pong. */
  readonly pingIntervalMs?: number
  readonly pongTimeoutMs?: number
  /**
   * For TCP only. An accepted connection is closed if it has sent no message within this time and
   * none is currently arriving. The default is 60 000 ms, and Infinity disables the timeout.
   */
  readonly firstMessageTimeoutMs?: number
}

/** Decides whether to accept each connection attempt. See access.ts. */
export interface AccessPolicy {
  /**
   * True if every connection must present a credential. A TCP listener then needs client
   * certificates, because TCP has no headers for tokens.
   */
  readonly credentialsRequired?: boolean
  /** The reverse proxies whose report of a client's address is believed. Default: none. */
  readonly proxies?:
    | {
        addressOf(
          peer: string,
          headers: Readonly<Record<string, string | readonly string[] | undefined>>,
        ): string
      }
    | undefined
  check(request: AccessRequest): RemoteIdentity | AccessRefused
  /**
   * Replaces `check` for a request that presents a signed token, which is verified asynchronously.
   * Returns undefined if the request has no signed token.
   */
  checkSigned?(request: AccessRequest): Promise<RemoteIdentity | AccessRefused> | undefined
}

export interface AccessRequest {
  readonly remoteAddress: string
  readonly headers: Readonly<Record<string, string>>
  /** The path and query string of the upgrade request, or `/` on TCP. */
  readonly path: string
  /** Name in the verified client certificate. */
  readonly clientCertificate?: string
  /** Whether the client has used TLS, as far as the connection or a proxy's header shows. */
  readonly usesTls?: boolean | undefined
  /**
   * True if the application is asked next when the credential is missing or unknown. That outcome
   * is then not reported as a refusal.
   */
  readonly mayBeUser?: boolean | undefined
  /** True on a simulated network, whose hosts are all in one process and so count as local. */
  readonly isSimulated?: boolean
}

export interface DialOptions {
  readonly kind?: ConnectionKind | undefined
  readonly connectTimeoutMs?: number | undefined
  readonly signal?: AbortSignal | undefined
  readonly tls?: TlsOptions | undefined
  readonly limits?: Partial<Limits> | undefined
  readonly authToken?: string | undefined
  /** Whether the client can renew its token on the open connection. */
  readonly renews?: boolean | undefined
  /**
   * Whether the token may go into the URL, as Python nodes need in some cases. Defaults to false.
   */
  readonly tokenInUrl?: boolean | undefined
  readonly apiKey?: string | undefined
  /**
   * The identity of the dialing node. If the remote side rejects the credential, it uses this to
   * report which node it refused.
   */
  readonly node?: NodeIdentity | undefined
  /** The identity of the dialing client process, which nodes show to operators. */
  readonly program?: DialingProgram | undefined
  readonly pingIntervalMs?: number | undefined
  readonly pongTimeoutMs?: number | undefined
}

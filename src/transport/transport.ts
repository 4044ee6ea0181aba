/**
 * The transport interface: the common view of every kind of connection (WebSocket, TCP, TLS over
 * either, memory).
 *
 * A connection carries whole messages; a message is one text (a UTF-8 JSON document). `send` never
 * waits and never throws for a slow peer: all writes of one turn of the event loop go together into
 * a bounded buffer. If it overflows, the connection ends with a typed error.
 */
import type { NodeIdentity } from './node-header.ts'
import type { DialingProgram } from './program-header.ts'

/** The kind of the other side; selects size limits and back-pressure policy. */
import type { TrustedProxies } from './security/proxies.ts'

export type ConnectionKind = 'client' | 'internal'
export type ProtocolId = 'ws' | 'wss' | 'tcp' | 'tcps' | 'memory'

export interface CloseInfo {
  /**
   * WebSocket close code; for TCP its nearest equivalent: 1000 orderly, 1006 torn down, 1009
   * message too large.
   */
  readonly code: number
  readonly reason: string
  /** Why, when it was not an orderly close. */
  readonly error?: Error
}

export interface ConnectionHandlers {
  /** One inbound message; called in order, one after another, never re-entrantly. */
  message(text: string): void
  /**
   * One inbound message that was lost: not valid UTF-8, or a stream its sender gave up. The
   * connection stays open.
   */
  malformed(error: Error): void
  /**
   * One inbound message of a connection inside this process that was sent with `sendObject`. Never
   * changed by the receiver.
   */
  object?(value: object): void
  /** Called exactly once, after the last message. */
  close(info: CloseInfo): void
}

/** The result of the listener's access check for the other side. */
export interface RemoteIdentity {
  /** How the credential was presented, or `none` where none is required. */
  readonly method: 'none' | 'bearer' | 'api-key' | 'client-cert'
  /** Name given to the credential in the settings, or the name in the certificate. */
  readonly name?: string
  /** What the credential admits; absent: clients and nodes alike. */
  readonly role?: 'client' | 'node'
  /** Of a signed token: it may be revoked, and expires (Unix seconds). */
  readonly token?: { readonly id: string; readonly expiresAt: number }
}

/** A message that can be passed as a value, or printed. */
export interface OutboundObject {
  readonly value: object
  readonly text: string
}

export interface Connection {
  /** Unique within the process, for logs and maps. */
  readonly id: string
  readonly kind: ConnectionKind
  readonly protocol: ProtocolId
  /** True when this side opened it. */
  readonly dialed: boolean
  /** `host:port` of the other side. */
  readonly remote: string
  /** IP address of the other side while the connection is open, where the transport knows one. */
  readonly address?: string | undefined
  /** Upgrade request headers, names in lower case; empty on TCP and on dialed connections. */
  readonly headers: Readonly<Record<string, string>>
  readonly identity: RemoteIdentity
  readonly isOpen: boolean
  /** Bytes accepted by `send` that the kernel has not taken yet. */
  readonly bufferedBytes: number
  /**
   * Bytes that have arrived, also of a message that is not complete; absent where nothing counts
   * them.
   */
  readonly receivedBytes?: number
  /** Sets the receiver of messages; must be called in the turn the connection was handed over. */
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
   * Writes what was sent now, before the turn ends, so that the other side can start on it. Absent
   * where nothing waits for the turn.
   */
  flush?(): void
  /**
   * Only on connections inside one process: passes a message as a value, without printing and
   * parsing it. Otherwise like {@link send}.
   */
  sendObject?(frame: OutboundObject): boolean
  /**
   * Sends one message of unknown or very large size piece by piece (TCP stream mode; one ordinary
   * message on WebSocket). Other messages sent meanwhile leave after it. When the source fails, the
   * receiver's `malformed` is called and the promise rejects with the source's error.
   */
  sendStream(source: StreamSource): Promise<void>
  /**
   * Round trip of the last keep-alive ping, ms; undefined before its pong, and where none is sent
   * (TCP).
   */
  readonly roundTripMs?: number | undefined
  /**
   * Round trip of a transport-level ping, in milliseconds.
   * @throws TransportTimeoutError after the heartbeat timeout.
   */
  ping(): Promise<number>
  /**
   * Sets the largest message that is taken in from now on; where it is absent, nothing is limited.
   * Streams may then be as large as the limits say.
   */
  receiveUpTo?(bytesMax: number): void
  /** Orderly close: what was sent before is flushed first. Idempotent. */
  close(code?: number, reason?: string): void
}

/** A whole text or byte string, or its pieces in order. */
export type StreamSource =
  | string
  | Uint8Array
  | AsyncIterable<string | Uint8Array>
  | Iterable<string | Uint8Array>

/** Refuses a connection before it exists: with this HTTP status on WebSocket, by closing on TCP. */
export interface AccessRefused {
  readonly status: 401 | 403 | 503
  readonly reason: string
}

export interface Listener {
  readonly protocol: ProtocolId
  /** URL with the port really bound. */
  readonly url: string
  readonly port: number
  /** Open connections. */
  readonly connections: number
  readonly connectionsTotal: number
  /**
   * Checks the certificate files now instead of at the next poll. True when new certificates are in
   * use.
   */
  reloadCertificates(): Promise<boolean>
  /** Stops accepting, closes every connection with 1001, resolves when all are gone. */
  close(): Promise<void>
}

/**
 * A node's access to the network. In production these are sockets; in a simulation, a modelled
 * network.
 */
export interface Network {
  listen(options: ListenOptions, accept: (connection: Connection) => void): Promise<Listener>
  dial(url: string, options?: DialOptions): Promise<Connection>
}

export interface TlsOptions {
  /**
   * PEM files. `certFile` and `keyFile`: own certificate (server identity, or client certificate
   * for mutual TLS).
   */
  readonly certFile?: string | undefined
  readonly keyFile?: string | undefined
  /** Trusted authorities: for a dialer besides those of the system, for a listener alone. */
  readonly caFile?: string | undefined
  /**
   * Dialer: verify chain and host name (default true). Listener: require and verify a client
   * certificate (default false).
   */
  readonly verify?: boolean | undefined
}

export interface Limits {
  /** Largest inbound and outbound message, bytes. */
  readonly messageBytesMax: number
  /**
   * Largest inbound message and stream until {@link Connection.receiveUpTo} says otherwise, bytes;
   * default: as above and below.
   */
  readonly receivedBytesMax?: number
  /** Largest inbound stream, bytes. */
  readonly streamBytesMax: number
  /** Bytes waiting in one connection's outbound buffer before it is dropped as a slow consumer. */
  readonly sendBufferBytesMax: number
}

export interface ListenOptions {
  readonly protocol: Exclude<ProtocolId, 'memory'>
  readonly host: string
  /** 0: any free port. */
  readonly port: number
  /** In a worker of `node:cluster`: share the port with the other workers. */
  readonly isShared?: boolean
  readonly kind?: ConnectionKind
  readonly tls?: TlsOptions
  readonly limits?: Partial<Limits>
  /** Most connections at once; one more is refused with 503. */
  readonly connectionsMax?: number
  readonly access?: AccessPolicy
  /** WebSocket keep-alive: ping period and how long a pong may take. */
  readonly pingIntervalMs?: number
  readonly pongTimeoutMs?: number
  /**
   * TCP: an accepted connection that has brought no message after this time, and brings none now,
   * is closed. Default 60 000; Infinity: never.
   */
  readonly firstMessageTimeoutMs?: number
}

/** Checks each connection before it exists; see access.ts. */
export interface AccessPolicy {
  /**
   * True when every connection must show a credential. TCP has no headers: such a listener then
   * needs client certificates.
   */
  readonly credentialsRequired?: boolean
  /** The reverse proxies whose report of a client's address is believed. Default: none. */
  readonly proxies?: Pick<TrustedProxies, 'addressOf'> | undefined
  check(request: AccessRequest): RemoteIdentity | AccessRefused
  /**
   * Takes the place of `check` for a request that shows a signed token, which takes a moment.
   * Undefined: it shows none.
   */
  checkSigned?(request: AccessRequest): Promise<RemoteIdentity | AccessRefused> | undefined
}

export interface AccessRequest {
  readonly remoteAddress: string
  readonly headers: Readonly<Record<string, string>>
  /** Path and query of the upgrade request; `/` on TCP. */
  readonly path: string
  /** Name in the verified client certificate. */
  readonly clientCertificate?: string
}

export interface DialOptions {
  readonly kind?: ConnectionKind | undefined
  readonly connectTimeoutMs?: number | undefined
  readonly signal?: AbortSignal | undefined
  readonly tls?: TlsOptions | undefined
  readonly limits?: Partial<Limits> | undefined
  readonly authToken?: string | undefined
  readonly apiKey?: string | undefined
  /**
   * Of the node that dials. One that is refused for its credential is named by it where it is
   * refused.
   */
  readonly node?: NodeIdentity | undefined
  /** Of the client that dials: nodes name it to operators. */
  readonly program?: DialingProgram | undefined
  readonly pingIntervalMs?: number | undefined
  readonly pongTimeoutMs?: number | undefined
}

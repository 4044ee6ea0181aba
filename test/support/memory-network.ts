/**
 * An in-process network for tests. It gives the same guarantees as the socket transports, without
 * using sockets.
 *
 * Two connections form a pair. Each receives what the other sends, in order and in a later turn of
 * the event loop. Delivery uses the timers of the Env, so a virtual clock controls it too. Size
 * limits are enforced on both sides, and the outbound buffer is bounded: bytes count as buffered
 * until they are delivered.
 */

import type { Env } from '../../src/core/base/index.ts'
import { nextConnectionId } from '../../src/core/transport/connection-id.ts'
import {
  CLOSE_GOING_AWAY,
  CLOSE_NORMAL,
  CLOSE_TOO_BIG,
  CLOSE_TRY_AGAIN_LATER,
  CONNECTIONS_MAX,
  DEFAULT_LIMITS,
  SHUTDOWN_REASON,
} from '../../src/core/transport/constants.ts'
import {
  AccessDeniedError,
  firstLine,
  InvalidUrlError,
  MessageTooLargeError,
  SlowConsumerError,
  StreamAbortedError,
  StreamTooLargeError,
  TransportConnectionError,
} from '../../src/core/transport/errors.ts'
import { DEFAULT_ACCESS } from '../../src/core/transport/security/access.ts'
import { NO_HEADERS, NO_IDENTITY } from '../../src/core/transport/socket-connection.ts'
import { collectStream } from '../../src/core/transport/stream-source.ts'
import type {
  AccessRefused,
  CloseInfo,
  Connection,
  ConnectionHandlers,
  ConnectionKind,
  DialOptions,
  Limits,
  Listener,
  ListenOptions,
  Network,
  RemoteIdentity,
  StreamSource,
} from '../../src/core/transport/transport.ts'

export interface MemoryNetworkOptions {
  readonly env: Env
  readonly limits?: Partial<Limits>
  /**
   * The one-way delay of every delivery. With the default of 0, a message is delivered in a later
   * turn of the event loop.
   */
  readonly delayMs?: number
}

export interface MemoryNetworkSnapshot {
  readonly listeners: number
  readonly connectionsOpen: number
  readonly messagesDelivered: number
}

export interface MemoryNetwork extends Network {
  snapshot(): MemoryNetworkSnapshot
}

interface BoundListener {
  readonly options: ListenOptions
  readonly accept: (connection: Connection) => void
  readonly connections: Set<MemoryConnection>
  total: number
}

export function createMemoryNetwork(options: MemoryNetworkOptions): MemoryNetwork {
  return new ProcessNetwork(options)
}

class ProcessNetwork implements MemoryNetwork {
  readonly #env: Env
  readonly #delayMs: number
  readonly #limits: Limits
  /** The listeners, keyed by port. */
  readonly #listeners = new Map<number, BoundListener>()
  #nextPort = 1
  #connectionsOpen = 0
  #messagesDelivered = 0

  constructor({ delayMs = 0, env, limits }: MemoryNetworkOptions) {
    this.#env = env
    this.#delayMs = delayMs
    this.#limits = { ...DEFAULT_LIMITS, ...limits }
  }

  async listen(
    options: ListenOptions,
    accept: (connection: Connection) => void,
  ): Promise<Listener> {
    const port = options.port === 0 ? this.#freePort() : options.port
    if (this.#listeners.has(port))
      throw new TransportConnectionError(`Cannot listen on memory port ${port}: in use`, {
        code: 'LISTEN',
      })
    const bound: BoundListener = { options, accept, connections: new Set(), total: 0 }
    this.#listeners.set(port, bound)
    return {
      protocol: 'memory',
      url: `memory://${options.host}:${port}`,
      port,
      get connections() {
        return bound.connections.size
      },
      get connectionsTotal() {
        return bound.total
      },
      reloadCertificates: async () => false,
      close: () => this.#close(port, bound),
    }
  }

  async dial(url: string, options: DialOptions = {}): Promise<Connection> {
    options.signal?.throwIfAborted()
    const match = /^(?:memory|wss?|tcps?):\/\/([^/?]+):(\d+)/i.exec(url)
    if (match === null) throw new InvalidUrlError(`Invalid memory URL: ${url}`)
    const bound = this.#listeners.get(Number(match[2]))
    if (bound === undefined)
      throw new TransportConnectionError(`Memory connection failed: ${url}: no listener`)
    const headers = headersOf(options)
    const identity = identityAt(bound, headers)
    if ('status' in identity) {
      throw new AccessDeniedError(
        `Memory connection failed: ${url} answered ${identity.status}`,
        identity.status,
      )
    }
    const near = new MemoryConnection(
      options.kind,
      true,
      `${match[1]}:${match[2]}`,
      NO_HEADERS,
      NO_IDENTITY,
      { ...this.#limits, ...options.limits },
    )
    const far = new MemoryConnection(
      bound.options.kind,
      false,
      `memory:${near.id}`,
      headers,
      identity,
      { ...this.#limits, ...bound.options.limits },
    )
    this.#join(near, far, bound)
    bound.accept(far)
    return near
  }

  snapshot(): MemoryNetworkSnapshot {
    return {
      listeners: this.#listeners.size,
      connectionsOpen: this.#connectionsOpen,
      messagesDelivered: this.#messagesDelivered,
    }
  }

  #join(near: MemoryConnection, far: MemoryConnection, bound: BoundListener): void {
    const wire = {
      later: (run: () => void) => this.#later(run),
      delivered: () => {
        this.#messagesDelivered++
      },
    }
    near.join(far, wire, () => {
      this.#connectionsOpen--
    })
    far.join(near, wire, () => bound.connections.delete(far))
    this.#connectionsOpen++
    bound.connections.add(far)
    bound.total++
  }

  #close(port: number, { connections }: BoundListener): Promise<void> {
    return new Promise((resolve) => {
      this.#listeners.delete(port)
      for (const connection of connections) connection.close(CLOSE_GOING_AWAY, SHUTDOWN_REASON)
      const wait = (): void => (connections.size === 0 ? resolve() : this.#later(wait))
      wait()
    })
  }

  #later(run: () => void): void {
    this.#env.timers.after(this.#delayMs, run)
  }

  #freePort(): number {
    while (this.#listeners.has(this.#nextPort)) this.#nextPort++
    return this.#nextPort++
  }
}

function headersOf({ apiKey, authToken }: DialOptions): Readonly<Record<string, string>> {
  if (authToken === undefined && apiKey === undefined) return NO_HEADERS
  const headers: Record<string, string> = {}
  if (authToken !== undefined) headers.authorization = `Bearer ${authToken.trim()}`
  if (apiKey !== undefined) headers['x-api-key'] = apiKey.trim()
  return headers
}

function identityAt(
  { connections, options }: BoundListener,
  headers: Readonly<Record<string, string>>,
): RemoteIdentity | AccessRefused {
  if (connections.size >= (options.connectionsMax ?? CONNECTIONS_MAX))
    return { status: 503, reason: 'too many connections' }
  const access = options.access ?? DEFAULT_ACCESS
  return access.check({ remoteAddress: 'memory', headers, path: '/', isSimulated: true })
}

interface MemoryWire {
  later(fn: () => void): void
  delivered(): void
}

class MemoryConnection implements Connection {
  readonly id = nextConnectionId('memory')
  readonly kind: ConnectionKind
  readonly protocol = 'memory'
  readonly address = 'memory'
  readonly dialed: boolean
  readonly remote: string
  readonly headers: Readonly<Record<string, string>>
  readonly identity: RemoteIdentity
  readonly #limits: Limits
  #state: 'open' | 'closing' | 'closed' = 'open'
  #handlers: ConnectionHandlers | undefined
  #peer: MemoryConnection | undefined
  #wire: MemoryWire | undefined
  #onClosed: (() => void) | undefined
  #waitingBytes = 0
  /** Messages that arrived before handlers were attached. */
  #early: (() => void)[] = []

  constructor(
    kind: ConnectionKind | undefined,
    dialed: boolean,
    remote: string,
    headers: Readonly<Record<string, string>>,
    identity: RemoteIdentity,
    limits: Limits,
  ) {
    this.kind = kind ?? 'client'
    this.dialed = dialed
    this.remote = remote
    this.headers = headers
    this.identity = identity
    this.#limits = limits
  }

  join(peer: MemoryConnection, wire: MemoryWire, onClosed: () => void): void {
    this.#peer = peer
    this.#wire = wire
    this.#onClosed = onClosed
  }

  get isOpen(): boolean {
    return this.#state === 'open'
  }

  get bufferedBytes(): number {
    return this.#waitingBytes
  }

  attach(handlers: ConnectionHandlers): void {
    this.#handlers = handlers
    const early = this.#early
    this.#early = []
    for (const event of early) this.#wire?.later(event)
  }

  send(text: string): boolean {
    if (this.#state !== 'open') return false
    const bytes = Buffer.byteLength(text)
    if (bytes > this.#limits.messageBytesMax)
      throw new MessageTooLargeError(bytes, this.#limits.messageBytesMax)
    return this.#transmit(text, bytes, false)
  }

  async sendStream(source: StreamSource): Promise<void> {
    if (this.#state !== 'open')
      throw new TransportConnectionError('Memory connection not connected')
    let text: string
    try {
      text = await collectStream(source, this.#limits.streamBytesMax)
    } catch (error) {
      const peer = this.#peer
      this.#wire?.later(() => peer?.receiveMalformed(new StreamAbortedError()))
      throw error
    }
    if (!this.#transmit(text, Buffer.byteLength(text), true))
      throw new TransportConnectionError('Memory connection closed')
  }

  #transmit(text: string, bytes: number, stream: boolean): boolean {
    if (this.#state !== 'open') return false
    if (this.#waitingBytes > this.#limits.sendBufferBytesMax) {
      const error = new SlowConsumerError(
        this.#waitingBytes,
        `limit ${this.#limits.sendBufferBytesMax}`,
      )
      this.#end({ code: CLOSE_TRY_AGAIN_LATER, reason: firstLine(error), error })
      return false
    }
    this.#waitingBytes += bytes
    const peer = this.#peer
    this.#wire?.later(() => {
      this.#waitingBytes -= bytes
      peer?.receive(text, bytes, stream)
    })
    return true
  }

  async ping(): Promise<number> {
    if (this.#state !== 'open')
      throw new TransportConnectionError('Memory connection not connected')
    return new Promise((resolve) => this.#wire?.later(() => this.#wire?.later(() => resolve(0))))
  }

  close(code: number = CLOSE_NORMAL, reason = ''): void {
    if (this.#state === 'open') this.#end({ code, reason })
  }

  receive(text: string, bytes: number, stream: boolean): void {
    if (this.#state !== 'open') return
    if (this.#handlers === undefined) {
      this.#early.push(() => this.receive(text, bytes, stream))
      return
    }
    const bytesMax = stream ? this.#limits.streamBytesMax : this.#limits.messageBytesMax
    if (bytes > bytesMax) {
      const error = stream
        ? new StreamTooLargeError(bytes, bytesMax)
        : new MessageTooLargeError(bytes, bytesMax)
      this.#end({ code: CLOSE_TOO_BIG, reason: firstLine(error), error })
      return
    }
    this.#wire?.delivered()
    this.#handlers.message(text)
  }

  receiveMalformed(error: Error): void {
    if (this.#state === 'open') this.#handlers?.malformed(error)
  }

  /**
   * Closes both sides asynchronously. This side closes after the other side has received everything
   * that was sent earlier.
   */
  #end(info: CloseInfo): void {
    this.#state = 'closing'
    const peer = this.#peer
    this.#wire?.later(() => {
      peer?.closed({ code: info.code, reason: info.reason })
      this.#wire?.later(() => this.closed(info))
    })
  }

  closed(info: CloseInfo): void {
    if (this.#state === 'closed') return
    if (this.#handlers === undefined) {
      this.#early.push(() => this.closed(info))
      return
    }
    this.#state = 'closed'
    this.#onClosed?.()
    this.#handlers.close(info)
  }
}

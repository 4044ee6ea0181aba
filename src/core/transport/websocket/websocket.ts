/**
 * WebSocket transport (`ws`, `wss`): listener and dialer.
 *
 * The `ws` library does the handshake, the control frames, and the inbound frames that
 * frame-reader.ts leaves to it. Outbound messages bypass its sender: they are framed in
 * {@link TurnWriter} and written to the socket that the library reads from, which both HTTP upgrade
 * events provide. Every frame is written whole and nothing is compressed, so the two writers can
 * not interleave within a frame.
 *
 * Any path is accepted, queries are ignored, and subprotocols serve only a browser's login
 * (subprotocols.ts). Messages are sent as binary and accepted as binary or text.
 */

import { isUtf8 } from 'node:buffer'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import type { TLSSocket } from 'node:tls'
import {
  type ClientOptions,
  type RawData,
  type ServerOptions,
  WebSocket,
  WebSocketServer,
} from 'ws'
import { asOwnTraffic, hostForUrl } from '../../base/index.ts'
import { SIZE_LIMIT_TEXT } from '../../wire/index.ts'
import {
  CLOSE_ABNORMAL,
  CLOSE_INVALID_TEXT,
  CLOSE_KEEPALIVE_TIMEOUT,
  CLOSE_PROTOCOL_ERROR,
  CLOSE_TIMEOUT_MS,
  CLOSE_TOO_BIG,
  CONNECTIONS_MAX,
  HANDSHAKE_TIMEOUT_MS,
  HEARTBEAT_TIMEOUT_MS,
  PING_INTERVAL_MS,
  PONG_TIMEOUT_MS,
  UNREAD_BYTES,
} from '../constants.ts'
import type { TransportContext } from '../context.ts'
import { DialAttempt } from '../dial-attempt.ts'
import {
  dialTimeout,
  firstLine,
  ProtocolViolationError,
  SlowConsumerError,
  TransportConnectionError,
  TransportError,
  TransportTimeoutError,
} from '../errors.ts'
import type { KeepAliveSubject } from '../keep-alive.ts'
import { AcceptedConnections, startListener } from '../listening.ts'
import { nodeHeader } from '../node-header.ts'
import { programHeader } from '../program-header.ts'
import { DEFAULT_ACCESS, refusalResponse } from '../security/access.ts'
import { showSecrets } from '../security/handshake-credentials.ts'
import { clientUsesTls } from '../security/proxies.ts'
import { clientCertificateName, dialError, loadClientTls, loadServerTls } from '../security/tls.ts'
import {
  type ConnectionInit,
  NO_HEADERS,
  NO_IDENTITY,
  SocketConnection,
} from '../socket-connection.ts'
import { collectStream } from '../stream-source.ts'
import type {
  AccessRefused,
  AccessRequest,
  Connection,
  DialOptions,
  Limits,
  Listener,
  ListenOptions,
  RemoteIdentity,
  StreamSource,
} from '../transport.ts'
import { withoutQuery } from '../url.ts'
import { closeReason } from './close-reason.ts'
import { deniedError } from './denied-dials.ts'
import { initialPayloadMax, limitPayload, readAheadOf, receiverOf } from './frame-reader.ts'
import { createHttpServer, createHttpsServer } from './http-servers.ts'
import {
  offersRenewal,
  RENEWS_HEADER,
  wantsRefusalMessage,
  withOfferedToken,
} from './login-headers.ts'
import { ADMITTING, CLOSE_REFUSED, REFUSING } from './subprotocols.ts'
import { clientFraming, serverFraming } from './websocket-frames.ts'

interface WebSocketInit extends ConnectionInit {
  readonly pingIntervalMs: number
  readonly pongTimeoutMs: number
}

/**
 * A `ws` socket with a reference to our connection. This lets the event listeners be shared
 * functions instead of five closures per connection.
 */
class OwnedWebSocket extends WebSocket {
  connection: WebSocketConnection | undefined = undefined

  /**
   * The library gives no reason when a message is too large. It also sends the peer's close reason
   * back unchecked, because its check of UTF-8 is switched off.
   */
  override close(code?: number, reason?: string | Buffer): void {
    if (Buffer.isBuffer(reason) && !isUtf8(reason)) return super.close(CLOSE_INVALID_TEXT)
    const isTooLarge = code === CLOSE_TOO_BIG && reason === undefined
    super.close(code, isTooLarge ? this.connection?.tooLarge : reason)
  }
}

const SILENT = -1
/**
 * The maximum number of consecutive pings that are skipped because messages are arriving. The next
 * ping is sent anyway, to measure the round-trip time.
 */
const PINGS_SKIPPED_MAX = 8

class WebSocketConnection extends SocketConnection implements KeepAliveSubject {
  readonly pingIntervalMs: number
  readonly pongTimeoutMs: number
  roundTripMs: number | undefined = undefined
  readonly #ws: OwnedWebSocket
  #receivedBytesMax: number
  #pingDueMs: number
  /**
   * The deadline for the pong to the last keep-alive ping. When no pong is awaited, the value is 0
   * if a message has arrived since the last pong or skipped ping, and {@link SILENT} if none has.
   */
  #pongDueMs = SILENT
  #pingsSkipped = 0
  /**
   * The monotonic clock time at which the last keep-alive ping was sent, or NaN once it has been
   * answered.
   */
  #pingSentMs = Number.NaN
  #pings: Map<string, () => void> | undefined
  /** Whether the message that is being delivered came as text, and not as binary. */
  #isText = false

  constructor(context: TransportContext, ws: OwnedWebSocket, socket: Socket, init: WebSocketInit) {
    super(context, socket, init.dialed ? clientFraming : serverFraming, init)
    this.pingIntervalMs = init.pingIntervalMs
    this.pongTimeoutMs = init.pongTimeoutMs
    this.#ws = ws
    this.#receivedBytesMax = receivedBytesMaxOf(init.limits)
    ws.connection = this
    const receiver = receiverOf(ws)
    if (receiver !== undefined) readAheadOf(receiver, this)
    ws.on('message', onMessage)
    ws.on('pong', onPong)
    ws.on('error', onError)
    ws.on('close', onClose)
    this.#pingDueMs = context.keepAlive.add(this)
  }

  /**
   * The connection counts as closed as soon as a close frame has been sent or received, because no
   * message may follow one.
   */
  override get isOpen(): boolean {
    return super.isOpen && this.#ws.readyState === WebSocket.OPEN
  }

  receiveUpTo(bytesMax: number): void {
    this.#receivedBytesMax = bytesMax
    limitPayload(this.#ws, bytesMax)
  }

  async sendStream(source: StreamSource): Promise<void> {
    if (!this.isOpen) throw new TransportConnectionError('WebSocket not connected')
    const text = await collectStream(source, this.limits.messageBytesMax)
    if (!this.send(text)) throw new TransportConnectionError('WebSocket connection closed')
  }

  ping(): Promise<number> {
    if (!this.isOpen) return Promise.reject(new TransportConnectionError('WebSocket not connected'))
    const { clock, timers, random } = this.context.env
    const started = clock.monotonic()
    const payload = Buffer.from(random.bytes(8))
    const key = payload.toString('latin1')
    this.#pings ??= new Map()
    const pings = this.#pings
    return new Promise((resolve, reject) => {
      const timeoutMs = HEARTBEAT_TIMEOUT_MS[this.kind]
      const cancel = timers.after(timeoutMs, () => {
        pings.delete(key)
        reject(
          this.isOpen
            ? new TransportTimeoutError(`WebSocket ping timeout: no pong within ${timeoutMs} ms`)
            : new TransportConnectionError('WebSocket connection closed'),
        )
      })
      pings.set(key, () => {
        cancel()
        resolve(clock.monotonic() - started)
      })
      this.writer.flush()
      this.#ws.ping(payload)
    })
  }

  sweep(nowMs: number): void {
    if (!this.isOpen) return
    if (this.isPaused) {
      // While reading is paused, pongs may be waiting unread behind requests. The connection is
      // then judged only by whether our writes make progress.
      this.#pongDueMs = SILENT
      this.sweepStall(nowMs)
      return
    }
    if (this.#pongDueMs > 0) {
      if (nowMs <= this.#pongDueMs) return
      this.context.counters.keepAliveTimeouts++
      this.discard(CLOSE_KEEPALIVE_TIMEOUT, this.#missingPongError())
    } else if (nowMs >= this.#pingDueMs) {
      this.#pingDueMs = nowMs + this.pingIntervalMs
      if (this.#pongDueMs !== SILENT && this.#pingsSkipped < PINGS_SKIPPED_MAX) {
        this.#pongDueMs = SILENT
        this.#pingsSkipped++
        return
      }
      this.#pingsSkipped = 0
      this.#pongDueMs = nowMs + this.pongTimeoutMs
      this.#pingSentMs = this.context.env.clock.monotonic()
      this.#ws.ping()
    }
  }

  /**
   * Builds the error for a missing pong. If much data is also buffered for the peer, it has stopped
   * reading and is reported as a slow consumer.
   */
  #missingPongError(): Error {
    const waiting = this.bufferedBytes
    if (waiting < UNREAD_BYTES)
      return new TransportConnectionError('keepalive ping timeout', { code: 'KEEPALIVE_TIMEOUT' })
    this.context.counters.slowConsumers++
    return new SlowConsumerError(waiting, `no answer to a ping for ${this.pongTimeoutMs / 1000} s`)
  }

  received(chunk: Buffer, start: number, end: number, isText: boolean): void {
    // A peer that sends messages is alive, even if its pong waits behind them.
    this.#pongDueMs = 0
    this.#isText = isText
    this.deliver(chunk, start, end)
  }

  /** The size is checked again, because an unknown version of the library has a higher limit. */
  receivedByLibrary(payload: Buffer, isText: boolean): void {
    if (payload.length <= this.#receivedBytesMax)
      return this.received(payload, 0, payload.length, isText)
    this.#failAsTooLarge()
    this.startClose(CLOSE_TOO_BIG, this.tooLarge)
  }

  #failAsTooLarge(): void {
    this.context.counters.oversized++
    this.fail(CLOSE_TOO_BIG, new TransportError(this.tooLarge, { code: 'MESSAGE_TOO_LARGE' }))
  }

  /** An invalid binary message is only lost. Invalid text ends the connection (RFC 6455 §8.1). */
  protected override deliverMalformed(error: Error): void {
    if (!this.#isText) return super.deliverMalformed(error)
    this.context.counters.malformed++
    this.fail(CLOSE_INVALID_TEXT, error)
    this.writer.flush()
    this.startClose(CLOSE_INVALID_TEXT, 'text is not valid UTF-8')
  }

  pongReceived(data: Buffer): void {
    this.#pongDueMs = SILENT
    if (data.length === 0) return this.#recordRoundTrip()
    if (this.#pings === undefined) return
    const key = data.toString('latin1')
    const done = this.#pings.get(key)
    if (done === undefined) return
    this.#pings.delete(key)
    done()
  }

  /**
   * The close reason for an oversized message. The clients in this package parse the limit from
   * this text.
   */
  get tooLarge(): string {
    return SIZE_LIMIT_TEXT.write(this.#receivedBytesMax)
  }

  #recordRoundTrip(): void {
    const ms = this.context.env.clock.monotonic() - this.#pingSentMs
    if (ms >= 0) this.roundTripMs = ms
    this.#pingSentMs = Number.NaN
  }

  socketFailed(error: Error & { code?: string }): void {
    if (error.code === 'WS_ERR_UNSUPPORTED_MESSAGE_LENGTH') {
      this.#failAsTooLarge()
    } else if (error.code?.startsWith('WS_ERR')) {
      this.fail(CLOSE_PROTOCOL_ERROR, new ProtocolViolationError(firstLine(error)))
    } else {
      this.fail(
        CLOSE_ABNORMAL,
        new TransportConnectionError(`WebSocket connection closed: ${firstLine(error)}`, {
          cause: error,
        }),
      )
    }
  }

  socketClosed(code: number, reason: string): void {
    this.context.keepAlive.delete(this)
    const lost =
      code === CLOSE_ABNORMAL
        ? new TransportConnectionError('WebSocket connection closed')
        : undefined
    this.closed(code, reason, lost)
  }

  protected startClose(code: number, reason: string): void {
    this.#ws.close(code, closeReason(reason))
  }

  protected pauseReading(): void {
    this.#ws.pause()
  }

  protected resumeReading(): void {
    this.#ws.resume()
  }
}

function receivedBytesMaxOf({
  messageBytesMax,
  receivedBytesMax = messageBytesMax,
}: Limits): number {
  return receivedBytesMax
}

function onMessage(this: WebSocket, data: RawData, isBinary: boolean): void {
  ;(this as OwnedWebSocket).connection?.receivedByLibrary(data as Buffer, !isBinary)
}

function onPong(this: WebSocket, data: Buffer): void {
  ;(this as OwnedWebSocket).connection?.pongReceived(data)
}

function onError(this: WebSocket, error: Error): void {
  ;(this as OwnedWebSocket).connection?.socketFailed(error)
}

function onClose(this: WebSocket, code: number, reason: Buffer): void {
  ;(this as OwnedWebSocket).connection?.socketClosed(code, reason.toString())
}

/** The options of a listener, without those of the server that listens. */
export type UpgradeOptions = Omit<ListenOptions, 'host' | 'port' | 'tls'>

/** Turns the upgrade requests of an HTTP server into connections. */
export interface Upgrades {
  readonly connections: AcceptedConnections
  /** Handles the server's `upgrade` event by either accepting or refusing the connection. */
  upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void
}

/** How long a refused browser may take to confirm the close. */
const REFUSAL_TIMEOUT_MS = 1_000

/** The listener state that is needed to set up each accepted connection. */
interface AcceptContext {
  readonly context: TransportContext
  readonly options: UpgradeOptions
  readonly protocol: 'ws' | 'wss'
  readonly limits: Limits
  readonly connections: AcceptedConnections
  /** Completes the handshakes of refused browsers, only to tell them the reason. */
  readonly refusing: WebSocketServer
  accept(connection: Connection): void
}

export async function listenWebSocket(
  context: TransportContext,
  options: ListenOptions,
  accept: (connection: Connection) => void,
): Promise<Listener> {
  const protocol = options.protocol === 'wss' ? 'wss' : 'ws'
  const server = asOwnTraffic(await createServer(protocol, options))
  const upgrades = acceptUpgrades(context, options, accept)
  server.on('upgrade', upgrades.upgrade)
  server.on('clientError', ({ code }: NodeJS.ErrnoException, socket: Duplex) => {
    const status =
      code === 'HPE_HEADER_OVERFLOW' ? '431 Request Header Fields Too Large' : '400 Bad Request'
    if (socket.writable)
      socket.end(`HTTP/1.1 ${status}\r\nConnection: close\r\n\r\n`, () => socket.destroy())
    else socket.destroy()
  })
  return startListener(context, server, { ...options, protocol }, upgrades.connections, () =>
    server.closeAllConnections(),
  )
}

export function acceptUpgrades(
  context: TransportContext,
  options: UpgradeOptions,
  accept: (connection: Connection) => void,
): Upgrades {
  const protocol = options.protocol === 'wss' ? 'wss' : 'ws'
  const limits: Limits = { ...context.limits, ...options.limits }
  const connections = new AcceptedConnections()
  const serverOptions: ServerOptions<typeof OwnedWebSocket> & WithCloseTimeout = {
    noServer: true,
    perMessageDeflate: false,
    clientTracking: false,
    maxPayload: initialPayloadMax(receivedBytesMaxOf(limits)),
    // The connection checks each message itself, while it decodes it.
    skipUTF8Validation: true,
    closeTimeout: CLOSE_TIMEOUT_MS,
    handleProtocols: (offered) => ADMITTING.find((name) => offered.has(name)) ?? false,
    WebSocket: OwnedWebSocket,
  }
  const sockets = new WebSocketServer(serverOptions)
  const refusingOptions: ServerOptions & WithCloseTimeout = {
    noServer: true,
    clientTracking: false,
    maxPayload: 1,
    closeTimeout: REFUSAL_TIMEOUT_MS,
    handleProtocols: (offered) => REFUSING.find((name) => offered.has(name)) ?? false,
  }
  const refusing = new WebSocketServer(refusingOptions)
  const accepting = { context, options, protocol, limits, connections, refusing, accept } as const
  return {
    connections,
    upgrade: (request, socket, head) =>
      upgrade(accepting, sockets, request, socket as Socket, head),
  }
}

async function createServer(protocol: 'ws' | 'wss', { tls }: ListenOptions): Promise<Server> {
  const httpOptions = {
    // Without these timeouts, a request that never completes would hold its socket for ever.
    headersTimeout: HANDSHAKE_TIMEOUT_MS,
    requestTimeout: HANDSHAKE_TIMEOUT_MS,
    connectionsCheckingInterval: HANDSHAKE_TIMEOUT_MS / 2,
    noDelay: true,
    keepAlive: true,
  }
  if (protocol === 'ws') return createHttpServer(httpOptions, onPlainRequest)
  const tlsOptions = await loadServerTls(protocol, tls)
  return createHttpsServer(
    { ...httpOptions, handshakeTimeout: HANDSHAKE_TIMEOUT_MS, ...tlsOptions },
    onPlainRequest,
  )
}

/** Answers a client's handshake by either accepting or refusing the connection. */
function upgrade(
  accepting: AcceptContext,
  sockets: WebSocketServer,
  request: IncomingMessage,
  socket: Socket,
  head: Buffer,
): void {
  const { options, protocol } = accepting
  if (isFull(accepting, { request, socket, head })) return
  const access = options.access ?? DEFAULT_ACCESS
  const peer = socket.remoteAddress ?? ''
  const address = access.proxies?.addressOf(peer, request.headers) ?? peer
  const asked: AccessRequest = {
    remoteAddress: address,
    headers: withOfferedToken(request.headers) as Record<string, string>,
    path: request.url ?? '/',
    usesTls: clientUsesTls(socket, request.headers),
    clientCertificate: protocol === 'wss' ? clientCertificateName(socket as TLSSocket) : undefined,
  }
  const handshake: Handshake = { address, request, socket, head }
  const later = access.checkSigned?.(asked)
  if (later === undefined) return admit(accepting, sockets, handshake, access.check(asked))
  socket.on('error', ignore)
  void later.then((identity) => {
    socket.off('error', ignore)
    if (!isFull(accepting, handshake)) admit(accepting, sockets, handshake, identity)
  })
}

interface Handshake {
  /** The address of the client, which may be behind a trusted proxy. */
  readonly address: string
  readonly request: IncomingMessage
  readonly socket: Socket
  readonly head: Buffer
}

type Upgrade = Omit<Handshake, 'address'>

/**
 * Refuses the connection and returns true if the listener is closing or has reached its connection
 * limit.
 */
function isFull(accepting: AcceptContext, asked: Upgrade): boolean {
  const { connections, options } = accepting
  if (connections.isClosing) refuse(accepting, asked, { status: 503, reason: 'shutting down' })
  else if (connections.size >= (options.connectionsMax ?? CONNECTIONS_MAX))
    refuse(accepting, asked, { status: 503, reason: 'too many connections' })
  else return false
  return true
}

function admit(
  accepting: AcceptContext,
  sockets: WebSocketServer,
  handshake: Handshake,
  identity: RemoteIdentity | AccessRefused,
): void {
  if ('status' in identity) return refuse(accepting, handshake, identity)
  const { accept, connections, context, limits, options, protocol } = accepting
  const { address, head, request, socket } = handshake
  // A user's headers are not kept, because they hold the login and name no tenant or application.
  const headers = identity.login === undefined ? keptHeaders(request) : NO_HEADERS
  const remote = `${hostForUrl(address)}:${socket.remotePort}`
  sockets.handleUpgrade(request, socket, head, (ws) => {
    const connection = new WebSocketConnection(context, ws as OwnedWebSocket, socket, {
      kind: options.kind ?? 'client',
      protocol,
      dialed: false,
      remote,
      headers,
      identity,
      limits,
      onClosed: connections.onClosed,
      pingIntervalMs: options.pingIntervalMs ?? PING_INTERVAL_MS,
      pongTimeoutMs: options.pongTimeoutMs ?? PONG_TIMEOUT_MS,
    })
    connections.add(connection)
    context.counters.accepted++
    accept(connection)
    connection.holdUntilAttached()
  })
}

function refuse(
  { context: { counters, log }, refusing }: AcceptContext,
  { head, request, socket }: Upgrade,
  { reason, status }: AccessRefused,
): void {
  counters.refused++
  if (log.debugOn) log.debug(`Refused ${socket.remoteAddress}: ${status} ${reason}`)
  socket.on('error', ignore)
  if (!wantsRefusalMessage(request.headers)) {
    socket.end(refusalResponse(status, reason), () => socket.destroy())
    return
  }
  refusing.handleUpgrade(request, socket, head, (ws) => {
    ws.on('error', ignore)
    ws.send(reason)
    ws.close(CLOSE_REFUSED + status)
  })
}

/** The `ws` library supports this option, but its type definitions do not include it yet. */
interface WithCloseTimeout {
  readonly closeTimeout: number
}

function onPlainRequest(_request: IncomingMessage, response: ServerResponse): void {
  const body = 'This port speaks WebSocket.\n'
  response.writeHead(426, {
    Upgrade: 'websocket',
    Connection: 'Upgrade, close',
    'Content-Type': 'text/plain',
    'Content-Length': body.length,
  })
  response.end(body)
}

/**
 * Headers that matter only during the handshake. They are discarded, so that thousands of idle
 * connections do not keep them in memory.
 */
const FORGOTTEN_HEADERS = new Set([
  'host',
  'connection',
  'upgrade',
  'origin',
  'cookie',
  'pragma',
  'cache-control',
  'user-agent',
  'accept',
  'accept-encoding',
  'accept-language',
  'content-length',
  'x-mpreg-node',
])

function keptHeaders(request: IncomingMessage): Readonly<Record<string, string>> {
  let kept: Record<string, string> | undefined
  if (offersRenewal(request.headers)) kept = { [RENEWS_HEADER]: '1' }
  for (const name in request.headers) {
    if (FORGOTTEN_HEADERS.has(name) || name.startsWith('sec-')) continue
    const value = request.headers[name]
    kept ??= {}
    if (value !== undefined) kept[name] = Array.isArray(value) ? value.join(', ') : value
  }
  return kept ?? NO_HEADERS
}

function ignore(): void {}

export async function dialWebSocket(
  context: TransportContext,
  url: URL,
  options: DialOptions,
  onClosed: (connection: Connection) => void,
): Promise<Connection> {
  const { signal } = options
  signal?.throwIfAborted()
  const shown = withoutQuery(url)
  const limits: Limits = { ...context.limits, ...options.limits }
  const target = new URL(url)
  const isSecure = url.protocol === 'wss:'
  const host = url.hostname.replace(/^\[|\]$/g, '')
  let wasAccepted = false
  const clientOptions: ClientOptions & WithCloseTimeout = {
    perMessageDeflate: false,
    maxPayload: initialPayloadMax(receivedBytesMaxOf(limits)),
    skipUTF8Validation: true,
    closeTimeout: CLOSE_TIMEOUT_MS,
    headers: {
      ...showSecrets(options, target),
      ...(options.renews === true && { [RENEWS_HEADER]: '1' }),
      ...nodeHeader(options.node),
      ...programHeader(options.program, process.uptime()),
    },
    finishRequest(request) {
      request.once('socket', (opened) =>
        opened.once('connect', () => {
          wasAccepted = true
        }),
      )
      request.end()
    },
    ...(isSecure ? await loadClientTls(host, options.tls) : {}),
  }
  signal?.throwIfAborted()

  return new Promise((resolve, reject) => {
    const ws = new OwnedWebSocket(target, clientOptions)
    let socket: Socket | undefined
    const attempt = new DialAttempt(context, options, {
      discard() {
        ws.on('error', ignore)
        ws.terminate()
      },
      timeoutError: () => dialTimeout(`WebSocket connection timeout: ${shown}`, wasAccepted),
      reject,
    })
    ws.once('upgrade', (response) => {
      socket = response.socket
    })
    ws.once('unexpected-response', (_request, response) =>
      attempt.fail(deniedError(shown, response, options.authToken)),
    )
    ws.once('error', (error) => attempt.fail(dialError('WebSocket', shown, error)))
    ws.once('open', () => {
      if (socket === undefined || !attempt.settle()) return
      ws.removeAllListeners()
      const connection = new WebSocketConnection(context, ws, socket, {
        kind: options.kind ?? 'client',
        protocol: isSecure ? 'wss' : 'ws',
        dialed: true,
        remote: url.host,
        headers: NO_HEADERS,
        identity: NO_IDENTITY,
        limits,
        onClosed,
        pingIntervalMs: options.pingIntervalMs ?? PING_INTERVAL_MS,
        pongTimeoutMs: options.pongTimeoutMs ?? PONG_TIMEOUT_MS,
      })
      connection.holdUntilAttached()
      resolve(connection)
    })
  })
}

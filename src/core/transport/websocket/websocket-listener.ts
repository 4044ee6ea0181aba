/**
 * Accepts WebSocket connections, on a port of its own or from the upgrades of another HTTP server.
 * Any path is accepted, queries are ignored, and subprotocols serve only a browser's login
 * (subprotocols.ts).
 */
import type { IncomingHttpHeaders, IncomingMessage, Server, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import type { TLSSocket } from 'node:tls'
import type { ServerOptions, WebSocketServer } from 'ws'
import { asOwnTraffic, hostForUrl } from '../../base/index.ts'
import {
  CLOSE_TIMEOUT_MS,
  CONNECTIONS_MAX,
  HANDSHAKE_TIMEOUT_MS,
  PING_INTERVAL_MS,
  PONG_TIMEOUT_MS,
} from '../constants.ts'
import type { TransportContext } from '../context.ts'
import { AcceptedConnections, startListener } from '../listening.ts'
import { DEFAULT_ACCESS, headersWithToken, refusalResponse } from '../security/access.ts'
import { clientUsesTls } from '../security/proxies.ts'
import { clientCertificateName, loadServerTls } from '../security/tls.ts'
import { NO_HEADERS } from '../socket-connection.ts'
import type {
  AccessRefused,
  AccessRequest,
  Connection,
  Limits,
  Listener,
  ListenOptions,
  RemoteIdentity,
} from '../transport.ts'
import { initialPayloadMax } from './frame-reader.ts'
import { createHttpServer, createHttpsServer } from './http-servers.ts'
import { library } from './library.ts'
import {
  offersRenewal,
  RENEWS_HEADER,
  wantsRefusalMessage,
  withOfferedToken,
} from './login-headers.ts'
import { ADMITTING, CLOSE_REFUSED, REFUSING } from './subprotocols.ts'
import {
  ignore,
  OwnedWebSocket,
  receivedBytesMaxOf,
  WebSocketConnection,
  type WithCloseTimeout,
} from './websocket.ts'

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
  const sockets = new library.WebSocketServer(serverOptions)
  const refusingOptions: ServerOptions & WithCloseTimeout = {
    noServer: true,
    clientTracking: false,
    maxPayload: 1,
    closeTimeout: REFUSAL_TIMEOUT_MS,
    handleProtocols: (offered) => REFUSING.find((name) => offered.has(name)) ?? false,
  }
  const refusing = new library.WebSocketServer(refusingOptions)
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
  const handshake: Handshake = { asked, request, socket, head }
  const later = access.checkSigned?.(asked)
  if (later === undefined) return admit(accepting, sockets, handshake, access.check(asked))
  socket.on('error', ignore)
  void later.then((identity) => {
    socket.off('error', ignore)
    if (!isFull(accepting, handshake)) admit(accepting, sockets, handshake, identity)
  })
}

interface Handshake {
  /** Its address is that of the client, which may be behind a trusted proxy. */
  readonly asked: AccessRequest
  readonly request: IncomingMessage
  readonly socket: Socket
  readonly head: Buffer
}

type Upgrade = Omit<Handshake, 'asked'>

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
  const { asked, head, request, socket } = handshake
  // A user's headers are not kept, because they hold the login and name no tenant or application.
  const headers = identity.login === undefined ? keptHeaders(headersWithToken(asked)) : NO_HEADERS
  const remote = `${hostForUrl(asked.remoteAddress)}:${socket.remotePort}`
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

function keptHeaders(headers: IncomingHttpHeaders): Readonly<Record<string, string>> {
  let kept: Record<string, string> | undefined
  if (offersRenewal(headers)) kept = { [RENEWS_HEADER]: '1' }
  for (const name in headers) {
    if (FORGOTTEN_HEADERS.has(name) || name.startsWith('sec-')) continue
    const value = headers[name]
    kept ??= {}
    if (value !== undefined) kept[name] = Array.isArray(value) ? value.join(', ') : value
  }
  return kept ?? NO_HEADERS
}

/**
 * Intercepts requests and upgrades on an HTTP server before its listeners get them.
 *
 * Adding a listener would not work, because the other listeners would still run. A framework would
 * answer the same request with 404, and `ws` would complete or refuse the same handshake. The
 * server's `emit` method is therefore wrapped, which also covers listeners that are added or
 * replaced later.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Server } from 'node:net'
import type { Duplex } from 'node:stream'
import { Server as TlsServer } from 'node:tls'
import { IS_NODE } from '../../../core/platform/runtime.ts'

/** `handle` and `upgrade` return false to leave a request to the server's listeners. */
export interface Interceptor {
  handle(request: IncomingMessage, response: ServerResponse): boolean
  upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): boolean
  /**
   * Called when the server stops accepting connections. The server then waits for all its
   * connections, including upgraded ones.
   */
  serverCloses?(): void
}

type Request = Parameters<Interceptor['handle']>
type Upgrade = Parameters<Interceptor['upgrade']>

/** What receives the requests of one server, in the order in which it is asked. */
interface Chain {
  /** The newest comes first. */
  open: Interceptor[]
  /** The stand-ins of removed interceptors, by their keys. */
  readonly removed: Map<string, Interceptor>
  readonly declineUpgrade: typeof declineUpgrade
}

/**
 * The chain is a property of the server, so that the server is wrapped only once even if a
 * development server loads this module again at each edit.
 */
const CHAIN = Symbol.for('mpreg.interceptors')

/**
 * Passes the server's requests to the interceptor.
 * @returns A function that removes the interceptor. Its stand-in then gets the requests that no
 *   open interceptor takes. It must be small, because the server keeps one for each key.
 */
export function intercept(
  server: Server,
  interceptor: Interceptor,
): (standIn: Interceptor & { readonly key: string }) => void {
  const chain = (server as { [CHAIN]?: Chain })[CHAIN] ?? wrap(server)
  chain.open = [interceptor, ...chain.open]
  // A server emits `upgrade` only while it has a listener.
  if (!server.listeners('upgrade').includes(chain.declineUpgrade))
    server.on('upgrade', chain.declineUpgrade)
  return (standIn) => {
    chain.open = chain.open.filter((other) => other !== interceptor)
    chain.removed.set(standIn.key, standIn)
  }
}

function wrap(server: Server): Chain {
  const chain: Chain = { open: [], removed: new Map(), declineUpgrade }
  const emit: (event: string, ...args: unknown[]) => boolean = server.emit.bind(server)
  const close = server.close.bind(server)

  function isTaken(takes: (interceptor: Interceptor) => boolean): boolean {
    return chain.open.some(takes) || (chain.removed.size > 0 && chain.removed.values().some(takes))
  }

  function interceptingEmit(event: string, ...args: unknown[]): boolean {
    if (event === 'request' && isTaken((one) => one.handle(...(args as Request)))) return true
    if (event === 'upgrade' && isTaken((one) => one.upgrade(...(args as Upgrade)))) return true
    return emit(event, ...args)
  }

  function notifyingClose(callback?: (error?: Error) => void): Server {
    for (const interceptor of chain.open) interceptor.serverCloses?.()
    return close(callback)
  }

  Object.assign(server, { emit: interceptingEmit, close: notifyingClose, [CHAIN]: chain })
  if (!IS_NODE) declineUpgradesEarly(server)
  return chain
}

/**
 * Bun consumes the body of an upgrade request, so `declineUpgrade` cannot hand it back. But Bun and
 * Deno ask this callback before they release the connection.
 */
function declineUpgradesEarly(server: Server): void {
  const original = Reflect.get(server, 'shouldUpgradeCallback')
  if (typeof original !== 'function') return
  function shouldUpgradeCallback(request: IncomingMessage): boolean {
    const isWebSocket = request.headers.upgrade?.toLowerCase() === 'websocket'
    return (isWebSocket || server.listenerCount('upgrade') > 1) && original.call(server, request)
  }
  Object.assign(server, { shouldUpgradeCallback })
}

/** Returns the request's path without the query string. */
export function pathOf({ url = '' }: IncomingMessage): string {
  const query = url.indexOf('?')
  return query < 0 ? url : url.slice(0, query)
}

/**
 * HTTP/2 has `:authority` in place of `Host` (RFC 9113, section 8.3.1). This copies it, so that
 * every check of a request's origin finds the server's name in one place.
 */
export function fillInHost({ headers }: IncomingMessage): void {
  const authority = headers[':authority']
  if (typeof authority === 'string') headers.host = authority
}

/** Returns the headers without the pseudo-headers of HTTP/2, which `new Headers()` would reject. */
export function plainHeaders({
  headers,
  httpVersionMajor,
}: IncomingMessage): IncomingMessage['headers'] {
  if (httpVersionMajor < 2) return headers
  return Object.fromEntries(Object.entries(headers).filter(([name]) => !name.startsWith(':')))
}

/** Returns whether a server speaks only HTTP/2, which has no `Upgrade` for WebSockets. */
export function isHttp2Only(server: Server): boolean {
  const { ALPNProtocols: offered } = server as { ALPNProtocols?: Buffer }
  return 'updateSettings' in server && offered?.includes('http/1.1') !== true
}

/**
 * A server without an upgrade listener serves upgrade requests as plain requests (RFC 9110 §7.8),
 * and clients that offer `h2c` with every request rely on that. The server has already released the
 * connection at this point, so this hands it back with the same request minus its `Upgrade` header.
 */
function declineUpgrade(this: Server, ...[request, socket, head]: Upgrade): void {
  if (this.listenerCount('upgrade') > 1) return
  const { httpVersion, method, rawHeaders, url } = request
  const lines = [`${method} ${url} HTTP/${httpVersion}`]
  for (let i = 0; i < rawHeaders.length; i += 2)
    if (rawHeaders[i]?.toLowerCase() !== 'upgrade')
      lines.push(`${rawHeaders[i]}: ${rawHeaders[i + 1]}`)
  socket.unshift(Buffer.concat([Buffer.from(`${lines.join('\r\n')}\r\n\r\n`, 'latin1'), head]))
  this.emit(this instanceof TlsServer ? 'secureConnection' : 'connection', socket)
}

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

export interface Interceptor {
  /** Returns false to leave the request to the server's listeners. */
  handle(request: IncomingMessage, response: ServerResponse): boolean
  takesUpgrade(request: IncomingMessage): boolean
  /** It is called only for a request that `takesUpgrade` accepts. */
  upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void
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
  readonly closeUnclaimed: typeof closeUnclaimed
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
  if (!server.listeners('upgrade').includes(chain.closeUnclaimed))
    server.on('upgrade', chain.closeUnclaimed)
  return (standIn) => {
    chain.open = chain.open.filter((other) => other !== interceptor)
    chain.removed.set(standIn.key, standIn)
  }
}

function wrap(server: Server): Chain {
  const chain: Chain = { open: [], removed: new Map(), closeUnclaimed }
  const emit: (event: string, ...args: unknown[]) => boolean = server.emit.bind(server)
  const close = server.close.bind(server)
  // A server that speaks only HTTP/2 neither has this callback nor calls it.
  const shouldUpgrade = Reflect.get(server, 'shouldUpgradeCallback')

  function find(takes: (interceptor: Interceptor) => boolean): Interceptor | undefined {
    return chain.open.find(takes) ?? chain.removed.values().find(takes)
  }

  function interceptingEmit(event: string, ...args: unknown[]): boolean {
    if (event === 'request' && find((one) => one.handle(...(args as Request)))) return true
    const taker = event === 'upgrade' && find((one) => one.takesUpgrade(args[0] as IncomingMessage))
    if (!taker) return emit(event, ...args)
    taker.upgrade(...(args as Upgrade))
    return true
  }

  /**
   * A server without an upgrade listener serves upgrade requests as plain requests (RFC 9110,
   * section 7.8), and clients that offer `h2c` with every request rely on that. So the listener
   * that `intercept` adds must not count.
   */
  function shouldUpgradeCallback(request: IncomingMessage): boolean {
    const hasTaker =
      server.listenerCount('upgrade') > 1 || find((one) => one.takesUpgrade(request)) !== undefined
    return hasTaker && shouldUpgrade.call(server, request)
  }

  function notifyingClose(callback?: (error?: Error) => void): Server {
    for (const interceptor of chain.open) interceptor.serverCloses?.()
    return close(callback)
  }

  Object.assign(server, {
    emit: interceptingEmit,
    close: notifyingClose,
    shouldUpgradeCallback,
    [CHAIN]: chain,
  })
  return chain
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
 * Closes a connection that has no other listener, as the server itself would. One arrives here only
 * if the application has replaced `shouldUpgradeCallback` after the node was attached.
 */
function closeUnclaimed(this: Server, ...[, socket]: Upgrade): void {
  if (this.listenerCount('upgrade') === 1) socket.destroy()
}

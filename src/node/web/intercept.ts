/**
 * Takes requests and upgrades from an HTTP server before its listeners get them.
 *
 * One more listener would not do: the others would still run. A framework would answer 404 to the
 * same request, and `ws` would complete or refuse the same handshake. So the `emit` method of the
 * server is wrapped, which also works for listeners that are added or replaced later.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Server } from 'node:net'
import type { Duplex } from 'node:stream'
import { Server as TlsServer } from 'node:tls'

/** The first two return false to leave a request to the listeners of the server. */
export interface Interceptor {
  handle(request: IncomingMessage, response: ServerResponse): boolean
  upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): boolean
  /**
   * Called when the server stops accepting. It then waits for all its connections, upgraded ones
   * included.
   */
  serverCloses(): void
}

type Upgrade = Parameters<Interceptor['upgrade']>

export function intercept(server: Server, interceptor: Interceptor): void {
  const emit: (event: string, ...args: unknown[]) => boolean = server.emit.bind(server)
  const close = server.close.bind(server)

  function interceptingEmit(event: string, ...args: unknown[]): boolean {
    if (
      event === 'request' &&
      interceptor.handle(args[0] as IncomingMessage, args[1] as ServerResponse)
    )
      return true
    if (event === 'upgrade' && interceptor.upgrade(...(args as Upgrade))) return true
    return emit(event, ...args)
  }

  function notifyingClose(callback?: (error?: Error) => void): Server {
    interceptor.serverCloses()
    return close(callback)
  }

  Object.assign(server, { emit: interceptingEmit, close: notifyingClose })
  // A server emits `upgrade` only while it has a listener.
  if (!server.listeners('upgrade').includes(declineUpgrade)) server.on('upgrade', declineUpgrade)
}

/** Without the query. */
export function pathOf({ url = '' }: IncomingMessage): string {
  const query = url.indexOf('?')
  return query < 0 ? url : url.slice(0, query)
}

/**
 * A server without a listener for upgrades serves them as plain requests (RFC 9110 §7.8), and
 * clients that offer `h2c` with every request rely on that. The server has let go of the connection
 * by now, so it gets it back, with the same request less its `Upgrade` header.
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

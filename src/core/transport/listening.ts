/**
 * The code shared by all listeners. It binds an address, tracks the accepted connections, and
 * closes them on shutdown.
 */

import type { AddressInfo, Server } from 'node:net'
import type { Server as TlsServer } from 'node:tls'
import { hostForUrl, listenAdvice } from '../base/index.ts'
import { CLOSE_GOING_AWAY, SHUTDOWN_REASON } from './constants.ts'
import type { TransportContext } from './context.ts'
import { firstLine, TransportConnectionError } from './errors.ts'
import { TLS_VERSION_MIN, watchCertificates } from './security/tls.ts'
import type { Connection, Listener, ListenOptions } from './transport.ts'

/**
 * Starts listening, and reloads the server's certificates when their files change. Rejects with a
 * TransportConnectionError that names the address if it is in use, is not an address of this host,
 * or needs a permission that the process lacks.
 * @param ended Called when the listener is closed, to close anything that the server itself keeps
 *   open.
 */
export async function startListener(
  context: TransportContext,
  server: Server,
  options: ListenOptions,
  connections: AcceptedConnections,
  ended: () => void = () => {},
): Promise<Listener> {
  const { counters, log } = context
  const { host, protocol, tls } = options
  server.on('tlsClientError', (error: Error) => {
    counters.refused++
    if (log.debugOn) log.debug(`TLS handshake failed: ${firstLine(error)}`)
  })
  context.env.background?.addServer(server)
  await bind(server, options)
  const { port } = server.address() as AddressInfo
  const certificates =
    (protocol === 'wss' || protocol === 'tcps') && tls !== undefined
      ? watchCertificates(context, tls, (material) => {
          ;(server as TlsServer).setSecureContext({ ...material, minVersion: TLS_VERSION_MIN })
        })
      : undefined
  let closing: Promise<void> | undefined

  return {
    protocol,
    url: `${protocol}://${hostForUrl(host)}:${port}`,
    port,
    get connections() {
      return connections.size
    },
    get connectionsTotal() {
      return connections.total
    },
    reloadCertificates: () => certificates?.reload() ?? Promise.resolve(false),
    close() {
      certificates?.stop()
      closing ??= Promise.all([
        new Promise((resolve) => server.close(resolve)),
        connections.closeAll(),
      ]).then(() => {})
      ended()
      return closing
    },
  }
}

function bind(server: Server, options: ListenOptions): Promise<void> {
  return new Promise((resolve, reject) => {
    const onError = (error: Error) => {
      const where = `${options.protocol}://${hostForUrl(options.host)}:${options.port}`
      const advice = listenAdvice(error, { host: 'the host', port: 'port' })
      reject(
        new TransportConnectionError(`Cannot listen on ${where}: ${firstLine(error)}. ${advice}`, {
          code: 'LISTEN',
          cause: error,
        }),
      )
    }
    server.once('error', onError)
    // Bind exclusively, so that a port conflict is reported, unless the port is meant to be shared
    // with other processes.
    const exclusive = options.isShared !== true
    server.listen({ host: options.host, port: options.port, exclusive }, () => {
      server.off('error', onError)
      // Resolve in a later turn of the event loop. Otherwise, while an application starts many
      // nodes in a row, none of them could accept a connection.
      setImmediate(resolve)
    })
  })
}

/** The connections of one listener. */
export class AcceptedConnections {
  /** The open connections, by id. */
  readonly #open = new Map<string, Connection>()
  #total = 0
  #closing = false
  #whenEmpty: (() => void) | undefined

  get size(): number {
    return this.#open.size
  }

  get total(): number {
    return this.#total
  }

  /** True once {@link closeAll} has been called: no more connections are accepted. */
  get isClosing(): boolean {
    return this.#closing
  }

  has(connectionId: string): boolean {
    return this.#open.has(connectionId)
  }

  add(connection: Connection): void {
    this.#open.set(connection.id, connection)
    this.#total++
  }

  readonly onClosed = (connection: Connection): void => {
    this.#open.delete(connection.id)
    if (this.#open.size === 0) this.#whenEmpty?.()
  }

  /** Closes every connection and resolves when the last one has closed. */
  closeAll(): Promise<void> {
    this.#closing = true
    if (this.#open.size === 0) return Promise.resolve()
    const empty = new Promise<void>((resolve) => {
      this.#whenEmpty = resolve
    })
    for (const connection of this.#open.values())
      connection.close(CLOSE_GOING_AWAY, SHUTDOWN_REASON)
    return empty
  }
}

/**
 * The common part of all listeners: binds an address, tracks its connections, and closes them at
 * the end.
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
 * Starts listening, and renews the certificates of the server when their files change.
 * @param ended closes what the server itself keeps open
 * @throws TransportConnectionError naming the address: in use, not ours, or not permitted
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
    // Unless it is meant to be shared with other processes, a port conflict must show.
    const exclusive = options.isShared !== true
    server.listen({ host: options.host, port: options.port, exclusive }, () => {
      server.off('error', onError)
      // In a later turn: a program that starts many nodes one after another would otherwise let
      // none of them accept a connection meanwhile.
      setImmediate(resolve)
    })
  })
}

/** The connections of one listener. */
export class AcceptedConnections {
  /** By their ids. */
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

  /** Closes every connection and resolves when the last is gone. */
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

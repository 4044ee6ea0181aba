/**
 * The servers in this process that share their port with the other processes. They include both the
 * node's servers and the application's.
 */
import { subscribe } from 'node:diagnostics_channel'
import type { Server as HttpServer, ServerResponse } from 'node:http'
import type { ListenOptions, Server } from 'node:net'
import { promisify } from 'node:util'

export class SharedServers {
  readonly #servers = new Set<Server>()

  /** Tracks all servers that start listening from now on. */
  constructor() {
    subscribe('tracing:net.server.listen:asyncStart', (message) => {
      const { options, server } = message as { options: ListenOptions; server: Server }
      if (options.exclusive === true) return
      this.#servers.add(server)
      server.once('close', () => this.#servers.delete(server))
    })
  }

  /**
   * Refuses new connections. The supervisor passes a connection that a full server refuses to
   * another process, so at least one other process must be serving.
   */
  refuseNew(): void {
    for (const server of this.#servers) server.maxConnections = 0
  }

  /**
   * Makes HTTP clients reconnect after their next response. Closing a busy connection between two
   * requests would make the second request fail.
   */
  endKeepAlive(): void {
    subscribe('http.server.request.start', (message) => {
      const { response } = message as { response: ServerResponse }
      response.shouldKeepAlive = false
    })
  }

  /** Closes idle HTTP connections, and returns the number of connections that remain open. */
  async closeIdle(): Promise<number> {
    let open = 0
    for (const server of this.#servers) {
      ;(server as Partial<HttpServer>).closeIdleConnections?.()
      open += await promisify(server.getConnections).call(server)
    }
    return open
  }
}

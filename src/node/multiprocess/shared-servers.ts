/**
 * The servers of this process that share their port with the other processes: those of the node,
 * and those of the program.
 */
import { subscribe } from 'node:diagnostics_channel'
import type { Server as HttpServer, ServerResponse } from 'node:http'
import type { ListenOptions, Server } from 'node:net'
import { promisify } from 'node:util'

export class SharedServers {
  readonly #servers = new Set<Server>()

  /** Knows the servers that begin to listen from now on. */
  constructor() {
    subscribe('tracing:net.server.listen:asyncStart', (message) => {
      const { options, server } = message as { options: ListenOptions; server: Server }
      if (options.exclusive === true) return
      this.#servers.add(server)
      server.once('close', () => this.#servers.delete(server))
    })
  }

  /**
   * The supervisor passes a connection that a full server refuses to another process. So this needs
   * one that serves.
   */
  refuseNew(): void {
    for (const server of this.#servers) server.maxConnections = 0
  }

  /**
   * HTTP clients connect anew after their next answer. To close a busy connection between two
   * requests would fail the second.
   */
  endKeepAlive(): void {
    subscribe('http.server.request.start', (message) => {
      const { response } = message as { response: ServerResponse }
      response.shouldKeepAlive = false
    })
  }

  /** Closes HTTP connections without a request, and returns how many connections stay. */
  async closeIdle(): Promise<number> {
    let open = 0
    for (const server of this.#servers) {
      ;(server as Partial<HttpServer>).closeIdleConnections?.()
      open += await promisify(server.getConnections).call(server)
    }
    return open
  }
}

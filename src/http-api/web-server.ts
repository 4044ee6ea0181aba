/**
 * The web server behind the monitoring service: its sockets and their limits, and TLS where it has
 * that.
 *
 * The framework and its routes would take a quarter of the start of a node. So the app is made for
 * the first request, or some seconds after the start. It must not wait for ever: an operator asks
 * first when the node is in trouble, and may then have no file descriptor left to load code.
 */
import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Duplex } from 'node:stream'
import type { Server as TlsServer } from 'node:tls'
import type { FastifyInstance } from 'fastify'
import type { Cancel, LogScope, Timers } from '../base/index.ts'
import { errorLine } from '../wire/index.ts'

// An import of node:http also loads the client behind `fetch`, which takes 20 ms.
const { createServer } = process.getBuiltinModule('node:http')
const { createServer: createSecureServer } = process.getBuiltinModule('node:https')

export interface MonitorTls {
  /** Of `node:https`. */
  readonly options: object
  /**
   * Replaces the certificate of the running server when a new one is there.
   * @returns how to stop
   */
  follow(server: TlsServer): () => void
}

export interface WebServerInit {
  readonly log: LogScope
  readonly timers: Timers
  /** Undefined: plain HTTP. */
  readonly tls: MonitorTls | undefined
  /**
   * Makes the app that answers, ready for requests. After a failure, the next request calls it
   * again.
   */
  readonly createApp: () => Promise<FastifyInstance>
}

/** After the start, until the app is made without a request. */
const APP_DELAY_MS = 10_000
/** Connections at once; a scraper, a dashboard and a few operators need a dozen. */
const CONNECTIONS_MAX = 512
/**
 * Silence after which a connection whose answer is not read is closed: longer than any route takes
 * to answer.
 */
const SILENCE_MAX_MS = 120_000
const TIME_LIMITS = {
  /** Longest wait for the whole of a request. */
  requestTimeout: 10_000,
  /** Longest wait for its head: connections that say nothing must not take the places of others. */
  headersTimeout: 4_000,
  /** How often both are looked after; the default of Node.js is 30 s. */
  connectionsCheckingInterval: 1_000,
  /** Longer than the minute after which a scraper or a proxy uses a connection again. */
  keepAliveTimeout: 72_000,
}

export class WebServer {
  readonly #init: WebServerInit
  /** One for each address that is bound. */
  readonly #servers: Server[] = []
  /** End the renewal of their certificates, and the wait for the app. */
  readonly #stops: Cancel[] = []
  /** Undefined until it is asked for. */
  #app: Promise<FastifyInstance | undefined> | undefined

  constructor(init: WebServerInit) {
    this.#init = init
  }

  /**
   * @returns the port that is bound.
   * @throws the error of the operating system
   */
  async listen(host: string, wanted: number): Promise<number> {
    const { address, port } = await this.#bind(host, wanted)
    this.#stops.push(this.#init.timers.after(APP_DELAY_MS, () => void this.#loadApp()))
    if (host !== 'localhost') return port
    // Clients differ in whether they take this name for IPv4 or IPv6. The machine may lack one of
    // the two.
    const all = await lookup(host, { all: true }).catch(() => [])
    const others = all.filter((other) => other.address !== address)
    await Promise.allSettled(others.map((other) => this.#bind(other.address, port)))
    return port
  }

  /** Ends open connections too. Closing twice is fine. */
  async close(): Promise<void> {
    const servers = this.#servers.splice(0)
    for (const stop of this.#stops.splice(0)) stop()
    const closed = servers.map((server) => once(server.close(), 'close'))
    // The app ends its streams of events first, so that their readers see an end and not a reset.
    await this.#app?.then((app) => app?.close()).catch(() => {})
    for (const server of servers) server.closeAllConnections()
    await Promise.all(closed)
  }

  async #bind(host: string, port: number): Promise<AddressInfo> {
    const { tls } = this.#init
    const server =
      tls === undefined
        ? createServer(TIME_LIMITS)
        : createSecureServer({ ...TIME_LIMITS, ...tls.options })
    server.setTimeout(SILENCE_MAX_MS)
    server.maxConnections = CONNECTIONS_MAX
    // Those that were answered and are kept for a next request make room.
    server.on('drop', () => server.closeIdleConnections())
    server.on('request', (request, response) =>
      this.#withApp(request.socket, (app) => app.routing(request, response)),
    )
    // The framework answers what is not HTTP, or comes too slowly.
    server.on('clientError', (error, socket) =>
      this.#withApp(socket, (app) => app.server.emit('clientError', error, socket)),
    )
    await once(server.listen({ host, port, exclusive: true }), 'listening')
    this.#servers.push(server)
    if (tls !== undefined) this.#stops.push(tls.follow(server as unknown as TlsServer))
    return server.address() as AddressInfo
  }

  #withApp(socket: Duplex, answer: (app: FastifyInstance) => void): void {
    void this.#loadApp().then((app) => {
      if (app === undefined) socket.destroy()
      // A stream of events would never hear of a connection that has ended before it began.
      else if (!socket.destroyed) answer(app)
    })
  }

  /** Undefined: it could not be made, and that was logged. */
  #loadApp(): Promise<FastifyInstance | undefined> {
    this.#app ??= this.#init.createApp().catch((error: unknown) => {
      this.#app = undefined
      this.#init.log.error(`the monitoring service can not answer: ${errorLine(error)}`, error)
      return undefined
    })
    return this.#app
  }
}

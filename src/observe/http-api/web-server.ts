/**
 * The web server of the monitoring service. It manages the sockets, their limits and optional TLS.
 *
 * Loading the framework and its routes would account for a quarter of a node's startup time, so the
 * app is created on the first request, or a few seconds after startup. It cannot be deferred
 * indefinitely: an operator's first request often comes when the node is in trouble, and the node
 * may then have no file descriptor left for loading code.
 */
import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import type { IncomingMessage, Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Duplex } from 'node:stream'
import { setImmediate as afterPoll } from 'node:timers/promises'
import type { Server as TlsServer } from 'node:tls'
import type { FastifyInstance } from 'fastify'
import {
  asOwnTraffic,
  type Background,
  type Cancel,
  type LogScope,
  type Timers,
  withoutSpans,
} from '../../core/base/index.ts'
import { errorLine } from '../../core/wire/index.ts'

// A regular import of node:http would also load the client behind `fetch`, which takes 20 ms.
const { createServer } = process.getBuiltinModule('node:http')
const { createServer: createSecureServer } = process.getBuiltinModule('node:https')

export interface MonitorTls {
  /** The server options for `node:https`. */
  readonly options: object
  /**
   * Replaces the running server's certificate whenever a new one becomes available.
   * @returns A function that stops watching for new certificates.
   */
  follow(server: TlsServer): () => void
}

export interface WebServerInit {
  readonly log: LogScope
  readonly timers: Timers
  readonly background?: Background | undefined
  /** The TLS configuration, or undefined for plain HTTP. */
  readonly tls: MonitorTls | undefined
  /**
   * Creates the app that handles requests, and resolves once it is ready. If it fails, the next
   * request calls it again.
   */
  readonly createApp: () => Promise<FastifyInstance>
}

/** The delay after startup at which the app is created even if no request has arrived. */
const APP_DELAY_MS = 10_000
/**
 * The maximum number of concurrent connections. A scraper, a dashboard and a few operators need
 * about a dozen.
 */
const CONNECTIONS_MAX = 512
/**
 * The inactivity timeout, which closes a connection whose client has stopped reading. It is longer
 * than any route takes to respond.
 */
const IDLE_TIMEOUT_MS = 120_000
const TIME_LIMITS = {
  /** The timeout for receiving a complete request. */
  requestTimeout: 10_000,
  /**
   * The timeout for receiving the headers, so that unfinished requests do not occupy slots that
   * others need.
   */
  headersTimeout: 4_000,
  /** How often these two timeouts are checked. The Node.js default is 30 s. */
  connectionsCheckingInterval: 1_000,
  /** This is longer than the one minute after which a scraper or proxy reuses a connection. */
  keepAliveTimeout: 72_000,
}

export class WebServer {
  readonly #init: WebServerInit
  /** The HTTP servers, one per bound address. */
  readonly #servers: Server[] = []
  /** The functions that cancel certificate renewal and the timer that creates the app. */
  readonly #stops: Cancel[] = []
  /** The most recent request of each connection. */
  readonly #latestRequests = new WeakMap<Duplex, IncomingMessage>()
  /** The app, or undefined until it is first needed. */
  #app: Promise<FastifyInstance | undefined> | undefined

  constructor(init: WebServerInit) {
    this.#init = init
  }

  /**
   * Binds the address and resolves with the bound port. Rejects with the operating system's error
   * if binding fails.
   */
  async listen(host: string, wanted: number): Promise<number> {
    const { address, port } = await this.#bind(host, wanted)
    // In the process of another application, the memory of an unused app matters more.
    if (this.#init.background === undefined)
      this.#stops.push(this.#init.timers.after(APP_DELAY_MS, () => void this.#loadApp()))
    if (host !== 'localhost') return port
    // Bind every address of `localhost`, because clients differ in whether they resolve it to IPv4
    // or IPv6. Failures are ignored, because the machine may lack one of the two.
    const all = await lookup(host, { all: true }).catch(() => [])
    const others = all.filter((other) => other.address !== address)
    await Promise.allSettled(others.map((other) => this.#bind(other.address, port)))
    return port
  }

  /** Stops the servers and closes open connections. It is safe to call more than once. */
  async close(): Promise<void> {
    const servers = this.#servers.splice(0)
    for (const stop of this.#stops.splice(0)) stop()
    const closed = servers.map((server) => once(server.close(), 'close'))
    // Close the app first, so that the clients of its event streams see a clean end rather than a
    // reset.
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
    asOwnTraffic(server)
    this.#init.background?.addServer(server)
    server.setTimeout(IDLE_TIMEOUT_MS)
    server.maxConnections = CONNECTIONS_MAX
    // At the connection limit, close idle and silent connections to make room.
    server.on('drop', () => server.closeIdleConnections())
    server.on('request', (request, response) => {
      this.#latestRequests.set(request.socket, request)
      this.#withApp(request.socket, (app) => app.routing(request, response))
    })
    // Let the framework answer requests that are not valid HTTP or that arrive too slowly.
    server.on('clientError', async (error: NodeJS.ErrnoException, socket) => {
      if (error.code === 'ERR_HTTP_REQUEST_TIMEOUT' && (await this.#hasUnreadRequest(socket)))
        return
      this.#withApp(socket, (app) => app.server.emit('clientError', error, socket))
    })
    await once(server.listen({ host, port, exclusive: true }), 'listening')
    this.#servers.push(server)
    if (tls !== undefined) this.#stops.push(tls.follow(server as unknown as TlsServer))
    return server.address() as AddressInfo
  }

  /**
   * Returns whether a request that has timed out is complete once its socket has been read. After
   * the event loop was blocked, Node.js checks the timeouts before it reads what arrived meanwhile.
   * A part of a request does not count, because Node.js reports the timeout only once.
   */
  async #hasUnreadRequest(socket: Duplex): Promise<boolean> {
    const before = this.#latestRequests.get(socket)
    const earlier = before?.complete === true ? before : undefined
    await afterPoll()
    const latest = this.#latestRequests.get(socket)
    return latest !== earlier && latest?.complete === true
  }

  #withApp(socket: Duplex, answer: (app: FastifyInstance) => void): void {
    void this.#loadApp().then((app) => {
      if (app === undefined) socket.destroy()
      // Skip connections that closed while the app was loading, because an event stream would never
      // see their close event.
      else if (!socket.destroyed) answer(app)
    })
  }

  /** Creates the app on first use. If that fails, it logs the error and resolves with undefined. */
  #loadApp(): Promise<FastifyInstance | undefined> {
    this.#app ??= withoutSpans(() => this.#init.createApp()).catch((error: unknown) => {
      this.#app = undefined
      this.#init.log.error(`the monitoring service cannot answer: ${errorLine(error)}`, error)
      return undefined
    })
    return this.#app
  }
}

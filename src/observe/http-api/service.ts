/**
 * The monitoring HTTP service of a node.
 *
 *     const monitor = createMonitorService(views, { env, host: '127.0.0.1', port: 50_000,
 *       cors: true, token: null, tokenRequired: true })
 *     await monitor.start()
 *     console.log(monitor.port)
 *
 * The port is bound on start, but the web framework is loaded later; see web-server.ts.
 */
import type { Socket } from 'node:net'
import type { FastifyInstance } from 'fastify'
import { type Env, type Histogram, hostForUrl } from '../../core/base/index.ts'
import { TrustedProxies } from '../../core/transport/index.ts'
import { createAccess, opennessWarning } from './access.ts'
import { graphOf, type MonitorContext } from './context.ts'
import { isTaken, MonitorListenError } from './errors.ts'
import { type FindHolder, RequestHolders } from './holders.ts'
import { refuseEarly, serveRoutes } from './http.ts'
import type { PageFolder } from './management/page-files.ts'
import { serveManagement } from './management/service.ts'
import type { SharedSessions } from './management/sessions.ts'
import type { ManagementViews } from './management/views.ts'
import { openapiText } from './openapi.ts'
import { OVERFLOW_LABEL, SERIES_MAX } from './prometheus/render.ts'
import { createSeriesBook } from './prometheus/series-book.ts'
import { withPermissions } from './route.ts'
import { allRoutes } from './routes/all.ts'
import type { MonitorViews } from './views.ts'
import { createWebApp } from './web-app.ts'
import { type MonitorTls, WebServer } from './web-server.ts'

export interface MonitorServiceOptions {
  readonly env: Env
  readonly host: string
  /** The port to listen on. With 0, the operating system chooses one. */
  readonly port: number
  /**
   * Set this if `port` is only a default. If that port is in use, the operating system then chooses
   * another.
   */
  readonly isPortFree?: boolean
  /** Whether to send CORS headers, which let web pages of other origins read the responses. */
  readonly cors: boolean
  readonly token: string | null
  /** The read-only token, or null if there is none. */
  readonly readToken?: string | null
  /**
   * Whether tokens are required. If false, anyone who can reach the port can read and change the
   * node.
   */
  readonly tokenRequired: boolean
  /** The web origins that get the same access as local applications. */
  readonly allowedOrigins: readonly string[]
  /** Whether local applications may read without a token. Default: true. */
  readonly localAccess?: boolean
  /**
   * Looks up named tokens, which are accepted in addition to `token` and `readToken`. If it is
   * absent, only those two are accepted.
   */
  readonly findHolder?: FindHolder | undefined
  /** The reverse proxies whose headers are believed. Default: none. */
  readonly proxies?: TrustedProxies
  /** The TLS configuration. If it is absent, the service uses plain HTTP. */
  readonly tls?: MonitorTls | undefined
  /** Returns the name in a client's verified TLS certificate. */
  readonly certificateName?: ((socket: Socket) => string | undefined) | undefined
  /**
   * Enables the fabric-wide management API at `/mgmt/v1` and the dashboard at `/ui/`. By default,
   * neither is served.
   */
  readonly management?: ManagementServing
}

export interface ManagementServing {
  readonly views: ManagementViews
  readonly pageFolder: PageFolder
  readonly sharedSessions?: SharedSessions | undefined
  /** Whether to serve the commands that change nodes. */
  readonly changesEnabled: boolean
  /** Whether to accept credentials for changes from other machines over plain HTTP. */
  readonly allowInsecure: boolean
  /** Whether local applications may make those changes without a token. */
  readonly trustsLocal?: boolean
}

export type MonitorService = ReturnType<typeof createMonitorService>

export function createMonitorService(views: MonitorViews, options: MonitorServiceOptions) {
  const { cors, env, host, management, proxies = new TrustedProxies(), tls } = options
  const { clock } = env
  const log = env.log.scope('fabric.monitoring')
  const accessOptions = { ...options, hasHolders: options.findHolder !== undefined }
  const access = createAccess(accessOptions)
  const holders = new RequestHolders(options)
  const requests = new Map<string, Histogram>()
  const server = new WebServer({ log, timers: env.timers, tls, createApp })
  let openapi: Promise<string> | undefined
  let port = 0

  const context: MonitorContext = {
    views,
    clock,
    requests,
    port: () => port,
    index: () => index,
    graph: graphOf(views, clock),
    series: createSeriesBook(SERIES_MAX, OVERFLOW_LABEL),
    openapi: () => (openapi ??= openapiText(withPermissions(routes), views.identity().version)),
  }
  const routes = allRoutes(context)
  const index = routes.map(({ description, method, path }) => ({ path, method, description }))

  async function createApp(): Promise<FastifyInstance> {
    const app = await createWebApp(refuseEarly({ access, cors }))
    // The monitoring and management routes are registered in separate scopes, so that each has its
    // own hooks.
    app.register((scope, _options, done) => {
      serveRoutes(scope, { clock, log, access, holders, proxies, routes, requests, cors })
      done()
    })
    if (management !== undefined) {
      app.register((scope, _options, done) => {
        serveManagement(scope, {
          ...options,
          ...management,
          proxies,
          readToken: options.readToken ?? null,
          holders,
          requests,
          identity: views.identity,
          port: () => port,
        })
        done()
      })
    }
    await app.ready()
    return app
  }

  return {
    /** The port that was actually bound, or 0 before the service has started. */
    get port(): number {
      return port
    },
    /**
     * Starts listening.
     * @throws {MonitorListenError} If the address cannot be bound.
     */
    async start() {
      try {
        port = await server.listen(host, options.port)
      } catch (error) {
        if (!isTaken(error) || options.isPortFree !== true)
          throw new MonitorListenError(host, { cause: error, port: options.port })
        port = await server.listen(host, 0).catch((cause: unknown) => {
          throw new MonitorListenError(host, { cause })
        })
      }
      log.info(
        `monitoring on ${tls === undefined ? 'http' : 'https'}://${hostForUrl(host)}:${port}`,
      )
      const warning = opennessWarning(accessOptions, port)
      if (warning !== undefined) log.warn(warning)
    },
    /** Stops the service and closes open connections. It is safe to call more than once. */
    stop: () => server.close(),
  }
}

/**
 * Represents one of the application's web servers. It decides which requests go to the node, and to
 * which of its components.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Server } from 'node:net'
import type { Duplex } from 'node:stream'
import { Server as TlsServer } from 'node:tls'
import type { LogScope } from '../../base/index.ts'
import type { MountedDashboard } from '../../http-api/index.ts'
import { type Access, refusalResponse, type SocketNetwork } from '../../transport/index.ts'
import type { MonitoringServer } from '../monitoring/monitoring.ts'
import type { Logins } from '../users/logins.ts'
import { UserAccess } from '../users/user-access.ts'
import type { RunningFabric } from '../wiring/running-fabric.ts'
import type { Attachment, AttachOptions } from './attach-api.ts'
import type { Gateway } from './gateway.ts'
import { GatewayError, internalFailure, sendError } from './gateway-answers.ts'
import { GatewayPaths } from './gateway-paths.ts'
import { fillInHost, type Interceptor, intercept, isHttp2Only, pathOf } from './intercept.ts'
import { LiveClients } from './live-clients.ts'
import { WebAccess } from './web-access.ts'

/** The parts of a running node that serve a web server. */
export interface Serving {
  readonly running: RunningFabric
  readonly network: SocketNetwork
  /** The access policy of the node's own port. */
  readonly access: Access
  readonly monitoring: Pick<MonitoringServer, 'mount'> | undefined
}

const LIVE_PATH = '/mpreg'
const NOT_SERVING = 'the node is starting or stopping: try again'

export class AttachedServer implements Attachment, Interceptor {
  readonly server: Server
  readonly options: AttachOptions
  readonly #log: LogScope
  /** Undefined if the server admits none of the application's users. */
  readonly #logins: Logins | undefined
  readonly #livePath: string | false
  readonly #gatewayPaths: GatewayPaths | undefined
  /** Undefined until the node is running. */
  #serving: Serving | undefined
  #live: LiveClients | undefined
  /** The gateway and the dashboard are each created on their first request. */
  #gateway: Promise<Gateway> | undefined
  #dashboard: Promise<MountedDashboard> | undefined
  /** Undefined unless the attachment is closing or closed. */
  #closing: Promise<void> | undefined
  /** True once the application or the node has closed the attachment for good. */
  #isEnded = false

  constructor(server: Server, options: AttachOptions, log: LogScope, logins?: Logins) {
    this.#logins = logins
    this.#log = log
    this.server = server
    this.options = options
    this.#livePath = options.path ?? LIVE_PATH
    this.#gatewayPaths = options.gateway && new GatewayPaths(options.gateway)
    intercept(server, this)
    server.on('listening', this.#reopen)
  }

  get live(): Pick<LiveClients, 'has' | 'total'> | undefined {
    return this.#live
  }

  /** Called once, when the node is running. */
  open(serving: Serving): void {
    const { network, running } = serving
    if (this.#isEnded) return
    this.#serving = serving
    if (this.#livePath === false) return
    if (isHttp2Only(this.server)) {
      this.#log.warn(
        `clients cannot connect at ${this.#livePath}, because the web server speaks only HTTP/2 and WebSockets need HTTP/1.1: serve TLS with allowHTTP1, or set the option path to false`,
      )
    }
    const protocol = this.server instanceof TlsServer ? 'wss' : 'ws'
    const { web, users } = this.#accessOf(serving)
    const access = users ?? web
    this.#live = new LiveClients(running, network, { protocol, access })
    if (access.credentialsRequired) return
    this.#log.warn(
      `whoever reaches the web server may do everything at ${this.#livePath}: before it is public, set auth_tokens and token_rights, or the option authenticate`,
    )
  }

  handle(request: IncomingMessage, response: ServerResponse): boolean {
    const path = pathOf(request)
    const gatewayPaths = this.#gatewayPaths
    const isOfGateway = gatewayPaths?.has(path) === true
    if (!isOfGateway && !this.#isOfDashboard(path)) return false
    fillInHost(request)
    const serving = this.#closing === undefined ? this.#serving : undefined
    if (serving === undefined)
      sendError(response, new GatewayError(503, 'unavailable', NOT_SERVING))
    else if (isOfGateway) void this.#pass(this.#gatewayOf(serving, gatewayPaths), request, response)
    else void this.#pass(this.#dashboardOf(serving), request, response)
    return true
  }

  upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): boolean {
    const path = pathOf(request)
    if (this.#livePath === false || (path !== this.#livePath && path !== `${this.#livePath}/`))
      return false
    if (this.#live !== undefined && this.#closing === undefined) {
      this.#live.upgrade(request, socket, head)
      return true
    }
    socket.on('error', () => {})
    socket.end(refusalResponse(503, NOT_SERVING), () => socket.destroy())
    return true
  }

  serverCloses(): void {
    this.#closing ??= this.#closeParts()
  }

  close(): Promise<void> {
    this.#isEnded = true
    this.server.off('listening', this.#reopen)
    this.#closing ??= this.#closeParts()
    return this.#closing
  }

  /** A server can listen again after it has closed, for example after finding its port in use. */
  readonly #reopen = (): void => {
    if (this.#isEnded || this.#closing === undefined) return
    this.#closing = undefined
    this.#dashboard = undefined
    this.#live?.reopen()
  }

  async #closeParts(): Promise<void> {
    const closeDashboard = this.#dashboard?.then(
      (dashboard) => dashboard.close(),
      // If the dashboard could not be created, its requests have already logged why.
      () => {},
    )
    await Promise.all([this.#live?.close(), closeDashboard])
  }

  #isOfDashboard(path: string): boolean {
    const { dashboard } = this.options
    if (dashboard === undefined || !path.startsWith(dashboard)) return false
    return DASHBOARD_PATHS.test(path.slice(dashboard.length))
  }

  /** Passes a request to a component that is created on its first request. */
  async #pass(
    part: Promise<Pick<MountedDashboard, 'handle'>> | undefined,
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<void> {
    try {
      const ready = await part
      ready?.handle(request, response)
    } catch (error) {
      this.#log.error(`${pathOf(request)} could not be served`, error)
      sendError(response, internalFailure())
    }
  }

  #accessOf({ access, running: { host } }: Serving) {
    const logins = this.#logins
    const web = new WebAccess(access, host.settings, logins !== undefined)
    return { web, users: logins && new UserAccess(web, web.origins, logins, host.users) }
  }

  #gatewayOf(serving: Serving, paths: GatewayPaths): Promise<Gateway> {
    this.#gateway ??= import('./gateway.ts').then(({ Gateway }) => {
      const { users, web } = this.#accessOf(serving)
      return new Gateway(serving.running.host, web, paths, users)
    })
    return this.#gateway
  }

  #dashboardOf({ monitoring }: Serving): Promise<MountedDashboard> | undefined {
    const address = this.server.address()
    const isUnixSocket = typeof address === 'string'
    this.#dashboard ??= monitoring?.mount({
      prefix: this.options.dashboard ?? '',
      port: isUnixSocket ? 0 : (address?.port ?? 0),
    })
    return this.#dashboard
  }
}

/** The dashboard's paths below its prefix. The application keeps all other paths there. */
const DASHBOARD_PATHS = /^\/?$|^\/(?:ui|mgmt)(?:\/|$)/

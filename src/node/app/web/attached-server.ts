/**
 * Represents one of the application's web servers. It decides which requests go to the node, and to
 * which of its components.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Server } from 'node:net'
import type { Duplex } from 'node:stream'
import { Server as TlsServer } from 'node:tls'
import type { Logins } from '../../../cluster/users/index.ts'
import { asOwnTraffic, type LogScope } from '../../../core/base/index.ts'
import type { Access, SocketNetwork } from '../../../core/transport/index.ts'
import type { MountedDashboard } from '../../../observe/http-api/index.ts'
import type { RunningFabric } from '../../host/index.ts'
import type { MonitoringServer } from '../../management/index.ts'
import type { Attachment, AttachOptions } from './attach-api.ts'
import type { Gateway } from './gateway.ts'
import { internalFailure, sendError } from './gateway-answers.ts'
import type { GatewayPaths } from './gateway-paths.ts'
import { HttpVisitors } from './http-visitors.ts'
import { fillInHost, type Interceptor, intercept, isHttp2Only, pathOf } from './intercept.ts'
import { LiveClients } from './live-clients.ts'
import { ServedPaths } from './served-paths.ts'

/** The parts of a running node that serve a web server. */
export interface Serving {
  readonly running: RunningFabric
  readonly network: SocketNetwork
  /** The access policy of the node's own port. */
  readonly access: Access
  readonly monitoring: Pick<MonitoringServer, 'mount'> | undefined
}

export class AttachedServer implements Attachment, Interceptor {
  readonly server: Server
  readonly options: AttachOptions
  readonly #log: LogScope
  /** Undefined if the server admits none of the application's users. */
  readonly #logins: Logins | undefined
  readonly #paths: ServedPaths
  readonly #stopIntercepting: ReturnType<typeof intercept>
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
    this.#paths = new ServedPaths(options)
    this.#stopIntercepting = intercept(server, this)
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
    if (this.#paths.live === false) return
    if (isHttp2Only(this.server)) {
      this.#log.warn(
        `clients cannot connect at ${this.#paths.live}, because the web server speaks only HTTP/2 and WebSockets need HTTP/1.1: serve TLS with allowHTTP1, or set the option path to false`,
      )
    }
    const protocol = this.server instanceof TlsServer ? 'wss' : 'ws'
    const { web, users } = this.#visitorsOf(serving)
    const access = users ?? web
    this.#live = new LiveClients(running, network, { protocol, access })
  }

  handle(request: IncomingMessage, response: ServerResponse): boolean {
    const serving = this.#closing === undefined ? this.#serving : undefined
    if (serving === undefined) return this.#paths.handle(request, response)
    const owner = this.#paths.ownerOf(request)
    if (owner === undefined) return false
    fillInHost(asOwnTraffic(request))
    const part =
      owner === 'dashboard' ? this.#dashboardOf(serving) : this.#gatewayOf(serving, owner)
    void this.#pass(part, request, response)
    return true
  }

  takesUpgrade(request: IncomingMessage): boolean {
    return this.#paths.takesUpgrade(request)
  }

  upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    if (this.#live === undefined || this.#closing !== undefined)
      this.#paths.upgrade(request, socket)
    else this.#live.upgrade(request, socket, head)
  }

  serverCloses(): void {
    this.#closing ??= this.#closeParts()
  }

  close(): Promise<void> {
    this.#isEnded = true
    // The server may outlive the node, and must not keep it in memory.
    this.#stopIntercepting(this.#paths)
    this.server.off('listening', this.#reopen)
    this.#closing ??= this.#closeParts()
    return this.#closing
  }

  /** A server can listen again after it has closed, for example after finding its port in use. */
  readonly #reopen = (): void => {
    if (this.#isEnded || this.#closing === undefined) return
    this.#closing = undefined
    this.#dashboard = undefined
    this.#gateway = undefined
    this.#live?.reopen()
  }

  async #closeParts(): Promise<void> {
    const closings = [this.#dashboard, this.#gateway].map((created) =>
      created?.then(
        (part) => part.close(),
        // If the part could not be created, its requests have already logged why.
        () => {},
      ),
    )
    await Promise.all([this.#live?.close(), ...closings])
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

  #visitorsOf({ access, running }: Serving): HttpVisitors {
    return new HttpVisitors(running.host, access, this.#logins)
  }

  #gatewayOf(serving: Serving, paths: GatewayPaths): Promise<Gateway> {
    this.#gateway ??= import('./gateway.ts').then(
      ({ Gateway }) => new Gateway(serving.running.host, this.#visitorsOf(serving), paths),
    )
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

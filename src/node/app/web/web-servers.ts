/** The web servers that a node is attached to. Start reading at attached-server.ts. */
import type { Server } from 'node:net'
import { admitsUsers, Logins, type UserOptions } from '../../../cluster/users/index.ts'
import type { Network, SocketNetwork } from '../../../core/transport/index.ts'
import { InvalidOptionError } from '../../../core/wire/index.ts'
import type { Listeners, NodeHost, RunningFabric } from '../../host/index.ts'
import type { Attachment, AttachOptions } from './attach-api.ts'
import { AttachedServer, type Serving } from './attached-server.ts'
import { checkAttach, checkHandler } from './check-attach.ts'
import type { Handler, HandlerOptions } from './create-handler.ts'
import type { FetchRoutes } from './fetch-routes.ts'

export class WebServers {
  readonly #host: NodeHost
  /** Undefined on a simulated network. */
  readonly #network: SocketNetwork | undefined
  /** The hooks of the node's own port, for servers that are attached without any. */
  readonly #logins: Logins | undefined
  readonly #attached: AttachedServer[] = []
  /** Aborts when the node stops. It ends the open requests of all handlers. */
  readonly #closing = new AbortController()
  readonly #draining = new AbortController()
  /** Undefined unless the node is running. */
  #serving: Serving | undefined

  constructor(host: NodeHost, network: Network, logins?: Logins) {
    this.#logins = logins
    this.#host = host
    this.#network = 'upgrades' in network ? (network as SocketNetwork) : undefined
  }

  get attached(): readonly Pick<AttachedServer, 'options' | 'server'>[] {
    return this.#attached
  }

  /** The number of connections accepted since the start. */
  get connectionsTotal(): number {
    return this.#attached.reduce((sum, { live }) => sum + (live?.total ?? 0), 0)
  }

  /** Whether a connection came through one of the servers. */
  has(connectionId: string): boolean {
    return this.#attached.some(({ live }) => live?.has(connectionId))
  }

  /** @throws {InvalidOptionError} If an argument is invalid or the node is simulated. */
  attach(server: Server, options: AttachOptions): Attachment {
    checkAttach(server, options, this.#host.settings)
    if (this.#network === undefined)
      throw new InvalidOptionError('attach needs a node on real sockets, and this one is simulated')
    const { env } = this.#host
    const logins = this.#loginsFor(options)
    const attached = new AttachedServer(server, options, env.log.scope('server'), logins)
    this.#attached.push(attached)
    if (this.#serving !== undefined) attached.open(this.#serving)
    return attached
  }

  /** @throws {InvalidOptionError} If an option is invalid, or nothing checks the logins. */
  createHandler(options: HandlerOptions): Handler {
    checkHandler(options)
    if (this.#network === undefined)
      throw new InvalidOptionError('createHandler needs a real node, and this one is simulated')
    const logins = this.#loginsFor(options)
    if (logins === undefined)
      throw new InvalidOptionError(
        "createHandler needs 'authenticate' or 'jwt', because anyone can reach its routes",
      )
    const { path = '/mpreg' } = options
    const [closing, draining] = [this.#closing.signal, this.#draining.signal]
    const deps = { logins, path, serving: () => this.#serving, closing, draining }
    let routes: Promise<FetchRoutes> | undefined
    return async (request) => {
      routes ??= import('./fetch-routes.ts').then(({ FetchRoutes }) => new FetchRoutes(deps))
      return (await routes).handle(request)
    }
  }

  #loginsFor(options: UserOptions): Logins | undefined {
    return admitsUsers(options) ? new Logins(this.#host.env, options) : this.#logins
  }

  /** Called once the node is running. */
  open(running: RunningFabric, { access }: Listeners, monitoring: Serving['monitoring']): void {
    const network = this.#network
    if (network === undefined || access === undefined) return
    const serving = { running, network, monitoring, access }
    this.#serving = serving
    for (const attached of this.#attached) attached.open(serving)
  }

  /**
   * Ends the long polls and streams of all handlers, which would keep their server from closing.
   */
  endPolls(): void {
    this.#draining.abort()
  }

  /** Stops serving the node's paths. The servers keep listening. */
  async close(): Promise<void> {
    this.#serving = undefined
    this.endPolls()
    this.#closing.abort()
    await Promise.all(this.#attached.map((attached) => attached.close()))
  }
}

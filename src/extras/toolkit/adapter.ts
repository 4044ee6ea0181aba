/**
 * Serves several protocols together. The adapter opens a listener for each protocol, manages their
 * ports, and passes every accepted connection to one handler.
 *
 * ```ts
 * const adapter = createMultiProtocolAdapter({ env, network, ports },
 *   { handler: (protocol, connection) => serve(connection) })
 * await adapter.start(['ws', 'tcp'])
 * ```
 *
 * If a base port is set, each protocol listens at a fixed offset from it. Otherwise each protocol
 * gets its own port from the allocator.
 */

import { type Env, type LogScope, loggedError } from '../../core/base/index.ts'
import type {
  Connection,
  ConnectionKind,
  Listener,
  ListenOptions,
  Network,
  PortAllocator,
  PortCategory,
} from '../../core/transport/index.ts'
import {
  type EndpointRegistry,
  endpointRegistry,
  firstLine,
  TransportError,
} from '../../core/transport/index.ts'
import { PROTOCOL_IDS, type SocketProtocolId } from './protocols.ts'

/** The argument of the port callbacks. */
export interface PortAssignment {
  readonly protocol: SocketProtocolId
  readonly host: string
  readonly port: number
  readonly connectionType: ConnectionKind
  readonly endpoint: string
}

export type ProtocolListenOptions = Omit<ListenOptions, 'protocol' | 'host' | 'port' | 'kind'>

export interface AdapterOptions {
  /**
   * Receives every accepted connection and must call `attach` on it immediately. If the handler
   * throws or rejects, the connection is closed.
   */
  handler(protocol: SocketProtocolId, connection: Connection): void | Promise<void>
  readonly connectionType?: ConnectionKind | undefined
  /**
   * The listener options for each protocol. The certificate for a secure protocol must be set here.
   */
  readonly protocols?:
    | Readonly<Partial<Record<SocketProtocolId, ProtocolListenOptions>>>
    | undefined
  readonly host?: string | undefined
  /**
   * The port for `ws`. The next three ports are for `wss`, `tcp` and `tcps`, in that order. With 0,
   * each protocol gets a port from the allocator.
   */
  readonly basePort?: number | undefined
  readonly portCategory?: PortCategory | undefined
  readonly portAssignmentCallback?:
    | ((assignment: PortAssignment) => void | Promise<void>)
    | undefined
  readonly portReleaseCallback?: ((assignment: PortAssignment) => void | Promise<void>) | undefined
  readonly autoStartProtocols?: readonly SocketProtocolId[] | undefined
}

export interface AdapterDeps {
  readonly env: Env
  readonly network: Network
  readonly ports: PortAllocator
  readonly registry?: EndpointRegistry | undefined
}

export interface ProtocolStats {
  readonly protocol: SocketProtocolId
  readonly active_connections: number
  /** The number of connections accepted since the adapter was created, across all restarts. */
  readonly total_connections: number
}

export interface AdapterSnapshot {
  readonly running: boolean
  readonly connection_type: ConnectionKind
  readonly active_protocols: readonly SocketProtocolId[]
  readonly endpoints: Readonly<Partial<Record<SocketProtocolId, string>>>
  readonly total_active_connections: number
  readonly protocol_stats: readonly ProtocolStats[]
}

export interface MultiProtocolAdapter {
  readonly isRunning: boolean
  /**
   * Opens a listener for each protocol. Rejects with AdapterError if the adapter is already
   * running. If one listener fails to open, the ones opened before it are closed again.
   */
  start(protocols?: readonly SocketProtocolId[]): Promise<void>
  stop(): Promise<void>
  addProtocol(protocol: SocketProtocolId): Promise<string>
  removeProtocol(protocol: SocketProtocolId): Promise<void>
  endpoints(): Readonly<Partial<Record<SocketProtocolId, string>>>
  snapshot(): AdapterSnapshot
}

export class AdapterError extends TransportError {
  override readonly name: string = 'AdapterError'
  constructor(message: string) {
    super(message, { code: 'ADAPTER' })
  }
}

/** Close code for a connection whose handler failed (RFC 6455: internal error). */
const CLOSE_HANDLER_FAILED = 1011

interface ActiveProtocol {
  readonly listener: Listener
  readonly assignment: PortAssignment
  /** True if the port came from the allocator and must be released to it. */
  readonly isAllocated: boolean
}

export function createMultiProtocolAdapter(
  deps: AdapterDeps,
  options: AdapterOptions,
): MultiProtocolAdapter {
  const listeners = new ProtocolListeners(deps, options)
  let isRunning = false

  async function stop(): Promise<void> {
    isRunning = false
    await listeners.removeAll()
  }

  return {
    get isRunning() {
      return isRunning
    },
    async start(protocols = options.autoStartProtocols ?? ['ws']) {
      if (isRunning) throw new AdapterError('Multi-protocol adapter is already running')
      isRunning = true
      try {
        for (const protocol of protocols) await listeners.add(protocol)
      } catch (error) {
        await stop()
        throw error
      }
    },
    stop,
    addProtocol: (protocol) => listeners.add(protocol),
    removeProtocol: (protocol) => listeners.remove(protocol),
    endpoints: () => listeners.endpoints(),
    snapshot() {
      const stats = listeners.stats()
      const endpoints = listeners.endpoints()
      return {
        running: isRunning,
        connection_type: listeners.connectionType,
        active_protocols: Object.keys(endpoints) as SocketProtocolId[],
        endpoints,
        total_active_connections: stats.reduce((sum, one) => sum + one.active_connections, 0),
        protocol_stats: stats,
      }
    },
  }
}

/** The listeners of an adapter, one for each protocol. */
class ProtocolListeners {
  readonly connectionType: ConnectionKind
  readonly #deps: AdapterDeps
  readonly #options: AdapterOptions
  readonly #log: LogScope
  readonly #registry: EndpointRegistry
  readonly #active = new Map<SocketProtocolId, ActiveProtocol>()
  /**
   * The total number of connections accepted by listeners that have since been closed, by protocol.
   */
  readonly #earlierTotals = new Map<SocketProtocolId, number>()

  constructor(deps: AdapterDeps, options: AdapterOptions) {
    this.connectionType = options.connectionType ?? 'client'
    this.#deps = deps
    this.#options = options
    this.#log = deps.env.log.scope('core.transport.adapter')
    this.#registry = deps.registry ?? endpointRegistry
    if ((options.basePort ?? 0) < 0)
      throw new AdapterError('base_port must be >= 0 (use 0 for auto-allocation)')
  }

  async add(protocol: SocketProtocolId): Promise<string> {
    if (this.#active.has(protocol)) throw new AdapterError(`Protocol ${protocol} is already active`)
    const { network, ports } = this.#deps
    const { basePort = 0, host = '127.0.0.1', portAssignmentCallback, protocols } = this.#options
    const { connectionType } = this
    const isAllocated = basePort === 0
    const port = isAllocated
      ? await ports.allocate(this.#portCategory)
      : basePort + PROTOCOL_IDS.indexOf(protocol)
    let listener: Listener
    try {
      listener = await network.listen(
        { ...protocols?.[protocol], protocol, host, port, kind: connectionType },
        (connection) => this.#handOver(protocol, connection),
      )
    } catch (error) {
      if (isAllocated) ports.release(port)
      throw error
    }
    const { port: assigned, url: endpoint } = listener
    const assignment = { protocol, host, port: assigned, connectionType, endpoint }
    this.#active.set(protocol, { listener, assignment, isAllocated })
    this.#registry.record(assignment)
    await this.#notify('assignment', portAssignmentCallback, assignment)
    this.#log.info(`${protocol} for ${connectionType} connections on ${endpoint}`)
    return endpoint
  }

  async remove(protocol: SocketProtocolId): Promise<void> {
    const entry = this.#active.get(protocol)
    if (entry === undefined) throw new AdapterError(`Protocol ${protocol} is not active`)
    this.#active.delete(protocol)
    const { assignment, isAllocated, listener } = entry
    await listener.close()
    this.#earlierTotals.set(protocol, this.#earlierTotal(protocol) + listener.connectionsTotal)
    this.#registry.release(this.connectionType, protocol, assignment.endpoint)
    if (isAllocated) this.#deps.ports.release(assignment.port)
    this.#log.info(`${protocol} no longer on ${assignment.endpoint}`)
    await this.#notify('release', this.#options.portReleaseCallback, assignment)
  }

  async removeAll(): Promise<void> {
    await Promise.all([...this.#active.keys()].map((protocol) => this.remove(protocol)))
  }

  endpoints(): Partial<Record<SocketProtocolId, string>> {
    const urls: Partial<Record<SocketProtocolId, string>> = {}
    for (const [protocol, { listener }] of this.#active) urls[protocol] = listener.url
    return urls
  }

  stats(): ProtocolStats[] {
    return PROTOCOL_IDS.filter(
      (protocol) => this.#active.has(protocol) || this.#earlierTotals.has(protocol),
    ).map((protocol) => {
      const { connections = 0, connectionsTotal = 0 } = this.#active.get(protocol)?.listener ?? {}
      return {
        protocol,
        active_connections: connections,
        total_connections: this.#earlierTotal(protocol) + connectionsTotal,
      }
    })
  }

  get #portCategory(): PortCategory {
    const { portCategory } = this.#options
    return portCategory ?? (this.connectionType === 'client' ? 'servers' : 'federation')
  }

  #earlierTotal(protocol: SocketProtocolId): number {
    return this.#earlierTotals.get(protocol) ?? 0
  }

  #handOver(protocol: SocketProtocolId, connection: Connection): void {
    const failed = (error: unknown): void => {
      this.#log.error(
        `Handler of ${connection.id} failed: ${firstLine(loggedError(this.#log, error))}`,
        error,
      )
      connection.close(CLOSE_HANDLER_FAILED, 'handler failed')
    }
    try {
      void Promise.resolve(this.#options.handler(protocol, connection)).catch(failed)
    } catch (error) {
      failed(error)
    }
  }

  async #notify(
    what: string,
    callback: AdapterOptions['portAssignmentCallback'],
    assignment: PortAssignment,
  ): Promise<void> {
    try {
      await callback?.(assignment)
    } catch (error) {
      this.#log.error(
        `Port ${what} callback for ${assignment.endpoint} failed: ${firstLine(loggedError(this.#log, error))}`,
        error,
      )
    }
  }
}

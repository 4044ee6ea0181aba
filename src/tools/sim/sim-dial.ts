/**
 * Simulates one connection attempt step by step: the SYN, its reply, and for WebSockets the
 * upgrade. The accepting side gets the connection before the dialling side does.
 */
import type { Cancel } from '../../core/base/index.ts'
import {
  AccessDeniedError,
  CONNECT_TIMEOUT_MS,
  CONNECTIONS_MAX,
  type Connection,
  type DialOptions,
  dialTimeout,
  type ListenOptions,
  nodeHeader,
  parseDialUrl,
  programHeader,
  type RemoteIdentity,
  TransportConnectionError,
} from '../../core/transport/index.ts'
import type { SimConnection } from './sim-connection.ts'
import type { Incarnation, SimHost } from './sim-host.ts'

/**
 * The initial delay before an unanswered SYN is retried, which doubles with each retry. This is
 * Linux's TCP_TIMEOUT_INIT.
 */
const SYN_RETRY_MS = 1000

export interface BoundListener {
  readonly options: ListenOptions
  readonly owner: Incarnation
  readonly accept: (connection: Connection) => void
  readonly connections: Set<SimConnection>
  total: number
}

/** The headers and the authenticated identity of a connection that the listener has accepted. */
export interface Admission {
  readonly headers: Readonly<Record<string, string>>
  readonly identity: RemoteIdentity
}

/** The network operations that a connection attempt uses. */
export interface DialNetwork {
  isCut(from: SimHost, to: SimHost): boolean
  /**
   * Calls `then` after the transit time of one segment. It is never called if the path is cut or
   * the segment is lost, in which case the dial times out.
   */
  cross(from: SimHost, to: SimHost, then: () => void): void
  hostNamed(name: string): SimHost | undefined
  listenerAt(host: SimHost, port: number): BoundListener | undefined
  /** Creates both ends of a connection. */
  connect(
    dial: SimDial,
    listener: BoundListener,
    admission: Admission,
  ): { readonly near: SimConnection; readonly far: SimConnection }
}

export class SimDial {
  readonly owner: Incarnation
  readonly options: DialOptions
  readonly target: ReturnType<typeof parseDialUrl>

  readonly #network: DialNetwork
  readonly #result = Promise.withResolvers<Connection>()
  #hasEnded = false
  /**
   * Whether the TCP handshake has completed. A host's kernel accepts connections even while its
   * process is suspended.
   */
  #wasAccepted = false
  #cancelTimeout: Cancel = () => {}
  readonly #abort = (): void => this.#fail(this.options.signal?.reason as Error)

  constructor(network: DialNetwork, owner: Incarnation, url: string, options: DialOptions) {
    this.#network = network
    this.owner = owner
    this.options = options
    this.target = parseDialUrl(url)
  }

  run(): Promise<Connection> {
    const { connectTimeoutMs = CONNECT_TIMEOUT_MS, signal } = this.options
    const { host, port } = this.target
    const { timers } = this.owner.env
    this.#cancelTimeout = timers.after(connectTimeoutMs, () =>
      this.#fail(
        dialTimeout(
          `Connection to ${host}:${port} timed out after ${connectTimeoutMs / 1000} s`,
          this.#wasAccepted,
        ),
      ),
    )
    if (signal?.aborted) {
      this.#abort()
      return this.#result.promise
    }
    signal?.addEventListener('abort', this.#abort, { once: true })
    const isLoopback = /^(localhost|127\.|\[?::1)/i.test(host)
    const to = isLoopback ? this.owner.host : this.#network.hostNamed(host)
    if (to === undefined)
      timers.after(1, () => this.#fail(this.#error(`getaddrinfo ENOTFOUND ${host}`)))
    else this.#sendSyn(to, SYN_RETRY_MS)
    return this.#result.promise
  }

  /**
   * Fails the dial because its connection was lost, whether or not the other side had already
   * accepted it.
   */
  lost(): void {
    this.#fail(this.#error('socket hang up', 'ECONNRESET'))
  }

  #sendSyn(to: SimHost, retryMs: number): void {
    if (this.#hasEnded || !this.owner.alive) return
    const from = this.owner.host
    const network = this.#network
    if (network.isCut(from, to) || network.isCut(to, from) || !to.powered) {
      from.world.time.timers.after(retryMs, () => this.#sendSyn(to, retryMs * 2))
      return
    }
    network.cross(from, to, () => {
      if (network.listenerAt(to, this.target.port) === undefined) {
        this.#refuse(to, this.#error('connect ECONNREFUSED', 'ECONNREFUSED'))
      } else if (this.target.scheme.startsWith('tcp')) {
        this.#wasAccepted = true
        this.#requestArrived(to)
      } else {
        network.cross(to, from, () => {
          this.#wasAccepted = true
          network.cross(from, to, () => this.#requestArrived(to))
        })
      }
    })
  }

  #requestArrived(to: SimHost): void {
    const listener = this.#network.listenerAt(to, this.target.port)
    if (listener === undefined || !listener.owner.alive)
      this.#refuse(to, this.#error('socket hang up', 'ECONNRESET'))
    else listener.owner.enter(() => this.#accept(to, listener))
  }

  #accept(to: SimHost, listener: BoundListener): void {
    if (this.#hasEnded || !this.owner.alive) return
    const admission = admissionOf(listener, this)
    if (admission instanceof Error) {
      this.#refuse(to, admission)
      return
    }
    const { far, near } = this.#network.connect(this, listener, admission)
    // Send the accept signal first, so that it arrives before any message from the accepting side.
    far.answer(() => {
      if (this.#hasEnded || !this.owner.alive) near.close()
      else
        this.owner.enter(() => {
          if (this.#hasEnded) near.close()
          else this.#end(() => this.#result.resolve(near))
        })
    })
    listener.accept(far)
  }

  #refuse(to: SimHost, error: Error): void {
    this.#network.cross(to, this.owner.host, () => this.owner.enter(() => this.#fail(error)))
  }

  #fail(error: Error): void {
    this.#end(() => this.#result.reject(error))
  }

  #end(settle: () => void): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    this.#cancelTimeout()
    this.options.signal?.removeEventListener('abort', this.#abort)
    settle()
  }

  /** @param code The code of the operating system's error. */
  #error(why: string, code?: string): TransportConnectionError {
    const { host, port } = this.target
    const cause = Object.assign(new Error(why), { code })
    return new TransportConnectionError(`Connection to ${host}:${port} failed: ${why}`, { cause })
  }
}

/**
 * Returns the listener's decision on a new connection. An error means that the connection is
 * refused.
 */
function admissionOf(
  { connections, options }: BoundListener,
  { options: { apiKey, authToken, node, program }, owner, target }: SimDial,
): Admission | Error {
  const { scheme, url } = target
  if (options.protocol !== scheme)
    return new TransportConnectionError(
      `Connection failed: the listener speaks ${options.protocol}, not ${scheme}`,
    )
  const headers: Record<string, string> = {}
  if (scheme.startsWith('ws')) {
    if (authToken !== undefined) headers.authorization = `Bearer ${authToken}`
    if (apiKey !== undefined) headers['x-api-key'] = apiKey
    Object.assign(headers, nodeHeader(node), programHeader(program))
  }
  const path = `${url.pathname}${url.search}`
  const request = { remoteAddress: owner.host.name, headers, path, isSimulated: true }
  const identity =
    connections.size >= (options.connectionsMax ?? CONNECTIONS_MAX)
      ? ({ status: 503, reason: 'too many connections' } as const)
      : (options.access?.check(request) ?? ({ method: 'none' } as const))
  return 'status' in identity
    ? new AccessDeniedError(`Connection failed: answered ${identity.status}`, identity.status)
    : { identity, headers }
}

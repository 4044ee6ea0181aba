/**
 * The endpoints that an adapter sends requests to: one connection, one circuit breaker and one
 * queue of requests for each.
 */
import type { Env } from '../../core/base/index.ts'
import type { Connection, DialOptions, Network } from '../../core/transport/index.ts'
import {
  CircuitBreaker,
  type CircuitBreakerOptions,
  type CircuitState,
  type ConnectionHealth,
  EndpointHealth,
  type EndpointHealthSnapshot,
  type HealthOptions,
  logChanges,
  TransportConnectionError,
  TransportTimeoutError,
} from '../../core/transport/index.ts'
import type { SocketProtocolId } from './protocols.ts'

export interface RemoteEndpointsOptions {
  readonly dial: DialOptions
  readonly circuitBreaker?: CircuitBreakerOptions | undefined
  readonly health?: HealthOptions | undefined
  readonly isMonitored: boolean
}

/**
 * The maximum number of endpoints to track. Beyond that, the least recently called endpoint that is
 * not connected is dropped.
 */
const REMOTES_MAX = 1_000

export interface RemoteEndpoint {
  readonly url: string
  readonly protocol: SocketProtocolId
  readonly breaker: CircuitBreaker
  readonly health: EndpointHealth
  connection: Connection | undefined
  connectionHealth: ConnectionHealth | undefined
  /**
   * The pending request. The next message resolves it, and the end of the connection rejects it.
   */
  waiter: { resolve(text: string): void; reject(error: Error): void } | undefined
  /** The last request in the queue. */
  tail: Promise<unknown>
  calls: number
  successes: number
}

/** Combined statistics for the endpoints of one protocol. */
export interface RemoteStats {
  readonly health_score: number
  readonly circuit_breaker_state: CircuitState
  readonly average_latency_ms: number
  readonly success_rate_percent: number
}

export class RemoteEndpoints {
  readonly #env: Env
  readonly #network: Network
  readonly #options: RemoteEndpointsOptions
  /** The endpoints by URL, least recently called first. */
  readonly #endpoints = new Map<string, RemoteEndpoint>()

  constructor(env: Env, network: Network, options: RemoteEndpointsOptions) {
    this.#env = env
    this.#network = network
    this.#options = options
  }

  at(url: string, protocol: SocketProtocolId): RemoteEndpoint {
    let endpoint = this.#endpoints.get(url)
    if (endpoint === undefined) {
      if (this.#endpoints.size >= REMOTES_MAX) this.#forgetOne()
      endpoint = this.#create(url, protocol)
    }
    this.#endpoints.delete(url)
    this.#endpoints.set(url, endpoint)
    return endpoint
  }

  /** Sends one message and resolves with the next message received. */
  async exchange(endpoint: RemoteEndpoint, text: string, timeoutMs: number): Promise<string> {
    const connection = await this.#connect(endpoint)
    const { url } = endpoint
    try {
      return await new Promise<string>((resolve, reject) => {
        const cancel = this.#env.timers.after(timeoutMs, () => {
          // Close the connection, so that a late response is not mistaken for the response to the
          // next request.
          connection.close()
          reject(new TransportTimeoutError(`No answer from ${url} within ${timeoutMs} ms`))
        })
        const fail = (error: Error): void => {
          cancel()
          reject(error)
        }
        endpoint.waiter = {
          resolve(answer) {
            cancel()
            resolve(answer)
          },
          reject: fail,
        }
        if (!connection.send(text))
          fail(new TransportConnectionError(`Connection to ${url} closed before the request`))
      })
    } finally {
      endpoint.waiter = undefined
    }
  }

  stats(protocol: SocketProtocolId): RemoteStats & { readonly calls: number } {
    const called = [...this.#endpoints.values()].filter((one) => one.protocol === protocol)
    const health = called.map((endpoint) => endpoint.health.snapshot())
    const latencies = health.map((one) => one.average_latency_ms).filter((ms) => ms > 0)
    const calls = called.reduce((sum, endpoint) => sum + endpoint.calls, 0)
    const successes = called.reduce((sum, endpoint) => sum + endpoint.successes, 0)
    const states = called.map((endpoint) => endpoint.breaker.state)
    return {
      calls,
      health_score: mean(
        health.map((one) => one.health_score),
        1,
      ),
      circuit_breaker_state: WORST_FIRST.find((state) => states.includes(state)) ?? 'closed',
      average_latency_ms: mean(latencies, 0),
      success_rate_percent: calls === 0 ? 100 : (100 * successes) / calls,
    }
  }

  snapshot(): {
    readonly overall_health_score: number
    readonly circuit_breakers_open: number
    readonly endpoints_called: readonly EndpointHealthSnapshot[]
  } {
    const all = [...this.#endpoints.values()]
    const health = all.map((endpoint) => endpoint.health.snapshot())
    return {
      overall_health_score: mean(
        health.map((one) => one.health_score),
        1,
      ),
      circuit_breakers_open: all.filter(({ breaker }) => breaker.state === 'open').length,
      endpoints_called: health,
    }
  }

  close(): void {
    for (const { connection } of this.#endpoints.values()) connection?.close()
  }

  #create(url: string, protocol: SocketProtocolId): RemoteEndpoint {
    const { circuitBreaker, health } = this.#options
    const { clock, log } = this.#env
    return {
      url,
      protocol,
      breaker: new CircuitBreaker(clock, circuitBreaker, logChanges(log, url)),
      health: new EndpointHealth(clock, url, health),
      connection: undefined,
      connectionHealth: undefined,
      waiter: undefined,
      tail: Promise.resolve(),
      calls: 0,
      successes: 0,
    }
  }

  #forgetOne(): void {
    for (const [url, { connection }] of this.#endpoints) {
      if (connection !== undefined) continue
      this.#endpoints.delete(url)
      return
    }
  }

  async #connect(endpoint: RemoteEndpoint): Promise<Connection> {
    if (endpoint.connection?.isOpen) return endpoint.connection
    const connection = await this.#network.dial(endpoint.url, this.#options.dial)
    endpoint.connection = connection
    if (this.#options.isMonitored) endpoint.connectionHealth = endpoint.health.open(connection.id)
    // An abandoned connection may still deliver messages, so only those of the current connection
    // are used.
    const isCurrent = (): boolean => endpoint.connection === connection
    connection.attach({
      message: (text) => {
        if (isCurrent()) endpoint.waiter?.resolve(text)
      },
      malformed: (error) => {
        if (isCurrent()) endpoint.waiter?.reject(error)
      },
      close: ({ error }) => {
        endpoint.health.close(connection.id)
        if (!isCurrent()) return
        endpoint.connection = undefined
        endpoint.connectionHealth = undefined
        const message = `Connection to ${endpoint.url} closed before the answer`
        endpoint.waiter?.reject(error ?? new TransportConnectionError(message))
      },
    })
    return connection
  }
}

const WORST_FIRST: readonly CircuitState[] = ['open', 'half_open']

function mean(values: readonly number[], ofNone: number): number {
  return values.length === 0
    ? ofNone
    : values.reduce((sum, value) => sum + value, 0) / values.length
}

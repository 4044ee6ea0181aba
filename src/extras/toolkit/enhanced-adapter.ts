/**
 * A multi-protocol adapter that can also send requests to remote endpoints. Each endpoint has a
 * circuit breaker. Each request is matched with its response and counts towards the endpoint's
 * health score.
 *
 * Each endpoint has one connection, which is dialed on demand and reused. Requests on it are sent
 * one at a time, because only their order shows which response belongs to which request. All
 * numbers in the snapshot are measured from real operations.
 */

import { type Clock, defined } from '../../core/base/index.ts'
import type {
  CircuitBreakerOptions,
  CircuitState,
  DialOptions,
  EndpointHealthSnapshot,
  HealthOptions,
} from '../../core/transport/index.ts'
import { firstLine, parseDialUrl, TransportConnectionError } from '../../core/transport/index.ts'
import {
  type AdapterDeps,
  AdapterError,
  type AdapterOptions,
  type AdapterSnapshot,
  createMultiProtocolAdapter,
  type MultiProtocolAdapter,
  type ProtocolStats,
} from './adapter.ts'
import {
  type CorrelationOptions,
  type CorrelationResult,
  type CorrelationStatistics,
  type CorrelationTracker,
  createCorrelationTracker,
} from './correlation.ts'
import { type RemoteEndpoint, RemoteEndpoints } from './remote-endpoints.ts'

export interface EnhancedAdapterOptions extends AdapterOptions {
  readonly enableCircuitBreakers?: boolean | undefined
  readonly enableCorrelationTracking?: boolean | undefined
  readonly enableHealthMonitoring?: boolean | undefined
  readonly circuitBreaker?: CircuitBreakerOptions | undefined
  readonly correlation?: CorrelationOptions | undefined
  readonly health?: HealthOptions | undefined
  /** How to dial the remote endpoints. */
  readonly dial?: DialOptions | undefined
}

export interface TrackedResponse {
  readonly response: string | null
  readonly success: boolean
  readonly error: string | null
  readonly correlation_result: CorrelationResult | null
  readonly latency_ms: number
}

interface EnhancedProtocolStats extends ProtocolStats {
  /**
   * The mean health score of the called endpoints that use this protocol, or 1 if there are none.
   */
  readonly health_score: number
  /** The worst circuit breaker state among those endpoints. */
  readonly circuit_breaker_state: CircuitState
  readonly average_latency_ms: number
  readonly success_rate_percent: number
  readonly correlation_count: number
}

export interface EnhancedAdapterSnapshot extends AdapterSnapshot {
  readonly overall_health_score: number
  readonly circuit_breakers_open: number
  readonly total_correlations_tracked: number
  readonly average_response_time_ms: number
  readonly enhanced_stats: readonly EnhancedProtocolStats[]
  readonly endpoints_called: readonly EndpointHealthSnapshot[]
  readonly correlation: CorrelationStatistics | null
}

export interface EnhancedAdapter extends Omit<MultiProtocolAdapter, 'snapshot'> {
  /**
   * Sends one message to an endpoint and waits for the next message from it. The endpoint's
   * protocol must be active.
   *
   * With correlation tracking, a failed request resolves with `success: false`. Without it, a
   * failed request rejects. The call always rejects if the protocol is inactive (`Protocol <p> not
   * active`) or the breaker is open (`Circuit breaker open for <endpoint>`).
   */
  request(
    endpoint: string,
    text: string,
    options?: { readonly timeoutMs?: number },
  ): Promise<TrackedResponse>
  snapshot(): EnhancedAdapterSnapshot
}

export class CircuitOpenError extends TransportConnectionError {
  override readonly name: string = 'CircuitOpenError'
  constructor(endpoint: string) {
    super(`Circuit breaker open for ${endpoint}`, { code: 'CIRCUIT_OPEN' })
  }
}

const REQUEST_TIMEOUT_MS = 30_000

export function createEnhancedAdapter(
  deps: AdapterDeps,
  options: EnhancedAdapterOptions,
): EnhancedAdapter {
  const { env, network } = deps
  const adapter = createMultiProtocolAdapter(deps, options)
  const correlations =
    options.enableCorrelationTracking === false
      ? undefined
      : createCorrelationTracker(env, options.correlation)
  const remotes = new RemoteEndpoints(env, network, {
    dial: { kind: options.connectionType ?? 'client', ...defined(options.dial) },
    circuitBreaker: options.circuitBreaker,
    health: options.health,
    isMonitored: options.enableHealthMonitoring !== false,
  })
  const requests = new TrackedRequests(env.clock, remotes, correlations)

  return {
    get isRunning() {
      return adapter.isRunning
    },
    start: adapter.start,
    async stop() {
      remotes.close()
      correlations?.close()
      await adapter.stop()
    },
    addProtocol: adapter.addProtocol,
    removeProtocol: adapter.removeProtocol,
    endpoints: adapter.endpoints,

    async request(url, text, { timeoutMs = REQUEST_TIMEOUT_MS } = {}) {
      const { scheme } = parseDialUrl(url)
      if (adapter.endpoints()[scheme] === undefined)
        throw new AdapterError(`Protocol ${scheme} not active`)
      const endpoint = remotes.at(url, scheme)
      const turn = endpoint.tail.then(() => {
        if (options.enableCircuitBreakers !== false && !endpoint.breaker.mayExecute())
          throw new CircuitOpenError(url)
        return requests.send(endpoint, text, timeoutMs)
      })
      endpoint.tail = turn.catch(() => {})
      return turn
    },

    snapshot() {
      const base = adapter.snapshot()
      return {
        ...base,
        ...remotes.snapshot(),
        total_correlations_tracked: correlations === undefined ? 0 : requests.count,
        average_response_time_ms: requests.averageMs,
        enhanced_stats: base.protocol_stats.map((stats) => {
          const { calls, ...called } = remotes.stats(stats.protocol)
          const correlation_count = correlations === undefined ? 0 : calls
          return { ...stats, ...called, correlation_count }
        }),
        correlation: correlations?.statistics() ?? null,
      }
    },
  }
}

/** Sends requests and records their outcomes. */
class TrackedRequests {
  readonly #clock: Clock
  readonly #remotes: RemoteEndpoints
  /**
   * The correlation tracker, or undefined if tracking is disabled. Without it, a failed request
   * rejects.
   */
  readonly #correlations: CorrelationTracker | undefined
  #totalMs = 0
  count = 0

  constructor(
    clock: Clock,
    remotes: RemoteEndpoints,
    correlations: CorrelationTracker | undefined,
  ) {
    this.#clock = clock
    this.#remotes = remotes
    this.#correlations = correlations
  }

  get averageMs(): number {
    return this.count === 0 ? 0 : this.#totalMs / this.count
  }

  async send(endpoint: RemoteEndpoint, text: string, timeoutMs: number): Promise<TrackedResponse> {
    const id = this.#correlations?.start()
    const startedMs = this.#clock.monotonic()
    let response: string | null = null
    let failure: Error | undefined
    try {
      response = await this.#remotes.exchange(endpoint, text, timeoutMs)
    } catch (error) {
      failure = error as Error
    }
    const latencyMs = this.#clock.monotonic() - startedMs
    const success = failure === undefined
    this.#record(endpoint, success, latencyMs)
    const error = failure === undefined ? null : firstLine(failure)
    if (this.#correlations === undefined || id === undefined) {
      if (failure !== undefined) throw failure
      return { response, success, error, correlation_result: null, latency_ms: latencyMs }
    }
    const result = this.#correlations.complete(id, {
      responseData: response,
      endpoint: endpoint.url,
      connectionId: endpoint.connection?.id ?? '',
      success,
      errorMessage: error,
    })
    return { response, success, error, correlation_result: result ?? null, latency_ms: latencyMs }
  }

  #record(endpoint: RemoteEndpoint, success: boolean, latencyMs: number): void {
    this.count++
    this.#totalMs += latencyMs
    endpoint.calls++
    endpoint.connectionHealth?.record(success, latencyMs)
    if (success) {
      endpoint.successes++
      endpoint.breaker.onSuccess()
    } else endpoint.breaker.onFailure()
  }
}

/**
 * Computes a health score between 0 and 1 for a connection, and for an endpoint from its
 * connections.
 *
 * The score is a weighted sum of the lifetime success rate (0.4), low latency (up to 0.3), the
 * success rate in the last five minutes (0.2) and the stability of the latency (0.1). It depends
 * only on the recorded operations. An unused connection scores 1.
 */

import { BoundedQueue, type Clock, SlidingWindow } from '../base/index.ts'
import { latencyShare, mean, steadiness } from './latency-rating.ts'

/** The measurements behind a score. */
interface HealthFacts {
  /** The success rate of all operations so far, from 0 to 1. */
  readonly lifetimeSuccess: number
  /** The success rate of the operations in the last five minutes, or 1 if there were none. */
  readonly recentSuccess: number
  /** The most recent latencies, in ms. */
  readonly latenciesMs: readonly number[]
}

export function healthScore(facts: HealthFacts): number {
  const { lifetimeSuccess, recentSuccess, latenciesMs } = facts
  const score =
    0.4 * lifetimeSuccess +
    latencyShare(latenciesMs) +
    0.2 * recentSuccess +
    0.1 * steadiness(latenciesMs)
  return Math.min(1, Math.max(0, score))
}

export interface HealthOptions {
  /** How long a computed score is cached, in ms. */
  readonly scoreCacheMs?: number | undefined
  /** The number of recent operations and latencies to keep. */
  readonly operationsMax?: number | undefined
}

const SCORE_CACHE_MS = 5_000
const OPERATIONS_MAX = 100
const RECENT_MS = 300_000
const HOUR_MS = 3_600_000

export class ConnectionHealth {
  readonly #clock: Clock
  readonly #scoreCacheMs: number
  readonly #recent: BoundedQueue<{ readonly atMs: number; readonly success: boolean }>
  readonly #latencies: BoundedQueue<number>
  readonly #lastHour: SlidingWindow
  #operations = 0
  #successes = 0
  #score = 1
  #scoredAtMs = Number.NEGATIVE_INFINITY

  constructor(clock: Clock, options: HealthOptions = {}) {
    const { operationsMax: capacity = OPERATIONS_MAX, scoreCacheMs = SCORE_CACHE_MS } = options
    this.#clock = clock
    this.#scoreCacheMs = scoreCacheMs
    this.#recent = new BoundedQueue(capacity)
    this.#latencies = new BoundedQueue(capacity)
    this.#lastHour = new SlidingWindow(clock, { windowMs: HOUR_MS, buckets: 60 })
  }

  get operations(): number {
    return this.#operations
  }

  get operationsLastHour(): number {
    return this.#lastHour.total()
  }

  get successes(): number {
    return this.#successes
  }

  record(success: boolean, latencyMs: number): void {
    this.#operations++
    this.#lastHour.record()
    if (success) this.#successes++
    this.#recent.push({ atMs: this.#clock.monotonic(), success })
    this.#latencies.push(latencyMs)
  }

  score(): number {
    if (this.#operations === 0) return 1
    const nowMs = this.#clock.monotonic()
    if (nowMs - this.#scoredAtMs < this.#scoreCacheMs) return this.#score
    const recent = [...this.#recent].filter(({ atMs }) => atMs >= nowMs - RECENT_MS)
    const successes = recent.filter(({ success }) => success).length
    this.#score = healthScore({
      lifetimeSuccess: this.#successes / this.#operations,
      recentSuccess: recent.length === 0 ? 1 : successes / recent.length,
      latenciesMs: [...this.#latencies],
    })
    this.#scoredAtMs = nowMs
    return this.#score
  }

  /** Returns the mean of the recent latencies, or 0 if there are none. */
  averageLatencyMs(): number {
    return this.#latencies.length === 0 ? 0 : mean([...this.#latencies])
  }
}

export interface EndpointHealthSnapshot {
  readonly endpoint: string
  /** The mean score of the connections, or 1 if there are none. */
  readonly health_score: number
  /**
   * Connections with a score of at least 0.8 are healthy, those from 0.5 up to 0.8 are degraded,
   * and those below 0.5 have failed.
   */
  readonly healthy_connections: number
  readonly degraded_connections: number
  readonly failed_connections: number
  /** The mean latency of the connections, weighted by their number of operations. */
  readonly average_latency_ms: number
  readonly error_rate_percent: number
  readonly total_operations_last_hour: number
  readonly active_connections: number
  /** The number of connections ever opened, including closed ones. */
  readonly total_connections: number
  /** The time of this snapshot, in Unix seconds. */
  readonly last_health_check: number
}

export function scoreCounts(
  scores: readonly number[],
): Pick<EndpointHealthSnapshot, `${'degraded' | 'failed' | 'healthy'}_connections`> {
  const healthy = scores.filter((score) => score >= 0.8).length
  const degraded = scores.filter((score) => score >= 0.5 && score < 0.8).length
  return {
    healthy_connections: healthy,
    degraded_connections: degraded,
    failed_connections: scores.length - healthy - degraded,
  }
}

export class EndpointHealth {
  readonly #clock: Clock
  readonly #endpoint: string
  readonly #options: HealthOptions
  readonly #connections = new Map<string, ConnectionHealth>()
  #total = 0

  constructor(clock: Clock, endpoint: string, options: HealthOptions = {}) {
    this.#clock = clock
    this.#endpoint = endpoint
    this.#options = options
  }

  /** Adds a connection. */
  open(connectionId: string): ConnectionHealth {
    const health = new ConnectionHealth(this.#clock, this.#options)
    this.#connections.set(connectionId, health)
    this.#total++
    return health
  }

  /** Removes a closed connection and its statistics. */
  close(connectionId: string): void {
    this.#connections.delete(connectionId)
  }

  snapshot(): EndpointHealthSnapshot {
    const all = [...this.#connections.values()]
    const scores = all.map((health) => health.score())
    const sum = (of: (health: ConnectionHealth) => number): number =>
      all.reduce((total, health) => total + of(health), 0)
    const operations = sum((health) => health.operations)
    const successes = sum((health) => health.successes)
    const latencyMs = sum((health) => health.averageLatencyMs() * health.operations)
    return {
      endpoint: this.#endpoint,
      health_score: scores.length === 0 ? 1 : mean(scores),
      ...scoreCounts(scores),
      average_latency_ms: operations === 0 ? 0 : latencyMs / operations,
      error_rate_percent: operations === 0 ? 0 : (100 * (operations - successes)) / operations,
      total_operations_last_hour: sum((health) => health.operationsLastHour),
      active_connections: all.length,
      total_connections: this.#total,
      last_health_check: this.#clock.wall(),
    }
  }
}

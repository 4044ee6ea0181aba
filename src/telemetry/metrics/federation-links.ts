/**
 * The links to peer nodes and what became of the requests sent over them: one state for each peer,
 * whichever side dialed.
 *
 * Health and success rates are judged by the last five minutes. Links within the own cluster are
 * followed too, since its health consists of them. Whatever says cross-cluster counts links to
 * other clusters only.
 */

import { type Clock, type Histogram, SlidingWindow } from '../../base/index.ts'
import { type ClusterTraffic, type CrossCluster, createClusterTraffic } from './cluster-traffic.ts'
import {
  LINK_ERROR_MEMORY_S,
  LINK_FAILURES_MAX,
  LINK_REQUESTS_MIN,
  RECENT_MS,
  ROUND_TRIP_WEIGHT,
} from './constants.ts'
import {
  createSystemMeter,
  percent,
  type SystemMeter,
  type SystemReading,
  type SystemSource,
} from './system-meter.ts'

/** A link as it is reported. */
export interface FederationLink {
  readonly remote_cluster_id: string
  readonly remote_node_id: string
  /** Of its latest status message; at first, when it connected. */
  readonly last_health_check_at: number
  readonly is_healthy: boolean
  /** 0 to 1, of the last five minutes; 1 without requests. */
  readonly success_rate: number
  /** Smoothed; null before the first. */
  readonly round_trip_ms: number | null
}

export interface FederationLinksDeps {
  readonly clock: Clock
  readonly systemName: string
  readonly localClusterId: string
}

interface LinkState {
  readonly clusterId: string
  statusAt: number
  /** Monotonic: a step of the wall clock must not change anybody's health. */
  lastErrorMs: number
  roundTripMs: number | null
  readonly recent: SlidingWindow
  readonly recentFailures: SlidingWindow
}

export class FederationLinks implements SystemSource {
  readonly localClusterId: string
  readonly traffic: ClusterTraffic
  readonly #clock: Clock
  /** By node id. */
  readonly #states = new Map<string, LinkState>()
  readonly #meter: SystemMeter

  constructor({ clock, systemName, localClusterId }: FederationLinksDeps) {
    this.#clock = clock
    this.localClusterId = localClusterId
    this.traffic = createClusterTraffic(clock, localClusterId)
    this.#meter = createSystemMeter(clock, {
      system: 'federation',
      systemName,
      activeConnections: () => this.#states.size,
    })
  }

  /** A peer became reachable over its first link. Again for the same node: it keeps its counts. */
  opened(nodeId: string, clusterId: string): void {
    const known = this.#states.get(nodeId)
    if (known?.clusterId === clusterId) {
      known.statusAt = this.#clock.wall()
      return
    }
    if (known !== undefined) this.traffic.left(known.clusterId)
    this.traffic.joined(clusterId)
    const window = { windowMs: RECENT_MS, buckets: 10 }
    this.#states.set(nodeId, {
      clusterId,
      statusAt: this.#clock.wall(),
      lastErrorMs: Number.NEGATIVE_INFINITY,
      roundTripMs: null,
      recent: new SlidingWindow(this.#clock, window),
      recentFailures: new SlidingWindow(this.#clock, window),
    })
  }

  /** Its last link is gone. */
  closed(nodeId: string): void {
    const state = this.#states.get(nodeId)
    if (state === undefined) return
    this.#states.delete(nodeId)
    this.traffic.left(state.clusterId)
  }

  /** A status message of the peer arrived. */
  statusSeen(nodeId: string): void {
    const state = this.#states.get(nodeId)
    if (state !== undefined) state.statusAt = this.#clock.wall()
  }

  /**
   * A request sent over the link was answered (`ok`, whatever the answer says), or was not.
   * `latencyMs`: null where it says nothing.
   */
  forwarded(nodeId: string, latencyMs: number | null, ok: boolean): void {
    const nowMs = this.#clock.monotonic()
    this.#meter.record(latencyMs, ok, nowMs)
    const state = this.#states.get(nodeId)
    if (state === undefined) return
    state.recent.record(1, nowMs)
    if (latencyMs !== null) this.traffic.record(state.clusterId, latencyMs, ok, nowMs)
    if (ok) return
    state.recentFailures.record(1, nowMs)
    state.lastErrorMs = nowMs
  }

  /** A keep-alive or probe came back. */
  roundTrip(nodeId: string, ms: number): void {
    const state = this.#states.get(nodeId)
    if (state === undefined || !(ms >= 0)) return
    state.roundTripMs =
      state.roundTripMs === null
        ? ms
        : state.roundTripMs + ROUND_TRIP_WEIGHT * (ms - state.roundTripMs)
  }

  links(): readonly FederationLink[] {
    return [...this.#states].map(([nodeId, state]) => ({
      remote_cluster_id: state.clusterId,
      remote_node_id: nodeId,
      last_health_check_at: state.statusAt,
      is_healthy: this.#isHealthy(state),
      success_rate: 1 - percent(state.recentFailures.total(), state.recent.total(), 0) / 100,
      round_trip_ms: state.roundTripMs,
    }))
  }

  /** Of calls to other clusters in the last five minutes. */
  crossCluster(): CrossCluster {
    return this.traffic.crossCluster()
  }

  /** Of requests over all links since the start, ms. A copy. */
  lifetimeLatencies(): Histogram {
    return this.#meter.lifetimeLatencies()
  }

  metrics(): SystemReading {
    return this.#meter.metrics()
  }

  #isHealthy({ lastErrorMs, recent, recentFailures }: LinkState): boolean {
    if (this.#clock.monotonic() - lastErrorMs < LINK_ERROR_MEMORY_S * 1000) return false
    const requests = recent.total()
    return !(requests > LINK_REQUESTS_MIN && recentFailures.total() / requests > LINK_FAILURES_MAX)
  }
}

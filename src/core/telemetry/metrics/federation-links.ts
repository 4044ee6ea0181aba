/**
 * Tracks the links to peers, and reads their health from the table of measurements. There is one
 * state per peer, whichever side dialled.
 *
 * Health and success rates cover the last five minutes. Links within the local cluster are tracked
 * too, because its health is derived from them. Cross-cluster metrics count only links to other
 * clusters.
 */

import type { Clock } from '../../base/index.ts'
import type { TransportHealthSnapshot, WorkCell } from '../../wire/index.ts'
import type { RecentInterval, RecentRows } from '../work/recent-rows.ts'
import type { WorkMeter } from '../work/work-meter.ts'
import type { WorkTable } from '../work/work-table.ts'
import { type ClusterTraffic, type CrossCluster, createClusterTraffic } from './cluster-traffic.ts'
import {
  LINK_ERROR_MEMORY_S,
  LINK_FAILURES_MAX,
  LINK_REQUESTS_MIN,
  ROUND_TRIP_WEIGHT,
} from './constants.ts'
import { LinkCalls } from './link-calls.ts'
import { percent, SystemReader } from './system-reading.ts'

/** The reported state of a link. */
export interface FederationLink {
  readonly remote_cluster_id: string
  readonly remote_node_id: string
  /** When the peer's latest status message arrived. Initially, when the peer connected. */
  readonly last_health_check_at: number
  readonly is_healthy: boolean
  /**
   * The success rate over the last five minutes, from 0 to 1. It is 1 if there were no requests.
   */
  readonly success_rate: number
  /** The smoothed round-trip time, or null before the first measurement. */
  readonly round_trip_ms: number | null
}

export interface FederationLinksDeps {
  readonly clock: Clock
  readonly work: WorkTable
  readonly systemName: string
  readonly localClusterId: string
}

interface LinkState {
  readonly clusterId: string
  statusAt: number
  roundTripMs: number | null
  /** Records the calls over this link. Each link has a row of its own, named by a serial number. */
  readonly meter: WorkMeter
  readonly calls: LinkCalls
}

/** Peers without a link whose number of connections is remembered, in case they return. */
const CLOSED_KEPT_MAX = 100

export class FederationLinks {
  readonly localClusterId: string
  readonly traffic: ClusterTraffic
  /** Reads the calls over all links as the metrics of the system `federation`. */
  readonly reader: SystemReader
  readonly #clock: Clock
  /** The link states, by node id. */
  readonly #states = new Map<string, LinkState>()
  /** How often each peer has connected. */
  readonly #connections = new Map<string, number>()
  readonly #work: WorkTable
  readonly #rows: RecentRows
  /** Records the calls that end after their link has closed. */
  readonly #unlinked: WorkMeter
  #serial = 0

  constructor({ clock, systemName, localClusterId, work }: FederationLinksDeps) {
    this.#clock = clock
    this.localClusterId = localClusterId
    this.#work = work
    this.#unlinked = work.meter('link_call', '')
    const operations = work.recent('link_call')
    this.#rows = operations
    operations.observe((rows) => {
      const cellsOf = cellsByLink([{ rows }])
      for (const state of this.#states.values())
        for (const cell of cellsOf(state)) state.calls.add(cell)
    })
    const linked = () => new Set(this.#states.values().map(({ clusterId }) => clusterId))
    this.traffic = createClusterTraffic(operations, linked, localClusterId)
    this.reader = new SystemReader(clock, {
      operations,
      system: 'federation',
      systemName,
      activeConnections: () => this.#states.size,
    })
  }

  /**
   * Records that a peer's first link has opened. A repeated call for the same node keeps its
   * counts.
   */
  opened(nodeId: string, clusterId: string): void {
    this.#connections.set(nodeId, (this.#connections.get(nodeId) ?? 0) + 1)
    const known = this.#states.get(nodeId)
    if (known?.clusterId === clusterId) {
      known.statusAt = this.#clock.wall()
      return
    }
    this.#states.set(nodeId, {
      clusterId,
      statusAt: this.#clock.wall(),
      roundTripMs: null,
      meter: this.#work.meter('link_call', String(++this.#serial), { operation: clusterId }),
      calls: new LinkCalls(this.#clock),
    })
  }

  /** Records that a peer's last link has closed. */
  closed(nodeId: string): void {
    this.#states.delete(nodeId)
    if (this.#connections.size <= this.#states.size + CLOSED_KEPT_MAX) return
    this.#connections.delete(this.#connections.keys().find((id) => !this.#states.has(id)) ?? '')
  }

  /** Records that a status message has arrived from the peer. */
  statusSeen(nodeId: string): void {
    const state = this.#states.get(nodeId)
    if (state !== undefined) state.statusAt = this.#clock.wall()
  }

  /**
   * Records the outcome of a request sent over the link. `ok` means that a response arrived,
   * whatever its content. `latencyMs` is null if the duration is not meaningful.
   */
  forwarded(nodeId: string, latencyMs: number | null, ok: boolean): void {
    const meter = this.#states.get(nodeId)?.meter ?? this.#unlinked
    if (!ok) {
      const error = 'no response'
      meter.failed(error, latencyMs ?? undefined)
      meter.note({ error, at: this.#clock.wall(), atMs: this.#clock.monotonic() })
    } else if (latencyMs === null) meter.count()
    else meter.done(latencyMs)
  }

  /** Records the round-trip time of a keep-alive or probe. */
  roundTrip(nodeId: string, ms: number): void {
    const state = this.#states.get(nodeId)
    if (state === undefined || !(ms >= 0)) return
    state.roundTripMs =
      state.roundTripMs === null
        ? ms
        : state.roundTripMs + ROUND_TRIP_WEIGHT * (ms - state.roundTripMs)
  }

  links(): readonly FederationLink[] {
    const cellsOf = cellsByLink(this.#rows.intervals())
    const sinceMs = this.#clock.monotonic() - LINK_ERROR_MEMORY_S * 1000
    const failed = this.#rows.lastFailures().filter(({ last }) => last.atMs > sinceMs)
    return [...this.#states].map(([nodeId, state]) => {
      const cells = cellsOf(state)
      const count = cells.reduce((sum, cell) => sum + cell.count, 0)
      const failures = cells.reduce((sum, cell) => sum + (cell.failures ?? 0), 0)
      const isFailing = count > LINK_REQUESTS_MIN && failures / count > LINK_FAILURES_MAX
      return {
        remote_cluster_id: state.clusterId,
        remote_node_id: nodeId,
        last_health_check_at: state.statusAt,
        is_healthy: !isFailing && !failed.some(({ name }) => name === state.meter.name),
        success_rate: 1 - percent(failures, count, 0) / 100,
        round_trip_ms: state.roundTripMs,
      }
    })
  }

  /** Returns the health score of each linked peer, by its id. */
  endpoints(): Record<string, TransportHealthSnapshot> {
    const intervals = this.#rows.intervals()
    const [recent, open] = [cellsByLink(intervals), cellsByLink(intervals.slice(-1))]
    const snapshots = [...this.#states].map(([endpoint, state]) => ({
      endpoint,
      ...state.calls.health(
        recent(state),
        open(state)[0] ?? { count: 0 },
        this.#connections.get(endpoint) ?? 1,
      ),
      last_health_check: this.#clock.wall(),
    }))
    return Object.fromEntries(snapshots.map((one) => [one.endpoint, one]))
  }

  /** Returns statistics of the calls to other clusters in the last five minutes. */
  crossCluster(): CrossCluster {
    return this.traffic.crossCluster()
  }
}

function cellsByLink(intervals: readonly Pick<RecentInterval, 'rows'>[]) {
  const byName = Map.groupBy(
    intervals.flatMap(({ rows }) => rows),
    ({ name }) => name,
  )
  return ({ meter }: LinkState): WorkCell[] => byName.get(meter.name)?.map(({ cell }) => cell) ?? []
}

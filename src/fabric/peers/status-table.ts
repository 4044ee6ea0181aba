/**
 * The last status of every peer, and the process behind each url.
 *
 * Ages are counted from reception by the monotonic clock; the time stamp a peer sent is only
 * displayed. When the last link to a peer ends, its status becomes a synthetic `disconnected` one
 * that keeps the last known functions and resources. Few statuses are kept of peers that are
 * neither linked nor in the directory, whatever names a stranger may invent.
 */
import type { Clock } from '../../base/index.ts'
import type { StatusBody } from '../../wire/index.ts'
import { ID_LENGTH_MAX, STATUS_NAMES_MAX, STATUSES_UNLISTED_MAX } from './constants.ts'

export interface PeerStatus {
  readonly server_url: string
  readonly cluster_id: string
  readonly instance_id: string
  /** `ok` or another word of the peer, or `disconnected`, which is set by this node. */
  readonly status: string
  /** Unix seconds: the peer's clock, or this node's when `disconnected`. */
  readonly timestamp: number
  readonly active_clients: number
  readonly peer_count: number
  readonly funs: readonly string[]
  readonly locs: readonly string[]
  readonly advertised_urls: readonly string[]
  readonly metrics: Readonly<Record<string, unknown>>
  /**
   * URL of the peer's HTTP service; null: it has not announced one. Kept when its links have ended,
   * since such a node can still be asked.
   */
  readonly monitoring_url: string | null
  /** The status had a time, so that the peer's clock can be compared. */
  readonly hasTime: boolean
  /** What the peer can do beyond the common protocol; empty: a reference node. */
  readonly extensions: readonly string[]
  /** Monotonic ms of the reception, or of the moment it was found disconnected. */
  readonly sinceMs: number
}

export interface StatusTableDeps {
  readonly clock: Clock
  /** Linked, or in the directory. */
  isListed(nodeId: string): boolean
}

const DISCONNECTED_METRICS = { disconnected: true } as const

export class StatusTable {
  readonly #clock: Clock
  readonly #isListed: (nodeId: string) => boolean
  readonly #statuses = new Map<string, PeerStatus>()
  /** Peers whose status is dropped when others need the room. */
  readonly #unlisted = new Set<string>()
  #restartsTotal = 0
  /** Statuses dropped to keep the number of unlisted peers bounded. */
  #forgottenTotal = 0

  constructor({ clock, isListed }: StatusTableDeps) {
    this.#clock = clock
    this.#isListed = isListed
  }

  get(nodeId: string): PeerStatus | undefined {
    return this.#statuses.get(nodeId)
  }

  instanceOf(nodeId: string): string | undefined {
    return this.#statuses.get(nodeId)?.instance_id || undefined
  }

  /** Seconds since the status was received, or since the peer was found disconnected. */
  ageSeconds({ sinceMs }: PeerStatus): number {
    return Math.max(0, this.#clock.monotonic() - sinceMs) / 1000
  }

  /**
   * The peer's clock minus this node's, now, but for the time the status took to arrive; undefined
   * when the status had no time.
   */
  clockOffsetSeconds({ sinceMs, hasTime, timestamp }: PeerStatus): number | undefined {
    if (!hasTime) return undefined
    // The present time of its clock, computed with this node's monotonic clock: both wall clocks
    // may have been set since.
    return timestamp + (this.#clock.monotonic() - sinceMs) / 1000 - this.#clock.wall()
  }

  /** Stores a status; `restarted` when another process than before has the url. */
  set(body: StatusBody): { readonly status: PeerStatus; readonly restarted: boolean } {
    const { server_url: nodeId } = body
    const known = this.#statuses.get(nodeId)?.instance_id ?? ''
    const instanceId = body.instance_id ?? ''
    const restarted = instanceId !== '' && known !== '' && instanceId !== known
    const status: PeerStatus = {
      server_url: nodeId,
      cluster_id: body.cluster_id,
      instance_id: instanceId || known,
      status: body.status ?? 'ok',
      timestamp: body.timestamp ?? this.#clock.wall(),
      active_clients: body.active_clients ?? 0,
      peer_count: body.peer_count ?? 0,
      funs: names(body.funs),
      locs: names(body.locs),
      advertised_urls: names(body.advertised_urls),
      metrics: knownMetrics(body.metrics),
      monitoring_url: monitoringUrl(body),
      hasTime: body.timestamp !== undefined,
      extensions: names(body.extensions),
      sinceMs: this.#clock.monotonic(),
    }
    this.#statuses.set(nodeId, status)
    if (restarted) this.#restartsTotal++
    if (this.#isListed(nodeId)) this.#unlisted.delete(nodeId)
    else this.release(nodeId)
    return { status, restarted }
  }

  markDisconnected(nodeId: string, clusterId: string): void {
    const before = this.#statuses.get(nodeId)
    if (before?.status === 'disconnected') return
    this.#statuses.set(nodeId, {
      server_url: nodeId,
      cluster_id: before?.cluster_id ?? clusterId,
      instance_id: before?.instance_id ?? '',
      status: 'disconnected',
      timestamp: this.#clock.wall(),
      active_clients: 0,
      peer_count: 0,
      funs: before?.funs ?? [],
      locs: before?.locs ?? [],
      advertised_urls: [],
      metrics: DISCONNECTED_METRICS,
      monitoring_url: before?.monitoring_url ?? null,
      hasTime: false,
      extensions: before?.extensions ?? [],
      sinceMs: this.#clock.monotonic(),
    })
    this.release(nodeId)
  }

  /** The peer is no longer listed: its status is dropped when others need the room. */
  release(nodeId: string): void {
    if (!this.#statuses.has(nodeId) || this.#isListed(nodeId)) return
    this.#unlisted.delete(nodeId)
    this.#unlisted.add(nodeId)
    for (const oldest of this.#unlisted) {
      if (this.#unlisted.size <= STATUSES_UNLISTED_MAX) break
      this.#unlisted.delete(oldest)
      // Listed again meanwhile: keep it.
      if (this.#isListed(oldest)) continue
      this.#statuses.delete(oldest)
      this.#forgottenTotal++
    }
  }

  snapshot() {
    let disconnected = 0
    for (const { status } of this.#statuses.values()) if (status === 'disconnected') disconnected++
    return {
      peers: this.#statuses.size,
      disconnected,
      unlisted: this.#unlisted.size,
      restarts_total: this.#restartsTotal,
      forgotten_total: this.#forgottenTotal,
    }
  }
}

/** A peer could send anything: only a URL of bounded length is kept. */
function monitoringUrl({ monitoring_url: url }: StatusBody): string | null {
  return url !== undefined && url.length <= ID_LENGTH_MAX && /^https?:\/\/[^\s/]/.test(url)
    ? url
    : null
}

function names(list: readonly string[] = []): readonly string[] {
  return list.length > STATUS_NAMES_MAX ? list.slice(0, STATUS_NAMES_MAX) : list
}

const METRICS = [
  'messages_processed',
  'rpc_responses_skipped',
  'server_messages',
  'other_messages',
  'cache_metrics',
  'queue_metrics',
  'route_metrics',
] as const

/** The members that the protocol knows; others are not kept. */
function knownMetrics(metrics: object | undefined): Readonly<Record<string, unknown>> {
  const given = (metrics ?? {}) as Readonly<Record<string, unknown>>
  return Object.fromEntries(
    METRICS.filter((name) => given[name] !== undefined).map((name) => [name, given[name]]),
  )
}

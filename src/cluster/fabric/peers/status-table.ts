/**
 * Stores the last status of every peer, and the process behind each URL.
 *
 * Ages are measured from the time of reception on the monotonic clock. The timestamp that a peer
 * sent is used only for display. When the last link to a peer ends, its status is replaced by a
 * synthetic `disconnected` status that keeps the last known functions and resources. Only a limited
 * number of statuses is kept for peers that are neither linked nor in the directory, however many
 * node ids a hostile peer invents.
 */
import type { Clock } from '../../../core/base/index.ts'
import type { StatusBody } from '../../../core/wire/index.ts'
import { ID_LENGTH_MAX, STATUS_NAMES_MAX, STATUSES_UNLISTED_MAX } from './constants.ts'

export interface PeerStatus {
  readonly server_url: string
  readonly cluster_id: string
  readonly instance_id: string
  /**
   * The status that the peer reported, such as `ok`. The value `disconnected` is set by this node.
   */
  readonly status: string
  /**
   * The time of the status in Unix seconds, by the peer's clock. A `disconnected` status uses this
   * node's clock.
   */
  readonly timestamp: number
  readonly active_clients: number
  readonly peer_count: number
  readonly funs: readonly string[]
  readonly locs: readonly string[]
  readonly advertised_urls: readonly string[]
  readonly metrics: Readonly<Record<string, unknown>>
  /**
   * The URL of the peer's HTTP service, or null if it has not announced one. It is kept after the
   * peer's links have ended, because the service may still be reachable.
   */
  readonly monitoring_url: string | null
  /**
   * True if the status carried a timestamp, which allows the peer's clock to be compared with this
   * node's.
   */
  readonly hasTime: boolean
  /**
   * The peer's extensions to the common protocol. The list is empty for a node of the Python
   * implementation.
   */
  readonly extensions: readonly string[]
  /**
   * When the status was received or the peer was found to be disconnected, in monotonic
   * milliseconds.
   */
  readonly sinceMs: number
  /** How much longer than the previous status this one was on its way, or waited to be read. */
  readonly lateMs?: number
}

export interface StatusTableDeps {
  readonly clock: Clock
  /** Returns true if the node is linked or in the directory. */
  isListed(nodeId: string): boolean
}

const DISCONNECTED_METRICS = { disconnected: true } as const

export class StatusTable {
  readonly #clock: Clock
  readonly #isListed: (nodeId: string) => boolean
  readonly #statuses = new Map<string, PeerStatus>()
  /** The unlisted peers, whose statuses are evicted when there are too many. */
  readonly #unlisted = new Set<string>()
  #restartsTotal = 0
  /** The number of statuses evicted to keep the number of unlisted peers bounded. */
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
   * Returns the current difference between the peer's clock and this node's, ignoring the usual
   * transit time. Returns undefined if the status had no timestamp.
   */
  clockOffsetSeconds({ sinceMs, hasTime, lateMs = 0, timestamp }: PeerStatus): number | undefined {
    if (!hasTime) return undefined
    // Extrapolate the peer's current time with this node's monotonic clock, because either wall
    // clock may have been set since the status arrived.
    return timestamp + (this.#clock.monotonic() - sinceMs + lateMs) / 1000 - this.#clock.wall()
  }

  /**
   * Stores a status. `restarted` is true if the URL now belongs to a different process than before.
   */
  set(body: StatusBody): { readonly status: PeerStatus; readonly restarted: boolean } {
    const { server_url: nodeId } = body
    const before = this.#statuses.get(nodeId)
    const known = before?.instance_id ?? ''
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
      lateMs: restarted ? 0 : latenessMs(before, body.timestamp, this.#clock.monotonic()),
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

  /** Makes a peer's status eligible for eviction if the peer is no longer listed. */
  release(nodeId: string): void {
    if (!this.#statuses.has(nodeId) || this.#isListed(nodeId)) return
    this.#unlisted.delete(nodeId)
    this.#unlisted.add(nodeId)
    for (const oldest of this.#unlisted) {
      if (this.#unlisted.size <= STATUSES_UNLISTED_MAX) break
      this.#unlisted.delete(oldest)
      // Keep the status if the peer has been listed again in the meantime.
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

/**
 * A status that was held up looks like a clock that has been set back. So it counts as late, unless
 * its time is before that of the previous one. The next status settles which of the two it was.
 */
function latenessMs(
  before: PeerStatus | undefined,
  sentAt: number | undefined,
  nowMs: number,
): number {
  if (before?.hasTime !== true || sentAt === undefined || sentAt < before.timestamp) return 0
  return Math.max(0, nowMs - before.sinceMs - 1000 * (sentAt - before.timestamp))
}

/**
 * Returns the status's monitoring URL if it is an HTTP URL of bounded length. A peer could send
 * anything in this field.
 */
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

/** Returns the metrics that the protocol defines, and discards all others. */
function knownMetrics(metrics: object | undefined): Readonly<Record<string, unknown>> {
  const given = (metrics ?? {}) as Readonly<Record<string, unknown>>
  return Object.fromEntries(
    METRICS.filter((name) => given[name] !== undefined).map((name) => [name, given[name]]),
  )
}

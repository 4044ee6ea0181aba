/**
 * Advertises this node's links with one update for each area. Updates are sent at startup, at every
 * interval, and soon after a change.
 *
 * The updates of all areas share one sequence counter, so every update has a different number. The
 * counter starts from the clock, so that a restarted node is ahead of its earlier updates that
 * other nodes still remember.
 */
import type { Cancel, Clock, Timers } from '../../../core/base/index.ts'
import {
  compareCodePoints,
  type LinkStateNeighbor,
  type LinkStateUpdate,
} from '../../../core/wire/index.ts'
import { type Neighbor, UNKNOWN_LINK } from '../neighbor.ts'
import { sensibleMetrics } from './adjacency.ts'
import { type Area, type AreaPolicy, compareAreas } from './area-policy.ts'
import { CHANGE_DELAY_MS, NEIGHBORS_MAX } from './constants.ts'
import type { LinkStatePorts } from './ports.ts'

export interface LinkStateAdvertiserDeps {
  readonly clock: Clock
  readonly timers: Timers
  readonly areaPolicy: AreaPolicy
  readonly ports: Pick<LinkStatePorts, 'connectedPeers' | 'linkMetrics'>
  /**
   * Floods an update. It must not throw, because a failure in one area would prevent the updates of
   * the others.
   */
  flood(update: LinkStateUpdate): void
}

export interface LinkStateAdvertiserOptions {
  readonly clusterId: string
  readonly ttlSeconds: number
  readonly intervalSeconds: number
}

export class LinkStateAdvertiser {
  readonly #deps: LinkStateAdvertiserDeps
  readonly #options: LinkStateAdvertiserOptions
  #sequence: number
  /**
   * The monotonic time at which each area was last advertised with neighbours. If the area has none
   * left, it is advertised as empty until that advertisement has expired.
   */
  readonly #lastFilledMs = new Map<Area, number>()
  #advertised = 0
  #neighborsCut = 0
  #cancelInterval: Cancel | undefined
  #cancelDelayed: Cancel | undefined

  constructor(deps: LinkStateAdvertiserDeps, options: LinkStateAdvertiserOptions) {
    this.#deps = deps
    this.#options = options
    this.#sequence = Math.floor(deps.clock.wall() * 1000)
  }

  /** Advertises immediately, and then at every interval. */
  start(): void {
    if (this.#cancelInterval !== undefined) return
    this.#cancelInterval = this.#deps.timers.every(this.#options.intervalSeconds * 1000, () =>
      this.advertise(),
    )
    this.advertise()
  }

  stop(): void {
    this.#cancelInterval?.()
    this.#cancelDelayed?.()
    this.#cancelInterval = undefined
    this.#cancelDelayed = undefined
  }

  /** Builds the updates of all areas and floods them. */
  advertise(): void {
    this.#cancelDelayed?.()
    this.#cancelDelayed = undefined
    const groups = this.#deps.areaPolicy.group(this.#deps.ports.connectedPeers())
    const now = this.#deps.clock.monotonic()
    for (const [area, atMs] of this.#lastFilledMs) {
      if (now - atMs > this.#options.ttlSeconds * 1000) this.#lastFilledMs.delete(area)
      else if (!groups.has(area)) groups.set(area, [])
    }
    this.#neighborsCut = 0
    for (const [area, peers] of [...groups].sort(([a], [b]) => compareAreas(a, b))) {
      const neighbors = this.#neighborsOf(peers)
      if (neighbors.length > 0) this.#lastFilledMs.set(area, now)
      this.#advertised++
      this.#deps.flood({
        origin: this.#options.clusterId,
        neighbors,
        advertised_at: this.#deps.clock.wall(),
        ttl_seconds: this.#options.ttlSeconds,
        sequence: ++this.#sequence,
        area: area ?? undefined,
      })
    }
  }

  /**
   * Schedules an advertisement because links have changed. Further changes until then are covered
   * by the same advertisement.
   */
  linksChanged(): void {
    if (this.#cancelInterval !== undefined && this.#cancelDelayed === undefined)
      this.#cancelDelayed = this.#deps.timers.after(CHANGE_DELAY_MS, () => this.advertise())
  }

  get advertisedTotal(): number {
    return this.#advertised
  }

  /**
   * The number of neighbouring clusters omitted from the latest updates because there were too
   * many.
   */
  get neighborsCut(): number {
    return this.#neighborsCut
  }

  /** Returns one entry for each foreign cluster, sorted by name. */
  #neighborsOf(peers: readonly Neighbor[]): LinkStateNeighbor[] {
    const clusters = new Set<string>()
    for (const peer of peers)
      if (peer.clusterId !== this.#options.clusterId && peer.clusterId !== '')
        clusters.add(peer.clusterId)
    const sorted = [...clusters].sort(compareCodePoints)
    this.#neighborsCut += Math.max(0, sorted.length - NEIGHBORS_MAX)
    return sorted.slice(0, NEIGHBORS_MAX).map((neighbor) => ({
      cluster_id: neighbor,
      ...(sensibleMetrics(this.#deps.ports.linkMetrics(neighbor) ?? UNKNOWN_LINK) ?? UNKNOWN_LINK),
    }))
  }
}

/**
 * The link-state database stores each node's latest update about the links of its cluster, called a
 * view, until it expires.
 *
 * A view is keyed by (origin, area, creator). Its lifetime is measured from its arrival on this
 * node's clock, so that clock skew does not shorten it. A late copy cannot extend the lifetime,
 * because the copy is not newer. The creator's timestamp is only used to decide whether an update
 * is already too old when it arrives.
 */
import type { Clock } from '../../../core/base/index.ts'
import { compareCodePoints, type LinkStateUpdate } from '../../../core/wire/index.ts'
import { type Adjacencies, adjacenciesOf, faultOf, type UpdateFault } from './adjacency.ts'
import type { Area } from './area-policy.ts'
import {
  ADJACENCIES_MAX,
  AREAS_MAX,
  CREATORS_MAX,
  ENTRIES_MAX,
  ORIGINS_MAX,
  TTL_FACTOR_MAX,
} from './constants.ts'
import type { Topology } from './topology.ts'

export interface View {
  readonly origin: string
  readonly area: Area
  readonly creator: string
  readonly sequence: number
  /** When the view was advertised, in Unix seconds by the creator's clock. */
  readonly advertisedAt: number
  /** When the view expires, in monotonic milliseconds. */
  readonly expiresAtMs: number
  readonly adjacencies: Adjacencies
}

export type StoreRefusal = UpdateFault | 'expired' | 'stale' | 'full'

const NONE: readonly View[] = []

export class LinkStateDatabase {
  readonly #clock: Clock
  readonly #topology: Topology
  readonly #ttlSeconds: number
  readonly #views = new Map<string, View>()
  /** The number of views for each (origin, area), each origin and each area. */
  readonly #viewsOfEntry = new Tally()
  readonly #viewsOfOrigin = new Tally()
  readonly #viewsOfArea = new Tally()
  #adjacencies = 0
  /** No view expires before this time, so `purge` need not scan until then. */
  #nextExpiryMs = Number.POSITIVE_INFINITY

  /** @param ttlSeconds The lifetime of this node's own updates. */
  constructor(clock: Clock, topology: Topology, ttlSeconds: number) {
    this.#clock = clock
    this.#topology = topology
    this.#ttlSeconds = ttlSeconds
  }

  /**
   * Stores an update as the view of `creator`. Returns the reason if it was refused, or undefined
   * if it was stored.
   */
  store(update: LinkStateUpdate, creator: string): StoreRefusal | undefined {
    const fault = faultOf(update)
    if (fault !== undefined) return fault
    const { origin, sequence, advertised_at: advertisedAt, ttl_seconds } = update
    if (this.#clock.wall() > advertisedAt + ttl_seconds) return 'expired'
    const area = areaOf(update)
    const key = viewKey(origin, area, creator)
    const before = this.#views.get(key)
    if (before !== undefined && !isNewer(update, before)) return 'stale'
    const lifeMs = Math.min(ttl_seconds, TTL_FACTOR_MAX * this.#ttlSeconds) * 1000
    const expiresAtMs = this.#clock.monotonic() + lifeMs
    const view: View = {
      origin,
      area,
      creator,
      sequence,
      advertisedAt,
      expiresAtMs,
      adjacencies: adjacenciesOf(update),
    }
    if (!this.#hasCapacity(view, before)) return 'full'
    this.#replace(key, before, view)
    this.#nextExpiryMs = Math.min(this.#nextExpiryMs, expiresAtMs)
    return undefined
  }

  /** Returns all views, in no particular order. */
  all(): Iterable<View> {
    return this.#views.values()
  }

  /** Removes and returns the expired views. */
  purge(): readonly View[] {
    const now = this.#clock.monotonic()
    if (now <= this.#nextExpiryMs) return NONE
    const expired: View[] = []
    this.#nextExpiryMs = Number.POSITIVE_INFINITY
    for (const [key, view] of this.#views) {
      if (now <= view.expiresAtMs) {
        this.#nextExpiryMs = Math.min(this.#nextExpiryMs, view.expiresAtMs)
        continue
      }
      this.#replace(key, view, undefined)
      expired.push(view)
    }
    return expired
  }

  /** The creators that report a link from `origin` to `neighbor`. */
  reportersOf(origin: string, neighbor: string): string[] {
    const creators = new Set<string>()
    for (const key of this.#topology.reportersOf(origin, neighbor)) {
      const view = this.#views.get(key)
      if (view !== undefined) creators.add(view.creator)
    }
    return [...creators].sort(compareCodePoints)
  }

  /** The number of distinct (origin, area) pairs. */
  get entries(): number {
    return this.#viewsOfEntry.size
  }

  get views(): number {
    return this.#views.size
  }

  /** Returns the names of the areas that have views, sorted. */
  areas(): string[] {
    return [...this.#viewsOfArea.names()].sort(compareCodePoints)
  }

  #hasCapacity(view: View, before: View | undefined): boolean {
    const { origin, area } = view
    if (
      this.#adjacencies + view.adjacencies.size - (before?.adjacencies.size ?? 0) >
      ADJACENCIES_MAX
    )
      return false
    if (before !== undefined) return true
    const isAreaKnown =
      area === null || this.#viewsOfArea.of(area) > 0 || this.#viewsOfArea.size < AREAS_MAX
    const isOriginKnown =
      this.#viewsOfOrigin.of(origin) > 0 || this.#viewsOfOrigin.size < ORIGINS_MAX
    const isFull = this.#views.size >= ENTRIES_MAX
    return (
      !isFull &&
      isAreaKnown &&
      isOriginKnown &&
      this.#viewsOfEntry.of(entryKey(view)) < CREATORS_MAX
    )
  }

  #replace(key: string, before: View | undefined, after: View | undefined): void {
    const view = after ?? before
    if (view === undefined) return
    const { origin, area } = view
    const change = Number(after !== undefined) - Number(before !== undefined)
    this.#viewsOfEntry.add(entryKey(view), change)
    this.#viewsOfOrigin.add(origin, change)
    if (area !== null) this.#viewsOfArea.add(area, change)
    this.#adjacencies += (after?.adjacencies.size ?? 0) - (before?.adjacencies.size ?? 0)
    if (after === undefined) this.#views.delete(key)
    else this.#views.set(key, after)
    this.#topology.replace(key, origin, before?.adjacencies, after?.adjacencies)
  }
}

/** Returns the area of an update. An empty name means no area. */
export function areaOf({ area }: Pick<LinkStateUpdate, 'area'>): Area {
  return area === undefined || area === '' ? null : area
}

function viewKey(origin: string, area: Area, creator: string): string {
  return `${entryKey({ origin, area })}\0${creator}`
}

function entryKey({ origin, area }: Pick<View, 'origin' | 'area'>): string {
  return `${origin}\0${area ?? ''}`
}

/** Keeps a count for each name, and removes a name when its count reaches 0. */
class Tally {
  readonly #counts = new Map<string, number>()

  get size(): number {
    return this.#counts.size
  }

  of(name: string): number {
    return this.#counts.get(name) ?? 0
  }

  add(name: string, change: number): void {
    const count = this.of(name) + change
    if (count > 0) this.#counts.set(name, count)
    else this.#counts.delete(name)
  }

  names(): Iterable<string> {
    return this.#counts.keys()
  }
}

/**
 * Returns true if an update is newer than the stored view. The higher sequence number wins, and the
 * later timestamp breaks a tie.
 */
function isNewer({ advertised_at, sequence }: LinkStateUpdate, before: View): boolean {
  if (sequence !== before.sequence) return sequence > before.sequence
  return advertised_at > before.advertisedAt
}

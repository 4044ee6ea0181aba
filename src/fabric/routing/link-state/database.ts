/**
 * The link-state database: the latest update of every node about the links of its cluster, until it
 * expires.
 *
 * A view is stored by (origin, area, creator). Its lifetime is measured by this node's clock from
 * its arrival, so that different clocks do not shorten it; a late copy can not extend it, since it
 * is not newer. The time stamp of its creator only decides whether it is too old on arrival.
 */
import type { Clock } from '../../../base/index.ts'
import { compareCodePoints, type LinkStateUpdate } from '../../../wire/index.ts'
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
  /** Unix seconds, by the creator's clock. */
  readonly advertisedAt: number
  /** Monotonic. */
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
  /** Views of each (origin, area), of each origin, of each area. */
  readonly #viewsOfEntry = new Tally()
  readonly #viewsOfOrigin = new Tally()
  readonly #viewsOfArea = new Tally()
  #adjacencies = 0
  /** No view expires before this time; until then, no search is needed. */
  #nextExpiryMs = Number.POSITIVE_INFINITY

  /** @param ttlSeconds lifetime of this node's own updates */
  constructor(clock: Clock, topology: Topology, ttlSeconds: number) {
    this.#clock = clock
    this.#topology = topology
    this.#ttlSeconds = ttlSeconds
  }

  /** Stores a view of `creator`; returns why it was refused, or undefined. */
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
    if (!this.#hasRoom(view, before)) return 'full'
    this.#replace(key, before, view)
    this.#nextExpiryMs = Math.min(this.#nextExpiryMs, expiresAtMs)
    return undefined
  }

  /** In any order. */
  all(): Iterable<View> {
    return this.#views.values()
  }

  /** Drops and returns what has expired. */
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

  /** Distinct (origin, area). */
  get entries(): number {
    return this.#viewsOfEntry.size
  }

  get views(): number {
    return this.#views.size
  }

  /** Named areas, in order. */
  areas(): string[] {
    return [...this.#viewsOfArea.names()].sort(compareCodePoints)
  }

  #hasRoom(view: View, before: View | undefined): boolean {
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

/** The area of an update; an empty name means no area. */
export function areaOf({ area }: Pick<LinkStateUpdate, 'area'>): Area {
  return area === undefined || area === '' ? null : area
}

function viewKey(origin: string, area: Area, creator: string): string {
  return `${entryKey({ origin, area })}\0${creator}`
}

function entryKey({ origin, area }: Pick<View, 'origin' | 'area'>): string {
  return `${origin}\0${area ?? ''}`
}

/** Counts by name; a name without a count is not kept. */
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

/** A higher sequence number wins; of equal ones, the later time. */
function isNewer({ advertised_at, sequence }: LinkStateUpdate, before: View): boolean {
  if (sequence !== before.sequence) return sequence > before.sequence
  return advertised_at > before.advertisedAt
}

/**
 * One bounded map that evicts by itself. It knows no node.
 *
 *     const cache = new LocalCache<string>({ clock, entriesMax: 10_000 })
 *     cache.put('eurusd', '1.08', { costMs: 40, ttlSeconds: 60 })
 *     cache.get('eurusd')   // '1.08'
 *
 * Its limits hold after every operation, and an operation takes constant or logarithmic time,
 * whatever there is to evict or to expire.
 */
import type { Clock } from '../../../base/index.ts'
import { CostScoreOrder } from './cost-score.ts'
import { Dependents } from './dependents.ts'
import { type EntryTable, HeapTable } from './entry-table.ts'
import { createRecencyOrder } from './recency.ts'
import { SlotHeap } from './slot-heap.ts'
import { NONE } from './slot-lists.ts'
import { type EvictionOrder, grown, SLOTS_MIN } from './slots.ts'

export interface LocalCacheOptions<V> {
  readonly clock: Clock
  /** At least 1, as that of bytes. Default: no limit. */
  readonly entriesMax?: number
  readonly bytesMax?: number
  /**
   * What leaves first: the entry whose stay is worth the least (see cost-score.ts), or the one that
   * was not used for longest. Default: `cost_based`.
   */
  readonly policy?: 'cost_based' | 'lru'
  /** Default: on the heap, for keys that the program chooses itself. */
  readonly table?: EntryTable<V>
  /**
   * Called when an entry leaves, other than because another value replaces it. It must not change
   * the cache; the entry is still in the table.
   */
  readonly onRemoved?: (key: string, reason: RemovalReason, slot: number) => void
}

export type RemovalReason =
  | 'expired'
  | 'evicted_by_count'
  | 'evicted_by_memory'
  | 'deleted'
  | 'invalidated'

export interface EntryDetails {
  /** With its key. Default: 0, for a cache that only counts entries. */
  readonly sizeBytes?: number
  /** What it took to compute the value. */
  readonly costMs?: number
  /** Default: it does not expire. */
  readonly ttlSeconds?: number | null
  /** Keys of the entries it was computed from; they need not be here. */
  readonly dependencies?: readonly string[]
}

/** JavaScript's maps end at 2^24 entries, with those that were deleted and not yet cleared away. */
const ENTRIES_MAX = 8_000_000
/** More than one, so that expired entries never pile up however many are put. */
const EXPIRED_PER_PUT = 2

export class LocalCache<V> {
  /** Calls of {@link get} and {@link use}, and entries that made room for others. */
  readonly counts = { hits: 0, misses: 0, evictions: 0 }
  readonly bytesMax: number
  readonly #clock: Clock
  readonly #entriesMax: number
  readonly #onRemoved: LocalCacheOptions<V>['onRemoved']
  readonly #order: EvictionOrder
  readonly #table: EntryTable<V>
  readonly #expiries = new SlotHeap()
  readonly #dependents = new Dependents()
  #reads = new Uint32Array(0)
  #sizes = new Float64Array(0)
  #costs = new Float32Array(0)
  #bytes = 0

  constructor({
    bytesMax = Number.POSITIVE_INFINITY,
    clock,
    entriesMax = ENTRIES_MAX,
    onRemoved,
    policy = 'cost_based',
    table = new HeapTable<V>(0),
  }: LocalCacheOptions<V>) {
    this.bytesMax = Math.floor(bytesMax)
    this.#clock = clock
    this.#entriesMax = Math.min(ENTRIES_MAX, entriesMax)
    this.#onRemoved = onRemoved
    this.#order =
      policy === 'lru'
        ? createRecencyOrder()
        : new CostScoreOrder(bytesMax !== Number.POSITIVE_INFINITY)
    this.#table = table
  }

  get size(): number {
    return this.#table.size
  }

  get bytes(): number {
    return this.#bytes
  }

  /** Whether any entry depends on others. */
  get hasDependents(): boolean {
    return !this.#dependents.isEmpty
  }

  /** Counts as a hit or a miss, and as a use of the entry. */
  get(key: string): V | undefined {
    const slot = this.#table.slotOf(key)
    if (slot !== NONE && this.use(slot)) return this.#table.valueAt(slot, key)
    this.counts.misses++
    if (slot !== NONE) this.#remove(slot, key, 'expired')
    return undefined
  }

  /**
   * The slot of an entry, for callers that read the table themselves; {@link NONE}: there is none.
   * Does not count as a use.
   */
  find(key: string): number {
    const slot = this.#table.slotOf(key)
    return slot === NONE || this.#isOver(slot) ? NONE : slot
  }

  /** Counts as a hit and as a use of the entry. False: its time is over, and nothing happened. */
  use(slot: number): boolean {
    if (this.#expiries.first !== undefined && this.#isOver(slot)) return false
    this.counts.hits++
    ;(this.#reads[slot] as number)++
    this.#order.use(slot, false)
    return true
  }

  /**
   * The table has another value for an entry, which is as large as the one before and lives as
   * long.
   */
  rewritten(slot: number): void {
    this.#reads[slot] = 0
    this.#order.use(slot, true)
  }

  /** Does not count as a use. */
  peek(key: string): V | undefined {
    const slot = this.find(key)
    return slot === NONE ? undefined : this.#table.valueAt(slot, key)
  }

  /** How often an entry was used since it was put. */
  readsAt(slot: number): number {
    return this.#reads[slot] as number
  }

  /**
   * False: it is larger than the whole cache. Nothing was evicted for it, and what was there is
   * still there.
   */
  put(key: string, value: V, details: EntryDetails = NO_DETAILS): boolean {
    const { dependencies = NO_KEYS, sizeBytes = 0 } = details
    if (sizeBytes > this.bytesMax) return false
    const hash = this.#table.hash(key)
    let slot = this.#table.find(key, hash)
    if (slot !== NONE && this.#bytes - (this.#sizes[slot] as number) + sizeBytes > this.bytesMax) {
      this.#remove(slot, key, undefined)
      slot = NONE
    }
    if (slot === NONE) {
      this.#makeRoom(sizeBytes)
      slot = this.#table.add(key, hash, value)
      if (slot >= this.#sizes.length) this.#grow()
      this.#describe(slot, details)
      this.#order.add(slot)
    } else {
      this.#bytes -= this.#sizes[slot] as number
      this.#table.replace(slot, key, value)
      this.#describe(slot, details)
      this.#order.use(slot, true)
    }
    this.#dependents.set(key, dependencies)
    return true
  }

  /**
   * False when there was none.
   * @param reason for `onRemoved`
   */
  delete(key: string, reason: RemovalReason = 'deleted'): boolean {
    const slot = this.#table.slotOf(key)
    if (slot === NONE) return false
    const wasThere = !this.#isOver(slot)
    this.#remove(slot, key, wasThere ? reason : 'expired')
    return wasThere
  }

  /**
   * Removes what was computed from an entry, directly or by way of others; the entry itself stays.
   * @returns how many
   */
  invalidateDependents(key: string): number {
    if (this.#dependents.isEmpty) return 0
    let removed = 0
    for (const dependent of this.#dependents.all(key)) {
      const slot = this.#table.slotOf(dependent)
      if (slot === NONE) continue
      this.#remove(slot, dependent, 'invalidated')
      removed++
    }
    return removed
  }

  /**
   * Removes entries whose time is over, at most `max`. They also make room for new ones, and are
   * never returned.
   * @returns how many
   */
  expire(max: number): number {
    let expired = 0
    for (; expired < max; expired++) {
      const slot = this.#expiries.first
      if (slot === undefined || !this.#isOver(slot)) break
      this.#remove(slot, this.#table.keyAt(slot), 'expired')
    }
    return expired
  }

  /** Removing some meanwhile is fine. */
  *entries(): Generator<readonly [key: string, value: V]> {
    for (const slot of this.#table.slots()) {
      if (this.#isOver(slot)) continue
      const key = this.#table.keyAt(slot)
      yield [key, this.#table.valueAt(slot, key)]
    }
  }

  #isOver(slot: number): boolean {
    const time = this.#expiries.timeOf(slot)
    return time !== Number.POSITIVE_INFINITY && time < this.#clock.monotonic()
  }

  #grow(): void {
    const capacity =
      this.#entriesMax === ENTRIES_MAX
        ? Math.max(SLOTS_MIN, 2 * this.#sizes.length)
        : this.#entriesMax
    this.#reads = grown(this.#reads, capacity)
    this.#sizes = grown(this.#sizes, capacity)
    this.#costs = grown(this.#costs, capacity)
    this.#expiries.grow(capacity)
    this.#order.grow(capacity, {
      hashOf: (slot) => this.#table.hashAt(slot),
      sizes: this.#sizes,
      costs: this.#costs,
    })
  }

  #describe(slot: number, { costMs = 0, sizeBytes = 0, ttlSeconds = null }: EntryDetails): void {
    this.#reads[slot] = 0
    this.#sizes[slot] = sizeBytes
    this.#costs[slot] = costMs
    this.#bytes += sizeBytes
    this.#expiries.set(
      slot,
      ttlSeconds === null ? Number.POSITIVE_INFINITY : this.#clock.monotonic() + ttlSeconds * 1000,
    )
  }

  #remove(slot: number, key: string, reason: RemovalReason | undefined): void {
    if (reason !== undefined) this.#onRemoved?.(key, reason, slot)
    this.#bytes -= this.#sizes[slot] as number
    this.#expiries.remove(slot)
    this.#order.remove(slot)
    this.#table.remove(slot)
    this.#dependents.delete(key)
  }

  #makeRoom(incoming: number): void {
    if (this.#expiries.first !== undefined) this.expire(EXPIRED_PER_PUT)
    while (this.size >= this.#entriesMax || this.#bytes + incoming > this.bytesMax) {
      if (this.expire(1) > 0) continue
      const slot = this.#order.first()
      this.counts.evictions++
      this.#remove(
        slot,
        this.#table.keyAt(slot),
        this.size >= this.#entriesMax ? 'evicted_by_count' : 'evicted_by_memory',
      )
    }
  }
}

const NO_DETAILS: EntryDetails = {}
const NO_KEYS: readonly string[] = []

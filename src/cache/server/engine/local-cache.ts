/**
 * A bounded map that evicts entries automatically. It is independent of any node.
 *
 *     const cache = new LocalCache<string>({ clock, entriesMax: 10_000 })
 *     cache.put('eurusd', '1.08', { costMs: 40, ttlSeconds: 60 })
 *     cache.get('eurusd')   // '1.08'
 *
 * Its limits hold after every operation. An operation takes constant or logarithmic time,
 * regardless of what has to be evicted or expired.
 */
import type { Clock } from '../../../core/base/index.ts'
import { CostScoreOrder } from './cost-score.ts'
import { Dependents } from './dependents.ts'
import { type EntryTable, HeapTable } from './entry-table.ts'
import { createRecencyOrder } from './recency.ts'
import { SlotHeap } from './slot-heap.ts'
import { NONE } from './slot-lists.ts'
import { type EvictionOrder, grown, SLOTS_MIN } from './slots.ts'

export interface LocalCacheOptions<V> {
  readonly clock: Clock
  /**
   * The maximum number of entries. Like `bytesMax`, it must be at least 1 and is unlimited by
   * default.
   */
  readonly entriesMax?: number
  readonly bytesMax?: number
  /**
   * Which entry is evicted first: with `cost_based` (the default) the one least worth keeping (see
   * cost-score.ts), and with `lru` the least recently used one.
   */
  readonly policy?: 'cost_based' | 'lru'
  /**
   * Where the entries are stored. The default is a table on the heap with a fixed hash seed, which
   * is suitable only for keys that the application chooses itself.
   */
  readonly table?: EntryTable<V>
  /**
   * Called when an entry is removed, but not when its value is replaced. The entry is still in the
   * table during the call. The callback must not modify the cache.
   */
  readonly onRemoved?: (key: string, reason: RemovalReason, slot: number) => void
}

export type RemovalReason =
  'expired' | 'evicted_by_count' | 'evicted_by_memory' | 'deleted' | 'invalidated'

export interface EntryDetails {
  /**
   * The size of the entry, including its key. Defaults to 0, which suits a cache that limits only
   * the number of entries.
   */
  readonly sizeBytes?: number
  /** How long it took to compute the value. */
  readonly costMs?: number
  /** The time to live. By default the entry does not expire. */
  readonly ttlSeconds?: number | null
  /**
   * The keys of the entries that this one was computed from. They do not have to be in the cache.
   */
  readonly dependencies?: readonly string[]
}

/**
 * A JavaScript `Map` holds at most 2^24 entries, including deleted ones that have not been cleaned
 * up yet.
 */
const ENTRIES_MAX = 8_000_000
/**
 * The number of expired entries that each insertion removes. It is more than one so that expired
 * entries never accumulate, whatever the rate of insertions.
 */
const EXPIRED_PER_PUT = 2

export class LocalCache<V> {
  /**
   * The hits and misses of {@link get} and {@link use}, and the number of entries evicted to make
   * room for others.
   */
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

  /** Returns the value of a key. This counts as a hit or a miss, and as a use of the entry. */
  get(key: string): V | undefined {
    const slot = this.#table.slotOf(key)
    if (slot !== NONE && this.use(slot)) return this.#table.valueAt(slot, key)
    this.counts.misses++
    if (slot !== NONE) this.#remove(slot, key, 'expired')
    return undefined
  }

  /**
   * Returns the slot of an entry, or {@link NONE} if there is none, for callers that read the table
   * directly. This does not count as a use.
   */
  find(key: string): number {
    const slot = this.#table.slotOf(key)
    return slot === NONE || this.#isExpired(slot) ? NONE : slot
  }

  /**
   * Records a hit and a use of the entry. Returns false, and records nothing, if the entry has
   * expired.
   */
  use(slot: number): boolean {
    if (this.#expiries.first !== undefined && this.#isExpired(slot)) return false
    this.counts.hits++
    ;(this.#reads[slot] as number)++
    this.#order.use(slot, false)
    return true
  }

  /**
   * Tells the cache that an entry's value was replaced directly in the table. The new value must
   * have the same size and expiry as the old one.
   */
  rewritten(slot: number): void {
    this.#reads[slot] = 0
    this.#order.use(slot, true)
  }

  /** Returns the value of a key without counting it as a use. */
  peek(key: string): V | undefined {
    const slot = this.find(key)
    return slot === NONE ? undefined : this.#table.valueAt(slot, key)
  }

  /** Returns how often an entry has been read since it was last written. */
  readsAt(slot: number): number {
    return this.#reads[slot] as number
  }

  /**
   * Stores an entry. Returns false if it is larger than the whole cache; in that case nothing is
   * evicted and any existing value is kept.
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
      this.#setDetails(slot, details)
      this.#order.add(slot)
    } else {
      this.#bytes -= this.#sizes[slot] as number
      this.#table.replace(slot, key, value)
      this.#setDetails(slot, details)
      this.#order.use(slot, true)
    }
    this.#dependents.set(key, dependencies)
    return true
  }

  /**
   * Removes an entry. Returns false if there was none.
   * @param reason The reason to pass to `onRemoved`.
   */
  delete(key: string, reason: RemovalReason = 'deleted'): boolean {
    const slot = this.#table.slotOf(key)
    if (slot === NONE) return false
    const wasThere = !this.#isExpired(slot)
    this.#remove(slot, key, wasThere ? reason : 'expired')
    return wasThere
  }

  /**
   * Removes all entries that depend on an entry, directly or transitively. The entry itself is
   * kept.
   * @returns The number of entries removed.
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
   * Removes up to `max` expired entries. Even without this call, expired entries are never returned
   * and are removed to make room for new ones.
   * @returns The number of entries removed.
   */
  expire(max: number): number {
    let expired = 0
    for (; expired < max; expired++) {
      const slot = this.#expiries.first
      if (slot === undefined || !this.#isExpired(slot)) break
      this.#remove(slot, this.#table.keyAt(slot), 'expired')
    }
    return expired
  }

  /**
   * Iterates over the entries that have not expired. Entries may be removed during the iteration.
   */
  *entries(): Generator<readonly [key: string, value: V]> {
    for (const slot of this.#table.slots()) {
      if (this.#isExpired(slot)) continue
      const key = this.#table.keyAt(slot)
      yield [key, this.#table.valueAt(slot, key)]
    }
  }

  #isExpired(slot: number): boolean {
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

  #setDetails(slot: number, { costMs = 0, sizeBytes = 0, ttlSeconds = null }: EntryDetails): void {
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

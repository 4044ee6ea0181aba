/**
 * Holds copies in memory, along with tombstones for deleted entries. Without tombstones, a node
 * that had been unreachable would bring deleted entries back.
 */
import { type Cancel, type Env, inTimeSlices } from '../../../core/base/index.ts'
import { type CacheLevel, type CacheMetadata, missingVersion } from '../../wire/index.ts'
import { LocalCache, type RemovalReason } from '../engine/local-cache.ts'
import { PackedTable, type Place } from '../engine/packed-table.ts'
import { NONE } from '../engine/slot-lists.ts'
import type { Notifications } from '../events/notifications.ts'
import { HELD_SECONDS } from '../fabric/changes.ts'
import { keyText } from '../keys.ts'
import type { Copies, CopiesStatistics, Departure, Found, Kept, PlainWrite } from './copies.ts'
import {
  bornMsOf,
  type Copy,
  compareTimes,
  type DatedKey,
  isNewer,
  type Stamp,
  secondsLeft,
} from './copy.ts'
import { Departures } from './departed-entries.ts'
import { removeExpired } from './expiry.ts'
import {
  createCopyCodec,
  datedIn,
  HELD_BYTES_MIN,
  HeldCopy,
  type HeldKey,
  heldBytes,
  heldKey,
  heldStamp,
  isAsCostly,
  isSameOrigin,
  type Origin,
  receivedMsIn,
  stampIn,
  writtenAtIn,
} from './packed-copy.ts'

/**
 * The fraction of the memory limit that entries may fill. The rest is for tombstones and for
 * garbage that has not been collected yet.
 */
const ENTRIES_SHARE = 0.8
/**
 * The share of the memory limit, in bytes, for which one tombstone and one removal record are
 * allowed.
 */
const LIMIT_BYTES_PER_TOMBSTONE = 16_000
const TOMBSTONES_MIN = 1_000
/** The average size allowed per tombstone. A tombstone with a typical key takes half of this. */
const TOMBSTONE_BYTES_MAX = 1_000
/** The maximum number of expired entries that are removed per second. */
const EXPIRED_MAX = 5_000

/** The maximum number of keys to prefetch. More would evict each other from the CPU cache. */
const PREFETCHED_MAX = 256

/**
 * The in-memory implementation of {@link Copies}. Its methods are instance fields, so that a
 * wrapper can reuse them and override only some: `{ ...copies, keep }`.
 */
export class MemoryCopies implements Copies {
  readonly downMs = 0
  readonly #env: Pick<Env, 'clock' | 'timers'>
  readonly #tombstoneSeconds: number
  readonly #notifications: Pick<Notifications, 'evicted' | 'isOn'> | undefined
  readonly #table: PackedTable<HeldCopy, Origin>
  readonly #entries: LocalCache<HeldCopy>
  readonly #tombstoneTable: PackedTable<HeldCopy, Origin>
  readonly #tombstones: LocalCache<HeldCopy>
  readonly #departures: Departures
  /** The node responsible for the removal in progress. */
  #remover = ''
  #evictedUnread = 0
  /** The hashes of the most recently prefetched keys. */
  readonly #hashes = new Int32Array(PREFETCHED_MAX)
  readonly #scratch = new Int32Array(PREFETCHED_MAX)
  /** The origin and metadata of the latest write made by {@link rewrite}. */
  #lastOrigin: Origin | undefined
  #lastMetadata: CacheMetadata | undefined
  #cancel: Cancel = () => {}

  /**
   * @param bytesMax The total memory limit.
   * @param notifications Notified of each entry that is evicted to make room for others.
   * @param tombstoneSeconds How long deletions are remembered.
   */
  constructor(
    { clock, random, timers }: Pick<Env, 'clock' | 'random' | 'timers'>,
    bytesMax: number,
    notifications?: Pick<Notifications, 'evicted' | 'isOn'>,
    tombstoneSeconds: number = HELD_SECONDS,
  ) {
    this.#env = { clock, timers }
    this.#tombstoneSeconds = tombstoneSeconds
    this.#notifications = notifications
    const tracesMax = Math.max(TOMBSTONES_MIN, Math.floor(bytesMax / LIMIT_BYTES_PER_TOMBSTONE))
    /** This is only an upper bound: the memory limit is always reached first. */
    const entriesMax = Math.ceil(bytesMax / HELD_BYTES_MIN)
    const codec = createCopyCodec()
    this.#table = new PackedTable(codec, random.int(2 ** 32), entriesMax)
    this.#tombstoneTable = new PackedTable(codec, random.int(2 ** 32), tracesMax)
    this.#departures = new Departures(tracesMax)
    this.#tombstones = new LocalCache({
      clock,
      policy: 'lru',
      entriesMax: tracesMax,
      bytesMax: tracesMax * TOMBSTONE_BYTES_MAX,
      table: this.#tombstoneTable,
    })
    this.#entries = new LocalCache({
      clock,
      bytesMax: bytesMax * ENTRIES_SHARE,
      entriesMax,
      table: this.#table,
      onRemoved: (text, reason, slot) => this.#removed(text, reason, slot),
    })
  }

  readonly find = (text: string, levels: ReadonlySet<CacheLevel>): Found | undefined => {
    const entry = includesMemory(levels) ? this.#entries.get(text) : undefined
    return entry && this.#found(text, entry)
  }

  readonly prefetch: Copies['prefetch'] = (keys) => {
    const count = Math.min(keys.length, PREFETCHED_MAX)
    for (let i = 0; i < count; i++)
      this.#hashes[i] = this.#table.hash(keys[i] as string, missingVersion(keys[i] as string))
    this.#scratch.set(this.#hashes)
    this.#table.prefetch(this.#scratch, count)
  }

  readonly addValue: Copies['addValue'] = (key, number, into, isUsable) => {
    const table = this.#table
    const ending = missingVersion(key)
    const slot = table.find(key, this.#hashAt(number) ?? table.hash(key, ending), ending)
    if (slot === NONE) return false
    const place = table.placeOf(slot)
    if (!isUsable(table.commonAt(slot).writer, receivedMsIn(place)) || !this.#entries.use(slot))
      return false
    into.addBytes(place.bytes, place.textStart, place.textEnd)
    return true
  }

  readonly peek = (text: string): Copy | undefined =>
    (this.#entries.peek(text) ?? this.#tombstones.peek(text))?.copy

  readonly stamp = (text: string): Stamp | undefined => this.#part(text, heldStamp)

  /**
   * @param receivedMs When the copy first arrived on this node, in monotonic time. Defaults to now.
   */
  readonly keep = (
    copy: Copy,
    levels: ReadonlySet<CacheLevel>,
    from?: string,
    receivedMs: number = this.#env.clock.monotonic(),
  ): Kept => {
    const text = keyText(copy.key)
    if (this.#isOld(copy, text)) return 'older'
    const entry = new HeldCopy(copy, receivedMs, bornMsOf(copy, this.#env.clock))
    const sizeBytes = heldBytes(text, copy)
    if (copy.value === undefined) {
      this.#remove(text, copy.writer)
      this.#tombstones.put(text, entry, { sizeBytes, ttlSeconds: this.#tombstoneSeconds })
      return 'stored'
    }
    if (sizeBytes > this.#entries.bytesMax) {
      // If the oversized copy came from another node, it has replaced the value there, so the local
      // value is stale. A rejected local write changes nothing.
      if (from !== undefined) this.#remove(text, from)
      return 'too_large'
    }
    if (this.#entries.hasDependents && this.peek(text)?.value?.text !== copy.value.text) {
      this.#remover = copy.writer
      this.#entries.invalidateDependents(text)
    }
    if (this.#tombstones.size > 0) this.#tombstones.delete(text)
    if (includesMemory(levels)) this.#put(text, entry, sizeBytes)
    else this.#entries.delete(text)
    return 'stored'
  }

  readonly rewrite: Copies['rewrite'] = (write, stamp) => {
    const { key, metadata, number, text } = write
    const table = this.#table
    const slot = this.#entries.hasDependents
      ? NONE
      : table.find(key, this.#hashAt(number) ?? table.hash(key))
    if (slot === NONE) return false
    const place = table.placeOf(slot)
    if (!isAsCostly(place, metadata) || !this.#keepsOrigin(table.commonAt(slot), write))
      return false
    const bytes = Buffer.byteLength(text)
    const { clock } = this.#env
    const now = clock.wall()
    const rewriting = table.hasRoom(slot, bytes) ? stamp(key, now, writtenAtIn(place)) : undefined
    if (rewriting === undefined) return false
    table.rewrite(slot, text, bytes)
    stampIn(place, rewriting.writtenAt, clock.monotonic(), rewriting.counter)
    this.#entries.rewritten(slot)
    return true
  }

  /** @param startedMs Copies that arrived after this monotonic time are kept. Defaults to now. */
  readonly drop = async (
    matches: (copy: DatedKey) => boolean,
    by: string,
    startedMs: number = this.#env.clock.monotonic(),
  ): Promise<number> => {
    let removed = 0
    await inTimeSlices(this.#env, this.#table.slots(), (slot) => {
      const text = this.#table.keyAt(slot)
      if (!isDropped(this.#table.read(slot, text, heldKey), matches, startedMs)) return
      this.#remover = by
      removed +=
        Number(this.#entries.delete(text, 'invalidated')) + this.#entries.invalidateDependents(text)
    })
    return removed
  }

  readonly all = (): Iterable<Copy> =>
    [this.#entries, this.#tombstones]
      .values()
      .flatMap((part) => part.entries())
      .map(([, { copy }]) => copy)

  readonly held: Copies['held'] = () =>
    this.#entries.entries().map(([text, entry]) => [text, this.#found(text, entry)])

  readonly departure = (text: string): Departure | undefined => {
    const entry = this.peek(text)
    if (entry === undefined) return this.#departures.get(text)
    return entry.value === undefined
      ? { reason: 'deleted', at: entry.writtenAt, by: entry.writer }
      : undefined
  }

  readonly statistics = (): CopiesStatistics => {
    const { bytes, bytesMax, counts, size } = this.#entries
    const evictedUnread = this.#evictedUnread
    return { ...counts, evictedUnread, entries: size, bytes, bytesMax, storedEntries: 0 }
  }

  readonly start = (): void => {
    this.#cancel = removeExpired(this.#env, EXPIRED_MAX, this.#entries, this.#tombstones)
  }

  readonly stop = (): void => this.#cancel()

  /** Decodes one part of an entry or tombstone without building the whole copy. */
  #part<T>(text: string, decode: (place: Place, text: string, origin: Origin) => T): T | undefined {
    const slot = this.#entries.find(text)
    if (slot !== NONE) return this.#table.read(slot, text, decode)
    const trace = this.#tombstones.size === 0 ? NONE : this.#tombstones.find(text)
    return trace === NONE ? undefined : this.#tombstoneTable.read(trace, text, decode)
  }

  #isOld(copy: Copy, text: string): boolean {
    const known = this.#part(text, datedIn)
    if (known === undefined) return false
    const { clock } = this.#env
    const difference = compareTimes(copy, known, clock)
    return difference < 0 || (difference === 0 && !isNewer(copy, this.peek(text) as Copy, clock))
  }

  /** Returns the hash of a prefetched key, or undefined if the key was not prefetched. */
  #hashAt(number: number): number | undefined {
    return number < PREFETCHED_MAX ? this.#hashes[number] : undefined
  }

  /**
   * Returns whether a write leaves the entry's origin unchanged. The last match is cached, because
   * most writes resemble the previous one.
   */
  #keepsOrigin(origin: Origin, write: PlainWrite): boolean {
    if (
      origin === this.#lastOrigin &&
      write.metadata === this.#lastMetadata &&
      write.writer === origin.writer
    )
      return write.namespaceLength === origin.namespace.length
    if (!isSameOrigin(origin, write)) return false
    this.#lastOrigin = origin
    this.#lastMetadata = write.metadata
    return true
  }

  #found(text: string, { copy, receivedMs }: HeldCopy): Found {
    const accesses = this.#entries.readsAt(this.#table.slotOf(text))
    return { copy, level: 'L1', receivedMs, accesses }
  }

  /** Stores an entry, or deletes the key if the entry has already expired. */
  #put(text: string, entry: HeldCopy, sizeBytes: number): void {
    const { computation_cost_ms: costMs, dependencies } = entry.copy.metadata
    const ttlSeconds = secondsLeft(entry.copy, this.#env.clock)
    if (ttlSeconds !== null && ttlSeconds < 0) this.#entries.delete(text)
    else
      this.#entries.put(text, entry, {
        sizeBytes,
        costMs,
        ttlSeconds,
        dependencies: dependencies.map(keyText),
      })
  }

  #remove(text: string, by: string): void {
    this.#remover = by
    this.#entries.delete(text)
    this.#entries.invalidateDependents(text)
  }

  #removed(text: string, reason: RemovalReason, slot: number): void {
    this.#departures.note(text, reason, this.#env.clock.wall(), this.#remover)
    if (reason !== 'evicted_by_memory' && reason !== 'evicted_by_count') return
    if (this.#entries.readsAt(slot) === 0) this.#evictedUnread++
    if (this.#notifications?.isOn === true)
      this.#notifications.evicted(this.#table.valueAt(slot, text).copy, reason)
  }
}

/** Returns whether the levels refer to memory. On a node without a storage, L2 is in memory too. */
function includesMemory(levels: ReadonlySet<CacheLevel>): boolean {
  return levels.has('L1') || levels.has('L2')
}

/**
 * Returns whether a bulk removal applies to a copy: the copy was here when the removal began, and
 * either its own key or one of its dependencies matches.
 */
export function isDropped(
  held: HeldKey,
  matches: (copy: DatedKey) => boolean,
  startedMs: number,
): boolean {
  if (held.receivedMs > startedMs) return false
  return (
    matches(held) ||
    held.dependencies.some((key) =>
      matches({ key, writtenAt: held.writtenAt, bornMs: held.bornMs }),
    )
  )
}

/**
 * Keeps copies in the node's storage (L2) in addition to those in memory. Stored copies survive a
 * restart, and there may be far more of them.
 *
 * An in-memory index describes the stored copies without their values, so a miss needs no disk
 * access and an older copy never replaces a newer one. A small value is stored in the same row as
 * its metadata, and a large value in a separate row. A restart reads only the metadata rows.
 *
 * Entries expire by the storage's own clock, called storage time. It starts at the wall clock's
 * time, but does not jump when the wall clock is adjusted. Between two runs it advances by the
 * elapsed wall time, and it never goes backwards.
 */
import {
  type Cancel,
  type Clock,
  copiedText,
  type Env,
  emptyClock,
  inTimeSlices,
  KeyedMutex,
  type LogScope,
} from '../../../core/base/index.ts'
import type { StateStorage } from '../../../core/storage/index.ts'
import { logOncePer, type OncePer } from '../../../core/telemetry/index.ts'
import { type CacheKey, type CacheLevel, wholeCacheKey } from '../../wire/index.ts'
import { HeapTable } from '../engine/entry-table.ts'
import { LocalCache } from '../engine/local-cache.ts'
import { keyText } from '../keys.ts'
import { ALL_LEVELS } from '../levels.ts'
import type { Copies, Found, Kept } from './copies.ts'
import { bornMsOf, type Copy, compareTimes, secondsLeft } from './copy.ts'
import { removeExpired } from './expiry.ts'
import { isDropped, type MemoryCopies } from './memory-copies.ts'
import { copiedKey, type HeldKey } from './packed-copy.ts'
import { apartValue, type Rows, readRow, rowsOf } from './stored-copy.ts'

export interface StoredCopiesDeps {
  readonly env: Env
  readonly memory: MemoryCopies
  /** Returns the storage. It is first called when the node starts. */
  readonly storage: () => Pick<StateStorage, 'keys'>
  readonly nodeId: () => string
}

export interface StoredCopiesLimits {
  /** The maximum total size of the texts in the storage. */
  readonly bytesMax: number
  /** The maximum memory that the index of stored copies may use. */
  readonly indexBytesMax: number
  readonly tombstoneSeconds: number
}

/**
 * The name under which the Python implementation stores its entries, so a node that takes over such
 * a database finds them.
 */
const ENTRIES = 'mpreg:cache.l2'
const VALUES = 'mpreg:cache.l2.values'
const DELETED = 'mpreg:cache.l2.deleted'
const STATE = 'mpreg:cache.l2.state'
const SEEN = 'seen_ms'
/**
 * The key of a record that holds the storage time and the wall clock time of the same moment, in
 * milliseconds.
 */
const TIME = 'time_ms'

/** The approximate memory used by one index entry. */
const INDEXED_BYTES = 350
const PAGE = 1_000
/**
 * The maximum number of expired entries removed per second. Each removal is a write to the storage.
 */
const EXPIRED_MAX = 1_000
/**
 * Every this many reads from memory also count as a use in the index, so that a frequently read
 * value does not look unused in the storage.
 */
const RENEWED_EVERY = 16
const SEEN_EVERY_MS = 30_000
const LOGGED_EVERY_MS = 60_000
const MEMORY: ReadonlySet<CacheLevel> = new Set(['L1'])
const NOWHERE: ReadonlySet<CacheLevel> = new Set()
const NONE: readonly never[] = []

/** The index entry of a stored copy. The text of its key is stored separately, as the index key. */
interface Indexed {
  readonly namespaceLength: number
  readonly versionLength: number
  readonly tags: readonly string[]
  readonly dependencies: readonly CacheKey[]
  readonly writtenAt: number
  readonly bornMs: number
  readonly receivedMs: number
  readonly writer: string
  readonly isApart: boolean
}

/**
 * The methods are instance fields, so that a wrapper can reuse them and override only some: `{
 * ...copies, keep }`.
 */
export class StoredCopies implements Copies {
  readonly all: Copies['all']
  readonly held: Copies['held']
  readonly peek: Copies['peek']
  readonly prefetch: Copies['prefetch']
  downMs = 0
  readonly #deps: StoredCopiesDeps
  readonly #tombstoneSeconds: number
  readonly #clock: Clock
  readonly #log: LogScope
  readonly #oncePer: OncePer
  readonly #index: LocalCache<Indexed>
  /** The number of invalidated entries that were only in the storage, not in memory. */
  #invalidatedHere = 0
  /**
   * Serializes the changes of each entry, because the storage may process several changes
   * concurrently.
   */
  readonly #changes = new KeyedMutex()
  #lastWriter = ''
  #readsInMemory = 0
  #series: readonly Cancel[] = []
  /** How far storage time is ahead of monotonic time. */
  #aheadMs: number

  constructor(deps: StoredCopiesDeps, limits: StoredCopiesLimits) {
    const { env, memory } = deps
    const { clock } = env
    this.#deps = deps
    this.#tombstoneSeconds = limits.tombstoneSeconds
    this.#clock = clock
    this.#aheadMs = clock.wall() * 1000 - clock.monotonic()
    this.#log = env.log.scope('cache.store')
    this.#oncePer = logOncePer({ clock, intervalMs: LOGGED_EVERY_MS })
    const table = new HeapTable<Indexed>(env.random.int(2 ** 32))
    this.#index = new LocalCache({
      clock,
      policy: 'lru',
      table,
      bytesMax: limits.bytesMax,
      entriesMax: Math.max(1, Math.floor(limits.indexBytesMax / INDEXED_BYTES)),
      onRemoved: (text, reason, slot) => {
        if (reason === 'invalidated' && memory.peek(text)?.value === undefined)
          this.#invalidatedHere++
        this.#removeLater(text, table.valueAt(slot).isApart)
      },
    })
    this.all = memory.all
    this.held = memory.held
    this.peek = memory.peek
    this.prefetch = memory.prefetch
  }

  readonly addValue: Copies['addValue'] = (key, number, into, isUsable) => {
    const isAdded = this.#deps.memory.addValue(key, number, into, isUsable)
    if (isAdded && ++this.#readsInMemory % RENEWED_EVERY === 0) this.#index.get(wholeCacheKey(key))
    return isAdded
  }

  readonly find: Copies['find'] = (text, levels) => {
    const near = levels.has('L1') ? this.#deps.memory.find(text, MEMORY) : undefined
    if (near !== undefined) {
      if (near.accesses % RENEWED_EVERY === 0) this.#index.get(text)
      return near
    }
    const indexed = levels.has('L2') ? this.#index.get(text) : undefined
    return indexed && this.#read(text, indexed, levels).catch((error) => this.#logFailure(error))
  }

  readonly stamp: Copies['stamp'] = (text) => {
    const known = this.#deps.memory.stamp(text)
    if (known !== undefined) return known
    const indexed = this.#index.peek(text)
    return indexed && { writtenAt: indexed.writtenAt, clock: emptyClock }
  }

  readonly rewrite = (): boolean => false

  readonly keep: Copies['keep'] = (copy, levels, from) => {
    const text = keyText(copy.key)
    const before = this.#index.peek(text)
    if (before !== undefined && isOlder(copy, before, this.#clock)) return 'older'
    const kept = this.#deps.memory.keep(copy, levels.has('L1') ? MEMORY : NOWHERE, from)
    if (kept !== 'stored') return kept
    this.#index.invalidateDependents(text)
    if (copy.value !== undefined && levels.has('L2')) {
      const bornAt = (bornMsOf(copy, this.#clock) + this.#aheadMs) / 1000
      const rows = rowsOf(copy, this.#nowMs() / 1000, bornAt)
      const length = rows.row.length + (rows.valueRow?.length ?? 0)
      if (this.#add(text, copy, this.#clock.monotonic(), length, rows.valueRow !== undefined))
        return this.#changes.run(text, () =>
          this.#write(text, copy, rows, before?.isApart === true),
        )
    }
    this.#index.delete(text)
    // Only deletions made on this node are persisted. A deletion from another node is remembered by
    // that node.
    return copy.value === undefined && from === undefined
      ? this.#storeTombstone(text, copy)
      : this.#settled(text)
  }

  readonly drop: Copies['drop'] = async (matches, by) => {
    const startedMs = this.#clock.monotonic()
    let removed = 0
    await inTimeSlices(this.#deps.env, this.#index.entries(), ([text, indexed]) => {
      if (!isDropped(heldKeyOf(text, indexed), matches, startedMs)) return
      removed -= this.#invalidatedHere
      this.#index.delete(text, 'invalidated')
      this.#index.invalidateDependents(text)
      removed += this.#invalidatedHere
    })
    removed += await this.#deps.memory.drop(matches, by, startedMs)
    await this.#changes.settled()
    return removed
  }

  readonly departure: Copies['departure'] = (text) =>
    this.#index.peek(text) === undefined ? this.#deps.memory.departure(text) : undefined

  readonly statistics: Copies['statistics'] = () => ({
    ...this.#deps.memory.statistics(),
    storedEntries: this.#index.size,
  })

  readonly start = async (): Promise<void> => {
    const { env, memory } = this.#deps
    memory.start()
    await this.#restore()
    const see = (): void => void this.#recordHeartbeat().catch((error) => this.#logFailure(error))
    see()
    this.#series = [
      removeExpired(env, EXPIRED_MAX, this.#index),
      env.timers.every(SEEN_EVERY_MS, see),
    ]
  }

  readonly stop = async (): Promise<void> => {
    for (const cancel of this.#series) cancel()
    this.#deps.memory.stop()
    await Promise.allSettled([this.#changes.settled(), this.#recordHeartbeat()])
  }

  get #keys(): StateStorage['keys'] {
    return this.#deps.storage().keys
  }

  /** Returns the current storage time. */
  #nowMs(): number {
    return this.#clock.monotonic() + this.#aheadMs
  }

  #monotonicOf(storedAt: number): number {
    return storedAt * 1000 - this.#aheadMs
  }

  #logFailure(error: unknown): undefined {
    this.#oncePer.log('failed', (more) =>
      this.#log.error(`the storage does not keep the cache${more}`, error),
    )
  }

  async #removeRows(text: string, isApart: boolean): Promise<void> {
    await Promise.all([
      this.#keys.remove(ENTRIES, text),
      isApart && this.#keys.remove(VALUES, text),
    ])
  }

  #removeLater(text: string, isApart: boolean): void {
    this.#changes
      .run(text, () => this.#removeRows(text, isApart))
      .catch((error) => this.#logFailure(error))
  }

  /**
   * Writes a copy to the storage. If the write fails, for example for lack of space, any older
   * version is removed from the storage too. Rejects with `StorageError` if an older version may
   * still be there.
   */
  async #write(
    text: string,
    copy: Copy,
    { row, valueRow }: Rows,
    wasApart: boolean,
  ): Promise<Kept> {
    const { ttl_seconds: ttl } = copy.metadata
    const bornMs = bornMsOf(copy, this.#clock) + this.#aheadMs
    const expiresMs = ttl === null ? null : Math.ceil(bornMs + ttl * 1000)
    try {
      // Calls made in the same turn of the event loop form one transaction, if the storage supports
      // transactions.
      await Promise.all([
        this.#keys.put(ENTRIES, text, row, expiresMs),
        valueRow === undefined
          ? wasApart && this.#keys.remove(VALUES, text)
          : this.#keys.put(VALUES, text, valueRow, expiresMs),
      ])
    } catch (error) {
      this.#logFailure(error)
      await this.#removeRows(text, true)
      this.#index.delete(text)
    }
    return 'stored'
  }

  /**
   * Adds a copy to the index. Returns false if it exceeds the whole storage limit or has expired.
   */
  #add(text: string, copy: Copy, receivedMs: number, sizeBytes: number, isApart: boolean): boolean {
    const { key, metadata, writer, writtenAt } = copy
    const { dependencies } = metadata
    const ttlSeconds = secondsLeft(copy, this.#clock)
    if (ttlSeconds !== null && ttlSeconds < 0) return false
    // Reuse the writer's string, because most copies have the same writer as the previous one.
    if (writer !== this.#lastWriter) this.#lastWriter = copiedText(writer)
    const indexed: Indexed = {
      namespaceLength: key.namespace.length,
      versionLength: key.version.length,
      tags: key.tags.length === 0 ? NONE : key.tags.map((tag) => copiedText(tag)),
      dependencies: dependencies.length === 0 ? NONE : dependencies.map(copiedKey),
      writtenAt,
      bornMs: bornMsOf(copy, this.#clock),
      receivedMs,
      writer: this.#lastWriter,
      isApart,
    }
    const details = { sizeBytes, ttlSeconds, dependencies: dependencies.map(keyText) }
    return this.#index.put(text, indexed, details)
  }

  async #read(
    text: string,
    indexed: Indexed,
    levels: ReadonlySet<CacheLevel>,
  ): Promise<Found | undefined> {
    const { memory, nodeId } = this.#deps
    await this.#changes.latest(text)?.catch(() => {})
    const [row, value] = await Promise.all([
      this.#keys.get(ENTRIES, text, this.#nowMs()),
      indexed.isApart ? this.#keys.get(VALUES, text, this.#nowMs()) : undefined,
    ])
    // The entry was changed or removed while it was being read.
    if (this.#index.peek(text) !== indexed) return memory.find(text, levels)
    const stored = row === undefined ? undefined : readRow(row, nodeId())
    const complete = stored && (indexed.isApart ? apartValue(stored, value) : stored.copy.value)
    if (complete === undefined || stored?.copy.writtenAt !== indexed.writtenAt) {
      this.#index.delete(text)
      return undefined
    }
    const copy = { ...stored.copy, value: complete, bornMs: this.#monotonicOf(stored.bornAt) }
    const receivedMs = this.#monotonicOf(stored.receivedAt)
    if (levels.has('L1')) memory.keep(copy, MEMORY, copy.writer, receivedMs)
    return { copy, level: 'L2', receivedMs, accesses: 1 }
  }

  async #restore(): Promise<void> {
    const { memory, nodeId } = this.#deps
    const seenMs = await this.#keys.get(STATE, SEEN, this.#nowMs())
    if (seenMs !== undefined) {
      this.downMs = Math.max(0, this.#clock.wall() * 1000 - Number(seenMs))
      const [lastMs, atMs] = ((await this.#keys.get(STATE, TIME, this.#nowMs())) ?? '').split(' ')
      // A storage may hold only the wall clock time, or a storage time that was saved before it.
      this.#aheadMs =
        Number(atMs === seenMs ? lastMs : seenMs) + this.downMs - this.#clock.monotonic()
    }
    for (const { value } of await this.#keys.list(DELETED, '', this.#nowMs())) {
      const stored = readRow(value, nodeId())
      if (stored === undefined) continue
      const bornMs = this.#monotonicOf(stored.bornAt)
      memory.keep({ ...stored.copy, value: undefined, bornMs }, ALL_LEVELS)
    }
    for (let after = ''; ;) {
      const page = await this.#keys.page(ENTRIES, after, PAGE, this.#nowMs())
      for (const { key: text, value: row } of page)
        if (!this.#restoreRow(text, row)) this.#removeLater(text, true)
      if (page.length < PAGE) return
      after = page.at(-1)?.key ?? ''
    }
  }

  /**
   * Adds a stored row to the index at startup. Returns false if the row should be removed because
   * it is invalid, outdated, expired or too large.
   */
  #restoreRow(text: string, row: string): boolean {
    const { memory, nodeId } = this.#deps
    const stored = readRow(row, nodeId())
    if (stored === undefined || keyText(stored.copy.key) !== text) return false
    const { apartLength, bornAt, receivedAt } = stored
    const copy = { ...stored.copy, bornMs: this.#monotonicOf(bornAt) }
    const known = this.#index.peek(text)
    const latest = known ?? memory.peek(text)
    if (latest !== undefined && compareTimes(latest, copy, this.#clock) >= 0)
      return known !== undefined
    const receivedMs = this.#monotonicOf(receivedAt)
    return this.#add(text, copy, receivedMs, row.length + apartLength, apartLength > 0)
  }

  /** Records in the storage that this node is running now. */
  async #recordHeartbeat(): Promise<void> {
    const wallMs = String(this.#clock.wall() * 1000)
    await Promise.all([
      this.#keys.put(STATE, SEEN, wallMs, null),
      this.#keys.put(STATE, TIME, `${this.#nowMs()} ${wallMs}`, null),
    ])
  }

  async #storeTombstone(text: string, copy: Copy): Promise<Kept> {
    const now = this.#nowMs()
    const { row } = rowsOf(copy, now / 1000, now / 1000)
    const expiresMs = Math.ceil(now + this.#tombstoneSeconds * 1000)
    await this.#changes.run(text, () => this.#keys.put(DELETED, text, row, expiresMs))
    return 'stored'
  }

  async #settled(text: string): Promise<Kept> {
    await this.#changes.latest(text)
    return 'stored'
  }
}

function isOlder(copy: Copy, than: Indexed, clock: Clock): boolean {
  const difference = compareTimes(copy, than, clock)
  return difference < 0 || (difference === 0 && copy.writer < than.writer)
}

function heldKeyOf(text: string, indexed: Indexed): HeldKey {
  const { bornMs, dependencies, namespaceLength, receivedMs, tags, versionLength, writtenAt } =
    indexed
  const versionAt = text.length - versionLength
  const key: CacheKey = {
    namespace: text.slice(0, namespaceLength),
    identifier: text.slice(namespaceLength + 1, versionAt - 1),
    version: text.slice(versionAt),
    tags,
  }
  return { key, writtenAt, bornMs, receivedMs, dependencies }
}

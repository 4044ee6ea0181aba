/**
 * Combines the levels of the cache: memory (L1), storage (L2), other nodes of this cluster (L3) and
 * other clusters (L4). An entry found at a more distant level is copied to the nearer ones.
 *
 * Strongly consistent operations run at the owner of their key instead (see strong/owners.ts),
 * which reads only its own levels.
 */
import { type Env, emptyClock, isThenable, KeyedMutex } from '../../core/base/index.ts'
import { RawJson } from '../../core/wire/index.ts'
import {
  CACHE_LEVELS,
  type CacheKey,
  type CacheLevel,
  type CacheMetadata,
  type CacheOptions,
  wholeCacheKey,
} from '../wire/index.ts'
import type { Copies, Found, Kept, Rewriting } from './copies/copies.ts'
import {
  type Copy,
  hasExpired,
  NewCopy,
  secondsLeft,
  timeAfter,
  timeAfterLast,
} from './copies/copy.ts'
import type { FormerAddresses } from './copies/former-addresses.ts'
import type { JoinedText } from './copies/joined-text.ts'
import { CacheValueTooLargeError } from './errors.ts'
import { cacheKeyOf, keyText } from './keys.ts'
import type { CacheMeters } from './monitoring/cache-meters.ts'
import type { OtherCopies } from './others.ts'

export interface Reading {
  readonly copy: Copy
  readonly level: CacheLevel
  /** How often the copy has been read on this node, including this read. */
  readonly accesses: number
  /** The number of hops to the node that had the copy. */
  readonly hops: number
}

type Read = Reading | undefined | Promise<Reading | undefined>

/** The result of applying an update to the current state of one entry. */
export interface Change<T> {
  readonly answer: T
  /** The new value. If it is undefined, nothing is written. If it is null, the entry is deleted. */
  readonly value?: RawJson | null | undefined
  /**
   * The metadata fields to change. If no time to live is given, the entry keeps its remaining time.
   */
  readonly metadata?: Partial<CacheMetadata> | undefined
}

export interface LevelsDeps {
  readonly env: Pick<Env, 'clock'>
  readonly nodeId: () => string
  /** Absent where nothing outlives the node. */
  readonly former?: FormerAddresses
  readonly copies: Copies
  /**
   * Returns access to other nodes' copies, or undefined if the node has not joined a fabric yet or
   * shares nothing.
   */
  readonly others: () => OtherCopies | undefined
  /** Undefined if the node takes no measurements. */
  readonly meters?: CacheMeters | undefined
  /** Receives the timing of each of the first reads, and of one read in 64 after that. */
  readonly measured?: (text: string, result: CacheLevel | 'miss', ms: number) => void
}

const MEASURED_MASK = 63
/** An index past the end of any batch of prefetched keys. */
const NOT_PREFETCHED = 2 ** 30

const HIT_COUNTS = { L1: 'l1_hits', L2: 'l2_hits', L3: 'l3_hits', L4: 'l4_hits' } as const

/**
 * The public members of {@link CacheLevels}. A wrapper can override some of them: `{ ...levels,
 * write }`.
 */
export type Levels = Pick<CacheLevels, keyof CacheLevels>
export type LevelCounts = CacheLevels['counts']

/** The methods are instance fields for the same reason as in {@link MemoryCopies}. */
export class CacheLevels {
  readonly counts = {
    l1_hits: 0,
    l2_hits: 0,
    l3_hits: 0,
    l4_hits: 0,
    misses: 0,
    puts: 0,
    deletes: 0,
    invalidations: 0,
  }
  readonly #deps: LevelsDeps
  readonly #clock: Env['clock']
  readonly #copies: Copies
  /** Serializes the changes of each entry. */
  readonly #changes = new KeyedMutex()
  #written = 0
  #lastAt = 0
  #reads = 0

  constructor(deps: LevelsDeps) {
    this.#deps = deps
    this.#clock = deps.env.clock
    this.#copies = deps.copies
  }

  /**
   * Reads an entry. A value in memory is returned synchronously, because a promise would cost more
   * than the read itself.
   * @param key The key or its text.
   */
  readonly read = (key: CacheKey | string, options: CacheOptions): Read => {
    const isToMeasure = this.#isMeasured()
    this.#reads++
    // Wait for any change in progress, so that a read always sees the changes that began before it.
    const before = this.#changes.size === 0 ? undefined : this.#changes.latest(textOf(key))
    if (before !== undefined)
      return before.then(ignore, ignore).then(() => this.#measuredRead(key, options))
    if (isToMeasure) return this.#measuredRead(key, options)
    const reading = this.find(key, options)
    return isThenable(reading)
      ? reading.then((late) => this.#counted(late, key, options))
      : this.#counted(reading, key, options)
  }

  /**
   * Appends an in-memory value to `into`. This fast path is for callers that use the default
   * options and need only the value. If it returns false, nothing was appended or counted, and the
   * caller should use {@link read}.
   * @param key The key, in the form that applications write it.
   * @param number The key's index in the batch that was just prefetched.
   */
  readonly addValue = (key: string, number: number, into: JoinedText): boolean => {
    if (
      this.#changes.size > 0 ||
      this.#isMeasured() ||
      !this.#copies.addValue(key, number, into, this.#isFresh)
    )
      return false
    this.#reads++
    this.counts.l1_hits++
    this.#deps.meters?.read(key)
    return true
  }

  /**
   * Like {@link read}, but for the cache's internal use, so it does not update the read counters.
   */
  readonly find = (key: CacheKey | string, options: CacheOptions): Read => {
    const text = textOf(key)
    const levels = levelsOf(options)
    if (!options.prefer_local)
      return this.#findRemote(key, levels, options).then(
        (reading) => reading ?? this.#findLocal(text, levels, options),
      )
    const reading = this.#findLocal(text, levels, options)
    if (isThenable(reading))
      return reading.then((late) => late ?? this.#findRemote(key, levels, options))
    return (
      reading ??
      (this.#deps.others() === undefined ? undefined : this.#findRemote(key, levels, options))
    )
  }

  /**
   * Replaces an in-memory value in place. This fast path applies to a write with the default
   * options that changes only the value, as most writes do. If it returns false, nothing has
   * changed and the caller must use {@link write}.
   * @param key The key, in the form that applications write it.
   * @param number See {@link addValue}.
   * @param value The JSON text of the value.
   */
  readonly rewrite = (
    key: string,
    number: number,
    value: string,
    metadata: CacheMetadata,
  ): boolean => {
    if (
      this.#changes.size > 0 ||
      !this.#tryRewrite(wholeCacheKey(key), key.indexOf(':'), number, value, metadata)
    )
      return false
    this.counts.puts++
    return true
  }

  /**
   * Writes an entry. If the result is a promise, it may reject with the errors below instead of
   * throwing them.
   * @param readAt For a value that was read from another source, when it was read, in Unix seconds.
   *   Changes of the entry after this time win over the value. Defaults to now.
   * @returns The first level that holds the value.
   * @throws {CacheValueTooLargeError} If the value is larger than the whole cache.
   * @throws {StorageError} If the storage fails.
   */
  readonly write = (
    key: CacheKey,
    value: RawJson,
    metadata: CacheMetadata,
    options: CacheOptions,
    readAt?: number,
  ): CacheLevel | Promise<CacheLevel> => {
    this.counts.puts++
    const text = keyText(key)
    if (this.#changes.size > 0 && this.#changes.latest(text) !== undefined)
      return this.#changes.run(text, async () =>
        this.#keep(this.#copyOf(key, value, metadata, readAt), options),
      )
    const isPlain = options === ORDINARY && key.tags.length === 0
    if (
      isPlain &&
      this.#tryRewrite(text, key.namespace.length, NOT_PREFETCHED, value.text, metadata)
    )
      return 'L1'
    const level = this.#keep(this.#copyOf(key, value, metadata, readAt), options)
    return isThenable(level) ? this.#changes.run(text, () => level) : level
  }

  /** Deletes an entry. Resolves to whether this node could find a value for it. */
  readonly delete = (key: CacheKey, options: CacheOptions): Promise<boolean> => {
    this.counts.deletes++
    return this.#changes.run(keyText(key), async () => {
      const present = await this.find(key, options)
      const { metadata } = present?.copy ?? { metadata: NO_METADATA }
      await this.#keep(this.#copyOf(key, undefined, metadata), options)
      return present !== undefined
    })
  }

  /**
   * Updates an entry while no other change of it runs on this node. Rejects with any error that
   * `change` throws.
   */
  readonly update = <T>(
    key: CacheKey,
    options: CacheOptions,
    change: (present: Copy | undefined) => Change<T>,
  ): Promise<T> =>
    this.#changes.run(keyText(key), async () => {
      const present = (await this.find(key, options))?.copy
      const { answer, metadata, value } = change(present)
      if (value === undefined) return answer
      // Keep the existing tags, because requests that change a value rarely repeat them.
      const tags = key.tags.length > 0 ? key.tags : (present?.key.tags ?? [])
      // The time to live counts from the time of the write, so the new copy gets the old one's
      // remaining time.
      const left = present === undefined ? null : secondsLeft(present, this.#clock)
      const ttl_seconds = metadata?.ttl_seconds ?? (left === null ? null : Math.max(0, left))
      const changed = { ...(present?.metadata ?? NO_METADATA), ...metadata, ttl_seconds }
      await this.#keep(this.#copyOf({ ...key, tags }, value ?? undefined, changed), options)
      return answer
    })

  /**
   * Removes the entries that match a pattern (see {@link matchesEntry}), and the entries that
   * depend on them.
   * @returns The number of entries removed from this node.
   */
  readonly invalidate = async (pattern: string, options: CacheOptions): Promise<number> => {
    const { nodeId, others } = this.#deps
    this.counts.invalidations++
    this.#lastAt = timeAfterLast(this.#clock.wall(), this.#lastAt)
    const at = this.#lastAt
    const removed = await this.#copies.drop((copy) => matchesEntry(pattern, copy.key), nodeId())
    if (involvesOtherNodes(options)) others()?.invalidated(pattern, at, options)
    return removed
  }

  /** Returns whether the next read should be timed. */
  #isMeasured(): boolean {
    return (
      this.#deps.measured !== undefined &&
      (this.#reads <= MEASURED_MASK || (this.#reads & MEASURED_MASK) === 0)
    )
  }

  #measuredRead(key: CacheKey | string, options: CacheOptions): Read {
    const startedMs = this.#clock.monotonic()
    const ended = (reading: Reading | undefined): Reading | undefined => {
      const ms = this.#clock.monotonic() - startedMs
      this.#deps.measured?.(textOf(key), reading?.level ?? 'miss', ms)
      return this.#counted(reading, key, options)
    }
    const reading = this.find(key, options)
    return isThenable(reading) ? reading.then(ended) : ended(reading)
  }

  #counted(
    reading: Reading | undefined,
    key: CacheKey | string,
    options: CacheOptions,
  ): Reading | undefined {
    const { meters } = this.#deps
    meters?.read(key)
    // A fetch records the load itself, with its duration.
    if (reading === undefined && options !== OWN_COPIES)
      meters?.loads(key, this.#copies.departure(textOf(key))?.reason).count()
    this.counts[reading === undefined ? 'misses' : HIT_COUNTS[reading.level]]++
    return reading
  }

  #findLocal(text: string, levels: ReadonlySet<CacheLevel>, options: CacheOptions): Read {
    const found = this.#copies.find(text, levels)
    return isThenable(found)
      ? found.then((late) => this.#freshEnough(late, options))
      : this.#freshEnough(found, options)
  }

  #freshEnough(found: Found | undefined, options: CacheOptions): Reading | undefined {
    if (found === undefined) return undefined
    const { accesses, copy, level, receivedMs } = found
    return this.#isFresh(copy.writer, receivedMs, options)
      ? { copy, level, accesses, hops: 0 }
      : undefined
  }

  readonly #isFresh = (
    writer: string,
    receivedMs: number,
    options: CacheOptions = ORDINARY,
  ): boolean =>
    writer === this.#deps.nodeId() ||
    this.#clock.monotonic() - receivedMs <= options.max_staleness_seconds * 1000 ||
    this.#deps.former?.wrote(writer, receivedMs) === true

  async #findRemote(
    key: CacheKey | string,
    levels: ReadonlySet<CacheLevel>,
    options: CacheOptions,
  ): Promise<Reading | undefined> {
    const found = involvesOtherNodes(options)
      ? await this.#deps.others()?.find(membersOf(key), options)
      : undefined
    if (found?.copy.value === undefined || hasExpired(found.copy, this.#clock)) return undefined
    const { copy, from, hops, level } = found
    if (from !== undefined) await this.#copies.keep(copy, levels, from)
    return { copy, level, accesses: 1, hops }
  }

  #copyOf(
    key: CacheKey,
    value: RawJson | undefined,
    metadata: CacheMetadata,
    readAt?: number,
  ): Copy {
    const { nodeId, others } = this.#deps
    const seen = this.#copies.stamp(keyText(key))
    const writer = nodeId()
    // Copying and then assigning is several times faster than an object literal with a computed
    // key.
    const clocked: Record<string, number> = { ...(seen?.clock ?? emptyClock) }
    clocked[writer] = ++this.#written
    const seenAt = Math.max(seen?.writtenAt ?? 0, others()?.changedAt(key) ?? 0)
    if (readAt === undefined) this.#lastAt = timeAfterLast(this.#clock.wall(), this.#lastAt, seenAt)
    const writtenAt = readAt === undefined ? this.#lastAt : timeAfter(readAt, seenAt)
    return new NewCopy(key, value, metadata, writtenAt, clocked, writer, this.#clock.monotonic())
  }

  readonly #stampAgain = (key: string, now: number, seenAt: number): Rewriting | undefined => {
    const { nodeId, others } = this.#deps
    const from = timeAfterLast(now, this.#lastAt, seenAt)
    const known = others()
    const writtenAt = known === undefined ? from : known.changedAgain(key, nodeId(), from)
    if (writtenAt === undefined) return undefined
    this.#lastAt = writtenAt
    return { writtenAt, counter: ++this.#written }
  }

  #tryRewrite(
    key: string,
    namespaceLength: number,
    number: number,
    text: string,
    metadata: CacheMetadata,
  ): boolean {
    const { nodeId, others } = this.#deps
    return (
      others()?.isAlone !== false &&
      this.#copies.rewrite(
        { key, namespaceLength, number, text, metadata, writer: nodeId() },
        this.#stampAgain,
      )
    )
  }

  #keep(copy: Copy, options: CacheOptions): CacheLevel | Promise<CacheLevel> {
    const kept = this.#copies.keep(copy, levelsOf(options))
    return isThenable(kept)
      ? kept.then((late) => this.#announced(copy, late, options))
      : this.#announced(copy, kept, options)
  }

  #announced(copy: Copy, kept: Kept, options: CacheOptions): CacheLevel {
    if (kept === 'too_large') {
      throw new CacheValueTooLargeError(
        keyText(copy.key),
        copy.value?.text.length ?? 0,
        this.#copies.statistics().bytesMax,
      )
    }
    if (involvesOtherNodes(options)) this.#deps.others()?.changed(copy, options)
    return options.cache_levels[0] ?? 'L1'
  }
}

function involvesOtherNodes(options: CacheOptions): boolean {
  return (
    options.consistency_level !== 'weak' &&
    options.cache_levels.some((level) => level === 'L3' || level === 'L4')
  )
}

function ignore(): void {}

function textOf(key: CacheKey | string): string {
  return typeof key === 'string' ? key : keyText(key)
}

export function membersOf(key: CacheKey | string): CacheKey {
  return typeof key === 'string' ? cacheKeyOf(key) : key
}

export const ALL_LEVELS: ReadonlySet<CacheLevel> = new Set(CACHE_LEVELS)

/** The default options, used for a request that specifies none. */
export const ORDINARY: CacheOptions = {
  include_metadata: false,
  consistency_level: 'eventual',
  timeout_ms: 5_000,
  cache_levels: CACHE_LEVELS,
  replication_factor: 2,
  prefer_local: true,
  max_staleness_seconds: 300,
}

function levelsOf({ cache_levels: levels }: CacheOptions): ReadonlySet<CacheLevel> {
  return levels === CACHE_LEVELS ? ALL_LEVELS : new Set(levels)
}

const TAG = 'tag='

/**
 * Returns whether a key matches an invalidation pattern.
 * @param pattern One of `prefix*`, `*suffix`, `*`, the text of a key, a namespace, or `tag=NAME`.
 */
export function matchesEntry(pattern: string, key: CacheKey): boolean {
  if (pattern.startsWith(TAG)) return key.tags.includes(pattern.slice(TAG.length))
  const text = keyText(key)
  if (pattern.endsWith('*')) return text.startsWith(pattern.slice(0, -1))
  if (pattern.startsWith('*')) return text.endsWith(pattern.slice(1))
  return text === pattern || key.namespace === pattern
}

/**
 * Returns whether {@link matchesEntry} can be true for some entry of a namespace. A tag or suffix
 * pattern can match in any namespace.
 */
export function mayMatchIn(pattern: string, namespace: string): boolean {
  if (pattern.startsWith(TAG)) return true
  const beginning = `${namespace}:`
  if (!pattern.endsWith('*'))
    return pattern.startsWith('*') || pattern === namespace || pattern.startsWith(beginning)
  const prefix = pattern.slice(0, -1)
  return prefix.startsWith(beginning) || beginning.startsWith(prefix)
}

export const NO_METADATA: CacheMetadata = {
  computation_cost_ms: 0,
  dependencies: [],
  ttl_seconds: null,
  replication_policy: 'geographic',
  access_patterns: new RawJson('{}'),
  geographic_hints: [],
  quality_score: 1,
  created_by: '',
  size_estimate_bytes: 0,
}

/**
 * Options that use only this node's copies, however long ago they arrived. Their time to live
 * decides how long they may be used.
 */
export const OWN_COPIES: CacheOptions = {
  ...ORDINARY,
  consistency_level: 'weak',
  max_staleness_seconds: Number.MAX_SAFE_INTEGER,
}

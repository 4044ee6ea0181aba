/**
 * The levels of the cache together: memory, storage, nodes of this cluster, other clusters. What a
 * further level has moves to the nearer ones.
 *
 * Strong operations run at the owner of their key instead (strong/owners.ts), which reads its own
 * levels only.
 */
import { type Env, emptyClock, isThenable, KeyedMutex } from '../../base/index.ts'
import {
  CACHE_LEVELS,
  type CacheKey,
  type CacheLevel,
  type CacheMetadata,
  type CacheOptions,
  RawJson,
  wholeCacheKey,
} from '../../wire/index.ts'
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
  /** Reads of the copy at this node, this one included. */
  readonly accesses: number
  /** To the node that had it. */
  readonly hops: number
}

type Read = Reading | undefined | Promise<Reading | undefined>

/** What a change of one entry does with what is there. */
export interface Change<T> {
  readonly answer: T
  /** Undefined: nothing is written; null: the entry is deleted. */
  readonly value?: RawJson | null | undefined
  /**
   * What differs from before. Without a time to live, the entry keeps the time that it has left.
   */
  readonly metadata?: Partial<CacheMetadata> | undefined
}

export interface LevelsDeps {
  readonly env: Pick<Env, 'clock'>
  readonly nodeId: () => string
  /** Absent where nothing outlives the node. */
  readonly former?: FormerAddresses
  readonly copies: Copies
  /** Undefined: the node has not joined a fabric yet, or shares nothing. */
  readonly others: () => OtherCopies | undefined
  /** Undefined if the node takes no measurements. */
  readonly meters?: CacheMeters | undefined
  /** Receives one read in 64, and all of the first ones. */
  readonly measured?: (text: string, result: CacheLevel | 'miss', ms: number) => void
}

const MEASURED_MASK = 63
/** A place behind all others. */
const NOT_PREFETCHED = 2 ** 30

const HIT_COUNTS = { L1: 'l1_hits', L2: 'l2_hits', L3: 'l3_hits', L4: 'l4_hits' } as const

/** What {@link CacheLevels} do. Others may do some of it in another way: `{ ...levels, write }`. */
export type Levels = Pick<CacheLevels, keyof CacheLevels>
export type LevelCounts = CacheLevels['counts']

/** What it does are fields for the same reason as in {@link MemoryCopies}. */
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
  /** Changes of an entry happen one after the other. */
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
   * What is in memory is there at once: a promise for each read would cost more than the read.
   * @param key or its text
   */
  readonly read = (key: CacheKey | string, options: CacheOptions): Read => {
    const isToMeasure = this.#isMeasured()
    this.#reads++
    // A read that follows a change sees it, even while the change is still being made.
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
   * Appends a value in memory to a text, for callers that need nothing else and have ordinary
   * options. False: nothing was appended or counted, and {@link read} finds the entry.
   * @param key as programs write it.
   * @param number its place among the keys that were prefetched just now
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

  /** The same as {@link read} for the cache's own purposes: no statistics count it. */
  readonly find = (key: CacheKey | string, options: CacheOptions): Read => {
    const text = textOf(key)
    const levels = levelsOf(options)
    if (!options.prefer_local)
      return this.#far(key, levels, options).then(
        (reading) => reading ?? this.#near(text, levels, options),
      )
    const reading = this.#near(text, levels, options)
    if (isThenable(reading)) return reading.then((late) => late ?? this.#far(key, levels, options))
    return (
      reading ?? (this.#deps.others() === undefined ? undefined : this.#far(key, levels, options))
    )
  }

  /**
   * Replaces a value in memory by an ordinary write that changes nothing else of its entry, as most
   * do. False: nothing happened, and {@link write} is needed.
   * @param key as programs write it.
   * @param number see {@link addValue}.
   * @param value its text
   */
  readonly rewrite = (
    key: string,
    number: number,
    value: string,
    metadata: CacheMetadata,
  ): boolean => {
    if (
      this.#changes.size > 0 ||
      !this.#isRewritten(wholeCacheKey(key), key.indexOf(':'), number, value, metadata)
    )
      return false
    this.counts.puts++
    return true
  }

  /**
   * @param readAt for a value that was read elsewhere: changes of the entry after this time win
   *   over it. Unix seconds; default: now
   * @returns the first level that has it.
   * @throws CacheValueTooLargeError, StorageError (perhaps by way of the promise)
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
      this.#isRewritten(text, key.namespace.length, NOT_PREFETCHED, value.text, metadata)
    )
      return 'L1'
    const level = this.#keep(this.#copyOf(key, value, metadata, readAt), options)
    return isThenable(level) ? this.#changes.run(text, () => level) : level
  }

  /** Whether there was one that this node could find. */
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
   * Changes an entry while nobody else on this node does.
   * @throws what `change` throws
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
      // Requests that change a value seldom name its tags.
      const tags = key.tags.length > 0 ? key.tags : (present?.key.tags ?? [])
      // A copy's time to live counts from its writing: what is written again has what is left of
      // it.
      const left = present === undefined ? null : secondsLeft(present, this.#clock)
      const ttl_seconds = metadata?.ttl_seconds ?? (left === null ? null : Math.max(0, left))
      const changed = { ...(present?.metadata ?? NO_METADATA), ...metadata, ttl_seconds }
      await this.#keep(this.#copyOf({ ...key, tags }, value ?? undefined, changed), options)
      return answer
    })

  /**
   * Removes entries by a pattern (see {@link matchesEntry}), and what was computed from them.
   * @returns how many were here
   */
  readonly invalidate = async (pattern: string, options: CacheOptions): Promise<number> => {
    const { nodeId, others } = this.#deps
    this.counts.invalidations++
    this.#lastAt = timeAfterLast(this.#clock.wall(), this.#lastAt)
    const at = this.#lastAt
    const removed = await this.#copies.drop((copy) => matchesEntry(pattern, copy.key), nodeId())
    if (isFar(options)) others()?.invalidated(pattern, at, options)
    return removed
  }

  /** The next read is measured. */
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
    if (reading === undefined && options !== OWN_COPIES) meters?.loads(key).count()
    this.counts[reading === undefined ? 'misses' : HIT_COUNTS[reading.level]]++
    return reading
  }

  #near(text: string, levels: ReadonlySet<CacheLevel>, options: CacheOptions): Read {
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

  async #far(
    key: CacheKey | string,
    levels: ReadonlySet<CacheLevel>,
    options: CacheOptions,
  ): Promise<Reading | undefined> {
    const found = isFar(options)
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
    // Several times as fast as a literal with a computed key.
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

  #isRewritten(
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
    if (isFar(options)) this.#deps.others()?.changed(copy, options)
    return options.cache_levels[0] ?? 'L1'
  }
}

function isFar(options: CacheOptions): boolean {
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

/** Those of a request that names none. */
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

/** @param pattern `prefix*`, `*suffix`, `*`, the text of a key, a namespace, or `tag=NAME` */
export function matchesEntry(pattern: string, key: CacheKey): boolean {
  if (pattern.startsWith(TAG)) return key.tags.includes(pattern.slice(TAG.length))
  const text = keyText(key)
  if (pattern.endsWith('*')) return text.startsWith(pattern.slice(0, -1))
  if (pattern.startsWith('*')) return text.endsWith(pattern.slice(1))
  return text === pattern || key.namespace === pattern
}

/**
 * Whether {@link matchesEntry} can hold for entries of a namespace. By its tag or its end an entry
 * of any can match.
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

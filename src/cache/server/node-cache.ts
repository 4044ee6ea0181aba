/** The API of a node's cache, for applications that run in the node's process. */
import { type Cancel, type OptionRules, optionProblem, optionRules } from '../../core/base/index.ts'
import { copyValue, encodeJson, RawJson } from '../../core/wire/index.ts'
import {
  type CacheLevel,
  type CacheMetadata,
  type CacheOptions,
  CONSISTENCY_LEVELS,
  type ConsistencyLevel,
  REPLICATION_POLICIES,
  type ReplicationPolicy,
} from '../wire/index.ts'
import { CacheInputError } from './errors.ts'
import type { CacheNotification } from './events/notifications.ts'
import { type CacheKeyInit, cacheKeyOf, keyText } from './keys.ts'
import { type Levels, matchesEntry, NO_METADATA, ORDINARY } from './levels.ts'
import type { Fetching, FetchOptions } from './loading/fetch.ts'

export interface CacheCallOptions {
  /**
   * The consistency level. `eventual` (the default) uses this node first and then others. `weak`
   * uses only this node. `strong` uses the node that owns the key, which returns either the latest
   * value or none.
   */
  readonly consistency?: ConsistencyLevel | undefined
  /** How long to wait for other nodes, in milliseconds. Defaults to 5000. */
  readonly timeoutMs?: number | undefined
  /** The cache levels to use. Defaults to all levels. */
  readonly levels?: readonly CacheLevel[] | undefined
  /** The number of other nodes that receive a copy of a written value. Defaults to 2. */
  readonly replicas?: number | undefined
  /**
   * Whether to look on this node first, which is the default. Set it to false to ask other nodes
   * first.
   */
  readonly prefersLocal?: boolean | undefined
  /**
   * How long a copy written by another node may be used after it arrived on this node. Defaults to
   * 300.
   */
  readonly maxStalenessSeconds?: number | undefined
}

export interface CachePutOptions extends CacheCallOptions {
  /** The time to live. By default the entry does not expire. */
  readonly ttlSeconds?: number | undefined
  /** How long it took to compute the value. More expensive values stay in the cache longer. */
  readonly costMs?: number | undefined
  /**
   * The entries that the value was computed from. The value is removed when any of them is removed.
   */
  readonly dependsOn?: readonly CacheKeyInit[] | undefined
  readonly replication?: ReplicationPolicy | undefined
  /** The regions in which copies should preferably be placed. */
  readonly regions?: readonly string[] | undefined
}

export interface CacheEntryView {
  readonly value: unknown
  readonly level: CacheLevel
  /** When the entry was written, in Unix seconds. */
  readonly writtenAt: number
  readonly writer: string
  readonly ttlSeconds: number | null
  readonly accesses: number
}

export interface NodeCache {
  /**
   * Returns the value of a key, or undefined if there is none. Rejects with `CacheInputError` if
   * the key or an option is invalid.
   */
  get(key: CacheKeyInit, options?: CacheCallOptions): Promise<unknown>
  /**
   * Like {@link get}, but also returns information about the entry, such as its writer and its time
   * to live.
   */
  entry(key: CacheKeyInit, options?: CacheCallOptions): Promise<CacheEntryView | undefined>
  /**
   * Stores a value. Rejects with `CacheInputError` if the key, the value or an option is invalid,
   * and with `CacheValueTooLargeError` if the value is larger than the whole cache.
   */
  put(key: CacheKeyInit, value: unknown, options?: CachePutOptions): Promise<void>
  /** Deletes an entry. Resolves to whether it had a value. */
  delete(key: CacheKeyInit, options?: CacheCallOptions): Promise<boolean>
  /**
   * Removes the entries that match a pattern: `prefix*`, `*suffix`, the text of a key, a namespace,
   * or `tag=NAME`.
   * @returns The number of entries removed from this node.
   */
  invalidate(pattern: string, options?: CacheCallOptions): Promise<number>
  /**
   * Returns the value of a key, and loads it if the cache does not have it. The value is loaded
   * once, however many callers on however many nodes are waiting for it. If `load` returns
   * undefined, the cache remembers for a shorter time that there is no value. If `load` throws, all
   * waiting callers receive the error.
   *
   * Also rejects with `CacheInputError` for an invalid key or option, with `CacheTimeoutError` if
   * the timeout elapses, and with `CacheBusyError` if too many loads are in progress or the node
   * stops.
   */
  fetch<T>(key: CacheKeyInit, load: () => T | Promise<T>, options?: FetchOptions): Promise<T>
  /**
   * Publishes an event whenever the application or a client of this node changes entries of a
   * namespace, and whenever one of them is evicted from this node's memory.
   * @returns A function that stops publishing the events.
   * @throws {CacheInputError} If the namespace or an option is invalid.
   */
  notify(namespace: string, notification: CacheNotification): Cancel
  /**
   * Like {@link fetch}, but returns the JSON text, for callers that only pass the value on.
   * @internal
   */
  fetchText(
    key: CacheKeyInit,
    load: () => unknown,
    options?: FetchOptions,
  ): Promise<RawJson | undefined>
}

export function createNodeCache(
  levels: Levels,
  clusterId: string,
  fetching: Pick<Fetching, 'fetch' | 'invalidated'>,
): Omit<NodeCache, 'notify'> {
  async function entry(
    init: CacheKeyInit,
    options?: CacheCallOptions,
  ): Promise<CacheEntryView | undefined> {
    const reading = await levels.read(cacheKeyOf(init), cacheOptionsOf(options))
    if (reading?.copy.value === undefined) return undefined
    const { accesses, copy, level } = reading
    const { metadata, value, writer, writtenAt } = copy
    const { ttl_seconds: ttlSeconds } = metadata
    return { value: value?.parse(), level, writtenAt, writer, ttlSeconds, accesses }
  }

  return {
    entry,
    // A stored null records that a load found nothing, so it is returned as undefined.
    get: async (key, options) => (await entry(key, options))?.value ?? undefined,
    async put(key, value, options) {
      const cacheOptions = cacheOptionsOf(options)
      const metadata = metadataOf(options ?? {}, clusterId)
      await levels.write(cacheKeyOf(key), valueText(key, value), metadata, cacheOptions)
    },
    delete: async (key, options) => levels.delete(cacheKeyOf(key), cacheOptionsOf(options)),
    async invalidate(pattern, options) {
      fetching.invalidated((key) => matchesEntry(pattern, key))
      return levels.invalidate(pattern, cacheOptionsOf(options))
    },
    fetch: async <T>(key: CacheKeyInit, load: () => T | Promise<T>, options: FetchOptions = {}) =>
      (await fetching.fetch(cacheKeyOf(key), load, copyValue(options)))?.parse() as T,
    fetchText: async (key, load, options = {}) =>
      fetching.fetch(cacheKeyOf(key), load, copyValue(options)),
  }
}

/**
 * Encodes a value for storing.
 * @throws {CacheInputError} If the value encodes as null.
 * @throws {EncodingError} If the value cannot be represented as JSON.
 */
function valueText(key: CacheKeyInit, value: unknown): RawJson {
  const text = encodeJson(value)
  if (text !== 'null') return new RawJson(text)
  throw new CacheInputError(
    `null cannot be the value of ${keyText(cacheKeyOf(key))}, because it means that there is no entry; delete the entry instead`,
  )
}

const { amount, flag, list, milliseconds, positiveSeconds, seconds, texts, wordOf } = optionRules
const OPTIONS: OptionRules<CachePutOptions> = {
  consistency: wordOf(...CONSISTENCY_LEVELS),
  timeoutMs: milliseconds,
  levels: texts,
  replicas: amount,
  prefersLocal: flag,
  maxStalenessSeconds: seconds,
  ttlSeconds: positiveSeconds,
  costMs: amount,
  dependsOn: list,
  replication: wordOf(...REPLICATION_POLICIES),
  regions: texts,
}

/**
 * Validates the options of a call and applies their defaults.
 * @throws {CacheInputError} If an option is invalid.
 */
function cacheOptionsOf(options: CachePutOptions | undefined): CacheOptions {
  if (options === undefined) return ORDINARY
  const problem = optionProblem('the cache', options, OPTIONS)
  if (problem !== undefined) throw new CacheInputError(problem)
  return {
    ...ORDINARY,
    consistency_level: options.consistency ?? ORDINARY.consistency_level,
    timeout_ms: options.timeoutMs ?? ORDINARY.timeout_ms,
    cache_levels: copyValue(options.levels) ?? ORDINARY.cache_levels,
    replication_factor: options.replicas ?? ORDINARY.replication_factor,
    prefer_local: options.prefersLocal ?? ORDINARY.prefer_local,
    max_staleness_seconds: options.maxStalenessSeconds ?? ORDINARY.max_staleness_seconds,
  }
}

function metadataOf(options: CachePutOptions, clusterId: string): CacheMetadata {
  return {
    ...NO_METADATA,
    computation_cost_ms: options.costMs ?? 0,
    dependencies: (options.dependsOn ?? []).map(cacheKeyOf),
    ttl_seconds: options.ttlSeconds ?? null,
    replication_policy: options.replication ?? NO_METADATA.replication_policy,
    geographic_hints: copyValue(options.regions) ?? [],
    created_by: clusterId,
  }
}

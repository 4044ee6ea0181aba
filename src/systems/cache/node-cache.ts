/** The cache of a node, for programs in its process. */
import { type Cancel, type OptionRules, optionProblem, optionRules } from '../../base/index.ts'
import {
  type CacheLevel,
  type CacheMetadata,
  type CacheOptions,
  CONSISTENCY_LEVELS,
  type ConsistencyLevel,
  encodeJson,
  RawJson,
  REPLICATION_POLICIES,
  type ReplicationPolicy,
} from '../../wire/index.ts'
import { CacheInputError } from './errors.ts'
import type { CacheNotification } from './events/notifications.ts'
import { type CacheKeyInit, cacheKeyOf, keyText } from './keys.ts'
import { type Levels, matchesEntry, NO_METADATA, ORDINARY } from './levels.ts'
import type { Fetching, FetchOptions } from './loading/fetch.ts'

export interface CacheCallOptions {
  /**
   * `eventual` (default): this node first, then others. `weak`: this node only. `strong`: the node
   * that decides about the key; it answers with the latest value or none.
   */
  readonly consistency?: ConsistencyLevel | undefined
  /** Longest wait for other nodes, ms. Default: 5000. */
  readonly timeoutMs?: number | undefined
  /** Default: all. */
  readonly levels?: readonly CacheLevel[] | undefined
  /** Nodes that get a copy of what is written. Default: 2. */
  readonly replicas?: number | undefined
  /** False: ask other nodes first. */
  readonly prefersLocal?: boolean | undefined
  /** How old a copy from another node may be. Default: 300. */
  readonly maxStalenessSeconds?: number | undefined
}

export interface CachePutOptions extends CacheCallOptions {
  /** Default: it does not expire. */
  readonly ttlSeconds?: number | undefined
  /** What it took to compute the value: what costs more stays longer. */
  readonly costMs?: number | undefined
  /** Entries it was computed from: it is removed with them. */
  readonly dependsOn?: readonly CacheKeyInit[] | undefined
  readonly replication?: ReplicationPolicy | undefined
  /** Where copies should be. */
  readonly regions?: readonly string[] | undefined
}

export interface CacheEntryView {
  readonly value: unknown
  readonly level: CacheLevel
  /** Unix seconds. */
  readonly writtenAt: number
  readonly writer: string
  readonly ttlSeconds: number | null
  readonly accesses: number
}

export interface NodeCache {
  /**
   * Undefined: there is none.
   * @throws CacheInputError
   */
  get(key: CacheKeyInit, options?: CacheCallOptions): Promise<unknown>
  /** The same with what is known of it. */
  entry(key: CacheKeyInit, options?: CacheCallOptions): Promise<CacheEntryView | undefined>
  /** @throws CacheInputError, CacheValueTooLargeError (by way of the promise) */
  put(key: CacheKeyInit, value: unknown, options?: CachePutOptions): Promise<void>
  /** Whether there was a value. */
  delete(key: CacheKeyInit, options?: CacheCallOptions): Promise<boolean>
  /**
   * Removes entries by `prefix*`, `*suffix`, the text of a key, a namespace, or `tag=NAME`.
   * @returns how many were on this node
   */
  invalidate(pattern: string, options?: CacheCallOptions): Promise<number>
  /**
   * Returns the value, and loads it if there is none: once, however many callers on however many
   * nodes wait for it. A load that returns undefined says that there is none, which is remembered
   * for a shorter time. What `load` throws, all who wait get.
   * @throws CacheInputError, CacheTimeoutError, CacheBusyError (by way of the promise)
   */
  fetch<T>(key: CacheKeyInit, load: () => T | Promise<T>, options?: FetchOptions): Promise<T>
  /**
   * Publishes what programs and clients of this node do with the entries of a namespace, and which
   * of them make room in its memory.
   * @returns what ends it.
   * @throws CacheInputError
   */
  notify(namespace: string, notification: CacheNotification): Cancel
  /**
   * The same as {@link fetch}, for callers that pass the value on: its JSON text.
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
    // A null is the trace of a load that found nothing.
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
      (await fetching.fetch(cacheKeyOf(key), load, options))?.parse() as T,
    fetchText: async (key, load, options = {}) => fetching.fetch(cacheKeyOf(key), load, options),
  }
}

/** @throws CacheInputError, EncodingError */
function valueText(key: CacheKeyInit, value: unknown): RawJson {
  const text = encodeJson(value)
  if (text !== 'null') return new RawJson(text)
  throw new CacheInputError(
    `null can not be the value of ${keyText(cacheKeyOf(key))}: it reads as "there is none"; delete the entry instead`,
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

/** @throws CacheInputError */
function cacheOptionsOf(options: CachePutOptions | undefined): CacheOptions {
  if (options === undefined) return ORDINARY
  const problem = optionProblem('the cache', options, OPTIONS)
  if (problem !== undefined) throw new CacheInputError(problem)
  return {
    ...ORDINARY,
    consistency_level: options.consistency ?? ORDINARY.consistency_level,
    timeout_ms: options.timeoutMs ?? ORDINARY.timeout_ms,
    cache_levels: options.levels ?? ORDINARY.cache_levels,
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
    geographic_hints: options.regions ?? [],
    created_by: clusterId,
  }
}

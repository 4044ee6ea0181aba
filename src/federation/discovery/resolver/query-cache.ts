/**
 * Caches query results. Fresh results are served directly. Stale results are served too while they
 * are recomputed in the background (stale-while-revalidate, RFC 5861). Empty results are also
 * cached.
 *
 * Any change to the underlying data makes all results stale at once. A cache key must include
 * everything that its result depends on, including the viewer.
 */
import type { Env } from '../../../core/base/index.ts'
import { KEPT_ITEMS_MAX } from '../constants.ts'

export interface QueryCacheOptions {
  readonly ttlSeconds: number
  /** How long a result may still be served after its TTL has passed. */
  readonly staleSeconds: number
  /** The TTL of an empty result. */
  readonly negativeTtlSeconds: number
  /** The maximum number of cached results across all kinds of query. 0 disables caching. */
  readonly entriesMax: number
  /**
   * The maximum total number of items in all cached results. Each result is the full list, before
   * pagination.
   */
  readonly itemsMax?: number
}

type CachedQuery = 'catalog' | 'cluster_map'

export interface Recalled<T> {
  readonly items: readonly T[]
  /** When the result was computed, in Unix seconds. */
  readonly generatedAt: number
}

/**
 * Cache statistics under their wire protocol names: the entry count and five counters for each kind
 * of query.
 */
export type QueryCacheSnapshot = Readonly<
  Record<
    `${CachedQuery}_${'entries' | 'hits' | 'misses' | 'stale_serves' | 'negative_hits' | 'refreshes'}`,
    number
  >
>

interface Entry {
  readonly kind: CachedQuery
  readonly items: readonly unknown[]
  /**
   * When the result was computed, in Unix seconds. The other times are monotonic, so that setting
   * the clock back cannot extend a result's life.
   */
  readonly generatedAt: number
  readonly expiresAtMs: number
  readonly staleUntilMs: number
  readonly generation: number
  isRefreshing: boolean
}

export class QueryCache {
  readonly #env: Pick<Env, 'clock' | 'timers' | 'log'>
  readonly #options: QueryCacheOptions
  /** The cached results, in the order in which they were computed. */
  readonly #entries = new Map<string, Entry>()
  /** The total number of items in all cached results. */
  #itemCount = 0
  #generation = 0
  readonly #counters = {
    catalog: { hits: 0, misses: 0, stale_serves: 0, negative_hits: 0, refreshes: 0 },
    cluster_map: { hits: 0, misses: 0, stale_serves: 0, negative_hits: 0, refreshes: 0 },
  }

  constructor(env: Pick<Env, 'clock' | 'timers' | 'log'>, options: QueryCacheOptions) {
    this.#env = env
    this.#options = options
  }

  /**
   * Returns a cached result or computes one. `evaluate` may also be called later for a refresh, so
   * it must not capture the time of the request.
   * @param kind `catalog` for `catalog_query`, or `cluster_map` for `cluster_map_v2`.
   * @param query The cache key. Queries with the same key must have the same result, so the key
   *   must include the viewer.
   */
  recall<T>(kind: CachedQuery, query: string, evaluate: () => readonly T[]): Recalled<T> {
    const counter = this.#counters[kind]
    const key = `${kind} ${query}`
    const entry = this.#entries.get(key)
    const now = this.#env.clock.monotonic()
    if (entry === undefined || now > entry.staleUntilMs) {
      counter.misses++
      return this.#store(kind, key, evaluate())
    }
    if (entry.items.length === 0) counter.negative_hits++
    if (entry.generation === this.#generation && now <= entry.expiresAtMs) counter.hits++
    else {
      counter.stale_serves++
      this.#refresh(key, entry, evaluate)
    }
    return { items: entry.items as readonly T[], generatedAt: entry.generatedAt }
  }

  /** Marks all results as stale, because the underlying data has changed. */
  outdate(): void {
    this.#generation++
  }

  /** Removes all results, so that they are not even served as stale during a refresh. */
  clear(): void {
    this.#entries.clear()
    this.#itemCount = 0
  }

  /** Removes results that are too old to be served. */
  prune(): void {
    const now = this.#env.clock.monotonic()
    for (const [key, { staleUntilMs }] of this.#entries) if (now > staleUntilMs) this.#drop(key)
  }

  snapshot(): QueryCacheSnapshot {
    const entries = { catalog_entries: 0, cluster_map_entries: 0 }
    for (const { kind } of this.#entries.values()) entries[`${kind}_entries`]++
    const counted = (kind: CachedQuery) =>
      Object.entries(this.#counters[kind]).map(([name, value]) => [`${kind}_${name}`, value])
    return {
      ...entries,
      ...Object.fromEntries([...counted('catalog'), ...counted('cluster_map')]),
    } as QueryCacheSnapshot
  }

  #store<T>(kind: CachedQuery, key: string, items: readonly T[]): Recalled<T> {
    const { clock } = this.#env
    const { entriesMax, itemsMax = KEPT_ITEMS_MAX, staleSeconds } = this.#options
    const { negativeTtlSeconds, ttlSeconds } = this.#options
    const generatedAt = clock.wall()
    this.#drop(key)
    if (entriesMax <= 0 || items.length > itemsMax) return { items, generatedAt }
    while (this.#entries.size >= entriesMax || this.#itemCount + items.length > itemsMax)
      this.#drop(this.#entries.keys().next().value as string)
    const lifeSeconds = items.length === 0 ? negativeTtlSeconds : ttlSeconds
    const expiresAtMs = clock.monotonic() + lifeSeconds * 1000
    this.#entries.set(key, {
      kind,
      items,
      generatedAt,
      expiresAtMs,
      staleUntilMs: expiresAtMs + staleSeconds * 1000,
      generation: this.#generation,
      isRefreshing: false,
    })
    this.#itemCount += items.length
    return { items, generatedAt }
  }

  #drop(key: string): void {
    this.#itemCount -= this.#entries.get(key)?.items.length ?? 0
    this.#entries.delete(key)
  }

  #refresh(key: string, entry: Entry, evaluate: () => readonly unknown[]): void {
    if (entry.isRefreshing) return
    entry.isRefreshing = true
    this.#env.timers.after(0, () => {
      // The entry was removed or recomputed in the meantime.
      if (this.#entries.get(key) !== entry) return
      try {
        this.#store(entry.kind, key, evaluate())
        this.#counters[entry.kind].refreshes++
      } catch (error) {
        this.#drop(key)
        this.#env.log.scope('cluster').error('a cached answer could not be refreshed', error)
      }
    })
  }
}

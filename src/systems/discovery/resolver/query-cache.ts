/**
 * Answers to queries, kept for a while: fresh ones are given out as they are, stale ones too while
 * a new one is worked out behind them (stale-while-revalidate, RFC 5861), and an empty answer
 * counts as one.
 *
 * A change of what is queried makes every answer stale at once. The key must name all that an
 * answer depends on, the viewer included.
 */
import type { Env } from '../../../base/index.ts'
import { KEPT_ITEMS_MAX } from '../constants.ts'

export interface QueryCacheOptions {
  readonly ttlSeconds: number
  /** How long an answer may still be served after that. */
  readonly staleSeconds: number
  /** Lifetime of an empty answer. */
  readonly negativeTtlSeconds: number
  /** Over all kinds; 0: nothing is kept. */
  readonly entriesMax: number
  /** In all answers together: an answer is the whole list that pages are cut from. */
  readonly itemsMax?: number
}

type CachedQuery = 'catalog' | 'cluster_map'

export interface Recalled<T> {
  readonly items: readonly T[]
  /** Unix seconds of the computation. */
  readonly generatedAt: number
}

/** In the words of the protocol: entries and the five counters of each kind. */
export type QueryCacheSnapshot = Readonly<
  Record<
    `${CachedQuery}_${'entries' | 'hits' | 'misses' | 'stale_serves' | 'negative_hits' | 'refreshes'}`,
    number
  >
>

interface Entry {
  readonly kind: CachedQuery
  readonly items: readonly unknown[]
  /** Unix seconds; the other times are monotonic: a clock that is put back makes no answer last. */
  readonly generatedAt: number
  readonly expiresAtMs: number
  readonly staleUntilMs: number
  readonly generation: number
  isRefreshing: boolean
}

export class QueryCache {
  readonly #env: Pick<Env, 'clock' | 'timers' | 'log'>
  readonly #options: QueryCacheOptions
  /** In the order in which they were worked out. */
  readonly #entries = new Map<string, Entry>()
  /** Items in all of them. */
  #kept = 0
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
   * Works an answer out now, or later too: what computes it must not hold on to the time of the
   * question.
   * @param kind `catalog` for `catalog_query`, `cluster_map` for `cluster_map_v2`
   * @param query equal for queries that have equal answers, the viewer's part in it included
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

  /** What is queried has changed. */
  outdate(): void {
    this.#generation++
  }

  /** Forgets all answers: they may not even be served while new ones are worked out. */
  clear(): void {
    this.#entries.clear()
    this.#kept = 0
  }

  /** Drops what may not be served any more. */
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
    while (this.#entries.size >= entriesMax || this.#kept + items.length > itemsMax)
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
    this.#kept += items.length
    return { items, generatedAt }
  }

  #drop(key: string): void {
    this.#kept -= this.#entries.get(key)?.items.length ?? 0
    this.#entries.delete(key)
  }

  #refresh(key: string, entry: Entry, evaluate: () => readonly unknown[]): void {
    if (entry.isRefreshing) return
    entry.isRefreshing = true
    this.#env.timers.after(0, () => {
      // Dropped, or worked out anew, in the meantime.
      if (this.#entries.get(key) !== entry) return
      try {
        this.#store(entry.kind, key, evaluate())
        this.#counters[entry.kind].refreshes++
      } catch (error) {
        this.#drop(key)
        this.#env.log.scope('cluster').error('a kept answer could not be refreshed', error)
      }
    })
  }
}

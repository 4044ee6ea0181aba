/**
 * Resolver mode: queries are answered from a copy of the catalog, and their answers are kept for a
 * while. A node that serves many discovery queries reads neither the catalog for each of them nor
 * works out again what has not changed.
 */
import type { Cancel, Env } from '../../../base/index.ts'
import type { Catalog } from '../../../fabric/index.ts'
import type { Settings } from '../../../settings/index.ts'
import { CatalogCopy } from './catalog-copy.ts'
import { QueryCache } from './query-cache.ts'

/** Shorter intervals would only keep the node busy. */
const INTERVAL_MIN_SECONDS = 1

export class Resolver {
  readonly source: CatalogCopy
  /** Undefined: answers are not kept. */
  readonly queryCache: QueryCache | undefined
  readonly #env: Env
  readonly #catalog: Catalog
  readonly #settings: Settings
  #running: readonly Cancel[] = []

  constructor(env: Env, nodeId: string, catalog: Catalog, settings: Settings) {
    this.#env = env
    this.#catalog = catalog
    this.#settings = settings
    this.source = new CatalogCopy(env.clock, nodeId, catalog, settings.discoveryResolverNamespaces)
    if (settings.discoveryResolverQueryCacheEnabled)
      this.queryCache = new QueryCache(env, {
        ttlSeconds: settings.discoveryResolverQueryTtlSeconds,
        staleSeconds: settings.discoveryResolverQueryStaleSeconds,
        negativeTtlSeconds: settings.discoveryResolverQueryNegativeTtlSeconds,
        entriesMax: settings.discoveryResolverQueryCacheMaxEntries,
      })
  }

  start(): void {
    const {
      discoveryResolverPruneIntervalSeconds: pruneSeconds,
      discoveryResolverResyncIntervalSeconds: resyncSeconds,
      discoveryResolverSeedOnStart: isSeeded,
    } = this.#settings
    if (isSeeded) this.resync()
    if (pruneSeconds > 0) this.#prune()
    this.#running = [
      this.#catalog.observe(({ counts, delta, isNoticeable }) => {
        if (Object.values(counts).every((count) => count === 0)) return
        // What only renews lifetimes changes no answer.
        if (this.source.apply({ counts, delta }) && isNoticeable) this.queryCache?.outdate()
      }),
      ...this.#every(pruneSeconds, () => this.#prune()),
      ...this.#every(resyncSeconds, () => this.resync()),
    ]
  }

  stop(): void {
    for (const cancel of this.#running) cancel()
    this.#running = []
  }

  /** Begins anew with what the fabric's catalog holds. */
  resync(): void {
    this.source.seed()
    this.queryCache?.outdate()
  }

  snapshot() {
    return {
      ...this.source.snapshot(),
      ...(this.queryCache && { query_cache: this.queryCache.snapshot() }),
    }
  }

  #prune(): void {
    this.source.prune()
    this.queryCache?.prune()
  }

  /** @param seconds 0 or less: never */
  #every(seconds: number, run: () => void): readonly Cancel[] {
    if (seconds <= 0) return []
    return [this.#env.timers.every(Math.max(INTERVAL_MIN_SECONDS, seconds) * 1000, run)]
  }
}

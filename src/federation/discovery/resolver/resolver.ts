/**
 * In resolver mode, queries are answered from a copy of the catalog and their results are cached. A
 * node that serves many discovery queries then does not have to read the catalog for each one, or
 * recompute results that have not changed.
 */

import type { Catalog } from '../../../cluster/fabric/index.ts'
import type { Cancel, Env } from '../../../core/base/index.ts'
import type { Settings } from '../../../core/settings/index.ts'
import { CatalogCopy } from './catalog-copy.ts'
import { QueryCache } from './query-cache.ts'

/** The minimum prune and resync interval. Anything shorter would only waste work. */
const INTERVAL_MIN_SECONDS = 1

export class Resolver {
  readonly source: CatalogCopy
  /** The result cache, or undefined if caching is disabled. */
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
        // A change that only renews TTLs does not affect any result.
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

  /** Rebuilds the copy from the fabric's catalog. */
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

  /**
   * Runs `run` periodically.
   * @param seconds The interval. Zero or a negative value disables the timer.
   */
  #every(seconds: number, run: () => void): readonly Cancel[] {
    if (seconds <= 0) return []
    return [this.#env.timers.every(Math.max(INTERVAL_MIN_SECONDS, seconds) * 1000, run)]
  }
}

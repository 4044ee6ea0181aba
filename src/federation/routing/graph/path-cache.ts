/**
 * Caches paths for as long as a new search would certainly return the same result.
 *
 * A path, or the absence of one, is cached under its parameters (source, target, hop limit and
 * conditions) and for one version of the graph. The first query with another version clears the
 * cache, because any change may make a different path the best one. In a graph that is measured
 * continuously, that would happen all the time. For such a graph the version is held constant, and
 * path-invalidation.ts decides what is dropped. When the cache is full, the least recently used
 * quarter is dropped.
 */
import type { Clock } from '../../../core/base/index.ts'
import type { GraphStatistics } from '../../../core/wire/index.ts'
import { PATH_CACHE_ENTRIES_MAX, PATH_CACHE_TTL_MS } from './constants.ts'
import type { CheapestPath } from './shortest-path.ts'

/**
 * The path cache. The `conditions` argument of its methods is a string that identifies the path
 * conditions, and is empty if there are none.
 */
export class PathCache {
  readonly #clock: Clock
  readonly #entriesMax: number
  /** The cached results, with the least recently used first. */
  readonly #entries = new Map<
    string,
    { readonly found: CheapestPath | null; readonly expiresAtMs: number }
  >()
  #graphVersion = 0
  #hits = 0
  #misses = 0

  constructor(clock: Clock, entriesMax = PATH_CACHE_ENTRIES_MAX) {
    this.#clock = clock
    this.#entriesMax = entriesMax
  }

  /**
   * Returns the cached path, null if it is known that no path exists, or undefined on a cache miss.
   */
  get(
    source: string,
    target: string,
    hopsMax: number,
    conditions: string,
    version: number,
  ): CheapestPath | null | undefined {
    this.#dropOtherVersions(version)
    const key = keyOf(source, target, hopsMax, conditions)
    const entry = this.#entries.get(key)
    if (entry !== undefined) this.#entries.delete(key)
    if (entry === undefined || this.#clock.monotonic() >= entry.expiresAtMs) {
      this.#misses++
      return undefined
    }
    this.#entries.set(key, entry)
    this.#hits++
    return entry.found
  }

  set(
    source: string,
    target: string,
    hopsMax: number,
    conditions: string,
    version: number,
    found: CheapestPath | null,
  ): void {
    this.#dropOtherVersions(version)
    if (this.#entries.size >= this.#entriesMax) {
      let surplus = Math.max(1, Math.floor(this.#entriesMax / 4))
      for (const key of this.#entries.keys()) {
        if (surplus-- === 0) break
        this.#entries.delete(key)
      }
    }
    this.#entries.set(keyOf(source, target, hopsMax, conditions), {
      found,
      expiresAtMs: this.#clock.monotonic() + PATH_CACHE_TTL_MS,
    })
  }

  /**
   * Checks every cached result, drops those for which `isOutdated` is true, and returns their
   * number.
   */
  drop(isOutdated: (found: CheapestPath | null) => boolean): number {
    let dropped = 0
    for (const [key, { found }] of this.#entries)
      if (isOutdated(found) && this.#entries.delete(key)) dropped++
    return dropped
  }

  /** Drops all cached results and returns their number. */
  clear(): number {
    const { size } = this.#entries
    this.#entries.clear()
    return size
  }

  /** Returns the cache statistics. The hit rate is 0 before the first lookup. */
  statistics(): GraphStatistics['cache_statistics'] {
    return {
      hit_rate: this.#hits / Math.max(1, this.#hits + this.#misses),
      total_entries: this.#entries.size,
      cache_hits: this.#hits,
      cache_misses: this.#misses,
    }
  }

  #dropOtherVersions(version: number): void {
    if (version !== this.#graphVersion) this.#entries.clear()
    this.#graphVersion = version
  }
}

function keyOf(source: string, target: string, hopsMax: number, conditions: string): string {
  return `${hopsMax}\0${source}\0${target}\0${conditions}`
}

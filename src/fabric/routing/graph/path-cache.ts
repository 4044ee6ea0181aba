/**
 * Caches paths while they are certain to be the result of a new search.
 *
 * A path, or that there is none, is cached under its parameters (source, target, hop limit,
 * conditions) and for one version of the graph. With the first query at another version everything
 * is dropped, since any change may make another path the best. In a graph that is measured all the
 * time this would happen always; there path-invalidation.ts decides what is dropped, and the
 * version stays. When the cache is full, the least recently used quarter is dropped.
 */
import type { Clock } from '../../../base/index.ts'
import type { GraphStatistics } from '../../../wire/index.ts'
import { PATH_CACHE_ENTRIES_MAX, PATH_CACHE_TTL_MS } from './constants.ts'
import type { CheapestPath } from './shortest-path.ts'

/** In its methods, `conditions` is a text that differs for different conditions; empty for none. */
export class PathCache {
  readonly #clock: Clock
  readonly #entriesMax: number
  /** Least recently used first. */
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

  /** Null: it is known that there is no path. */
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

  /** Drops the paths that are no longer valid; checks all of them. */
  drop(isOutdated: (found: CheapestPath | null) => boolean): number {
    let dropped = 0
    for (const [key, { found }] of this.#entries)
      if (isOutdated(found) && this.#entries.delete(key)) dropped++
    return dropped
  }

  /** Drops everything. */
  clear(): number {
    const { size } = this.#entries
    this.#entries.clear()
    return size
  }

  /** The rate is 0 before the first look-up. */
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

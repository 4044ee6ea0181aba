/**
 * Seeded sequences of reads, to compare what caches make of them. Whoever misses stores the entry.
 */
import { createSeededRandom } from '../../src/base/index.ts'

export interface CacheTrace {
  readonly name: string
  /** What is read, one after the other. */
  readonly keys: Uint32Array
  /** Undefined: all entries are equal, and the cache is limited by their number. */
  readonly sizeOf?: (key: number) => number
}

/** Entries of the cache that the traces are for. */
export const TRACED_ENTRIES = 1_000
/** The same as bytes, where entries differ. */
export const TRACED_BYTES = 10_000_000

export function cacheTraces(reads: number, seed = 1): readonly CacheTrace[] {
  const { int, next } = createSeededRandom(seed, () => 0)
  const entries = TRACED_ENTRIES
  const trace = (name: string, keyAt: (read: number) => number): CacheTrace => ({
    name,
    keys: Uint32Array.from({ length: reads }, (_, read) => keyAt(read)),
  })
  const popular = zipf(20 * entries, 0.9, next)
  const few = zipf(5 * entries, 0.9, next)
  /** Keys that nobody else reads. */
  const FRESH = 1_000_000

  const sizes = Float64Array.from({ length: 20 * entries }, () => Math.floor(100 * 1_000 ** next()))
  return [
    trace('zipf', popular),
    // A fifth of the time, somebody reads all there is, once.
    trace('scan', (read) => (read % (10 * entries) < 2 * entries ? FRESH + read : popular())),
    trace('loop', (read) => read % (2 * entries)),
    // What is popular changes as a whole from time to time.
    trace('shifting', (read) => few() + FRESH * Math.floor(read / (10 * entries))),
    // Nine of ten reads go to a few entries, which are others after a while.
    trace('hot_set', (read) =>
      next() < 0.9
        ? FRESH * (1 + Math.floor(read / (10 * entries))) + int(entries / 5)
        : int(20 * entries),
    ),
    { ...trace('mixed_sizes', popular), sizeOf: (key) => sizes[key] as number },
  ]
}

/** Ranks from 0, each as likely as the inverse of its number to the power of `exponent`. */
export function zipf(ranks: number, exponent: number, next: () => number): () => number {
  const sums = new Float64Array(ranks)
  let sum = 0
  for (let rank = 0; rank < ranks; rank++) {
    sum += (rank + 1) ** -exponent
    sums[rank] = sum
  }
  return () => {
    const drawn = next() * sum
    let low = 0
    let high = ranks - 1
    while (low < high) {
      const middle = (low + high) >> 1
      if ((sums[middle] as number) < drawn) low = middle + 1
      else high = middle
    }
    return low
  }
}

export interface TracedCache {
  get(key: string): unknown
  put(key: string, sizeBytes: number): void
}

/** Share of reads that found something. */
export function hitRatio({ keys, sizeOf = () => 1 }: CacheTrace, cache: TracedCache): number {
  let hits = 0
  for (const key of keys) {
    const text = `trace:${key}`
    if (cache.get(text) === undefined) cache.put(text, sizeOf(key))
    else hits++
  }
  return hits / keys.length
}

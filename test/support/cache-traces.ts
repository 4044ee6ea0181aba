/**
 * Seeded sequences of reads for comparing the hit ratios of caches. After a miss, the reader stores
 * the entry.
 */
import { createSeededRandom } from '../../src/core/base/index.ts'

export interface CacheTrace {
  readonly name: string
  /** The keys to read, in order. */
  readonly keys: Uint32Array
  /**
   * Returns the size of an entry. If it is undefined, all entries have the same size and the cache
   * is limited by entry count.
   */
  readonly sizeOf?: (key: number) => number
}

/** The capacity, in entries, of the cache that the traces are designed for. */
export const TRACED_ENTRIES = 1_000
/** The capacity in bytes, for traces whose entries differ in size. */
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
  /** The offset for keys that the other access patterns never read. */
  const FRESH = 1_000_000

  const sizes = Float64Array.from({ length: 20 * entries }, () => Math.floor(100 * 1_000 ** next()))
  return [
    trace('zipf', popular),
    // For a fifth of the time, a scan reads a long sequence of keys once each.
    trace('scan', (read) => (read % (10 * entries) < 2 * entries ? FRESH + read : popular())),
    trace('loop', (read) => read % (2 * entries)),
    // The whole set of popular keys changes from time to time.
    trace('shifting', (read) => few() + FRESH * Math.floor(read / (10 * entries))),
    // Nine out of ten reads go to a small set of entries, which is replaced periodically.
    trace('hot_set', (read) =>
      next() < 0.9
        ? FRESH * (1 + Math.floor(read / (10 * entries))) + int(entries / 5)
        : int(20 * entries),
    ),
    { ...trace('mixed_sizes', popular), sizeOf: (key) => sizes[key] as number },
  ]
}

/**
 * Returns a generator of ranks from 0 that follow a Zipf distribution. The probability of a rank is
 * proportional to `1 / (rank + 1) ** exponent`.
 */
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

/** Returns the fraction of reads that were hits. */
export function hitRatio({ keys, sizeOf = () => 1 }: CacheTrace, cache: TracedCache): number {
  let hits = 0
  for (const key of keys) {
    const text = `trace:${key}`
    if (cache.get(text) === undefined) cache.put(text, sizeOf(key))
    else hits++
  }
  return hits / keys.length
}

/**
 * Mergeable histograms of durations. Each doubling has four buckets, so a quantile is within about
 * 12 % of the true value. The layout is part of the wire format and of stored history.
 */
import { Histogram } from '../../base/index.ts'
import type { Durations } from '../../wire/index.ts'

/** Durations are counted in units of 1/128 ms. Anything shorter falls into the first bucket. */
const UNITS_PER_MS = 128
/** About 97 days. Anything longer falls into the last bucket. */
const UNITS_MAX = 2 ** 40

/** Uses integer operations only, because it runs for every call and message. */
export function bucketOf(ms: number): number {
  const units = ms * UNITS_PER_MS
  if (!(units >= 4)) return units > 0 ? units | 0 : 0
  if (units >= 2 ** 31) return 64 + bucketOf(Math.min(units, UNITS_MAX) / 2 ** 16 / UNITS_PER_MS)
  const shift = 29 - Math.clz32(units)
  return 4 * shift + (units >>> shift)
}

/** Returns the shortest duration that falls into a bucket. */
export function bucketStartMs(bucket: number): number {
  const units = bucket < 4 ? bucket : (4 + (bucket % 4)) * 2 ** (Math.floor(bucket / 4) - 1)
  return units / UNITS_PER_MS
}

export function countOf({ buckets }: Durations): number {
  return buckets.reduce((sum, [, count]) => sum + count, 0)
}

/**
 * Converts durations to the general histogram, with the exact count and sum. Each duration is taken
 * to lie in the middle of its bucket, and those of the first bucket count as zero.
 */
export function histogramOf(durations: Durations | undefined): Histogram {
  const histogram = new Histogram()
  for (const [bucket, count] of durations?.buckets ?? [])
    histogram.record(bucket && (bucketStartMs(bucket) + bucketStartMs(bucket + 1)) / 2, count)
  histogram.sum = durations?.sum_ms ?? 0
  return histogram
}

/** Interpolates within the bucket. Returns undefined for an empty histogram. */
export function quantileMs(durations: Durations, quantile: number): number | undefined {
  let rank = quantile * countOf(durations)
  for (const [bucket, count] of durations.buckets) {
    if (rank <= count) {
      const start = bucketStartMs(bucket)
      return start + (bucketStartMs(bucket + 1) - start) * (rank / count)
    }
    rank -= count
  }
  return undefined
}

export function mergeDurations(all: readonly Durations[]): Durations {
  const counts = new Map<number, number>()
  for (const { buckets } of all)
    for (const [bucket, count] of buckets) counts.set(bucket, (counts.get(bucket) ?? 0) + count)
  return {
    sum_ms: all.reduce((sum, { sum_ms }) => sum + sum_ms, 0),
    buckets: [...counts].sort(([a], [b]) => a - b),
  }
}

/**
 * Collects durations until it is reset. It stores only the range of buckets that it has seen.
 */
export class DurationRecorder {
  #sumMs = 0
  #firstBucket = 0
  #counts: number[] = []

  /** @param times How many operations took this long. */
  add(ms: number, times = 1): void {
    const bucket = bucketOf(ms)
    if (bucket < this.#firstBucket || bucket >= this.#firstBucket + this.#counts.length)
      this.#widenTo(bucket)
    const index = bucket - this.#firstBucket
    this.#counts[index] = (this.#counts[index] as number) + times
    if (ms > 0) this.#sumMs += ms * times
  }

  /** Returns what was added since the last reset, or undefined if nothing was. */
  peek(): Durations | undefined {
    if (this.#counts.length === 0) return undefined
    const buckets = this.#counts
      .map((count, index) => [this.#firstBucket + index, count] as const)
      .filter(([, count]) => count > 0)
    return { sum_ms: this.#sumMs, buckets }
  }

  reset(): void {
    this.#sumMs = 0
    this.#counts = []
  }

  copy(): DurationRecorder {
    const copy = new DurationRecorder()
    copy.#sumMs = this.#sumMs
    copy.#firstBucket = this.#firstBucket
    copy.#counts = [...this.#counts]
    return copy
  }

  #widenTo(bucket: number): void {
    if (this.#counts.length === 0) this.#firstBucket = bucket
    for (; this.#firstBucket > bucket; this.#firstBucket--) this.#counts.unshift(0)
    while (this.#firstBucket + this.#counts.length <= bucket) this.#counts.push(0)
  }
}

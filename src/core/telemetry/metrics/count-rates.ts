/** Computes rates from counters that are sampled every few seconds. */
import type { Clock } from '../../base/index.ts'

interface Sample {
  readonly atMs: number
  readonly counts: readonly number[]
}

const RATE_MS = 60_000

/**
 * @param newNames Whether a new name has counted from zero, or has no rate until its next sample.
 */
export function createCountRates(
  clock: Pick<Clock, 'monotonic'>,
  newNames: 'from zero' | 'from first sample' = 'from zero',
) {
  let known = new Map<string, readonly Sample[]>()
  let lookedMs: number | undefined

  return {
    /** Samples all counters. Names that are missing from `all` are forgotten. */
    look(all: Iterable<readonly [name: string, ...counts: readonly number[]]>) {
      const atMs = clock.monotonic()
      const now: typeof known = new Map()
      // Names with equal counts share one sample, because there may be a name for each user's
      // topic.
      const samples = new Map<string, Sample>()
      for (const [name, ...counts] of all) {
        // A name that was missing from the previous sample may have been counting from zero.
        const before =
          known.get(name) ??
          (lookedMs === undefined ? [] : [{ atMs: lookedMs, counts: counts.map(() => 0) }])
        // A count that has decreased means that the counter was reset.
        const isSame =
          before.at(-1)?.counts.every((count, at) => count <= (counts[at] ?? 0)) === true
        const recent = isSame ? before.filter((one) => atMs - one.atMs <= RATE_MS) : []
        const key = counts.join()
        const sample = samples.get(key) ?? { atMs, counts }
        samples.set(key, sample)
        now.set(name, recent.concat(sample))
      }
      known = now
      if (newNames === 'from zero') lookedMs = atMs
    },
    /**
     * Yields each name with its rates per second over roughly the last minute, in the order of its
     * counts.
     */
    *rates(): Iterable<readonly [name: string, ...rates: readonly number[]]> {
      for (const [name, samples] of known) {
        const [first, last] = [samples[0], samples.at(-1)] as [Sample, Sample]
        const seconds = (last.atMs - first.atMs) / 1000
        if (seconds > 0)
          yield [
            name,
            ...last.counts.map((count, at) => (count - (first.counts[at] ?? 0)) / seconds),
          ]
      }
    },
  }
}

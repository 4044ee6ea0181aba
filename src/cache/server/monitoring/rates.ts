/**
 * Computes the cache figures that the dashboard shows for a node. The counters are sampled every
 * few seconds to derive rates.
 */
import { type Cancel, type Env, threeDigits } from '../../../core/base/index.ts'
import { createCountRates } from '../../../core/telemetry/index.ts'
import type { CacheNumbers } from './columns.ts'
import type { CacheSnapshot } from './metrics.ts'

const SAMPLE_INTERVAL_MS = 5_000

export function watchNumbers(
  { clock, timers }: Pick<Env, 'clock' | 'timers'>,
  snapshot: () => Pick<CacheSnapshot, 'copies' | 'fetching' | 'operations'>,
) {
  const rates = createCountRates(clock)
  let cancel: Cancel = () => {}

  function look(): void {
    const { copies, fetching, operations } = snapshot()
    const { l1_hits, l2_hits, l3_hits, l4_hits, misses } = operations
    const { failed, found, none } = fetching.loads
    rates.look([
      [
        'cache',
        l1_hits + l2_hits + l3_hits + l4_hits,
        misses,
        copies.evictions,
        found + none + failed,
      ],
    ])
  }

  return {
    start() {
      look()
      cancel = timers.every(SAMPLE_INTERVAL_MS, look)
    },
    stop: () => cancel(),
    read(): CacheNumbers {
      const { bytes, bytesMax, entries } = snapshot().copies
      const [seen] = rates.rates()
      const [, hits = 0, misses = 0, evictions = 0, loads = 0] = seen ?? ['cache']
      const reads = hits + misses
      const rate = (value: number) => (seen === undefined ? null : threeDigits(value))
      return {
        // Without any reads there is no hit rate.
        hit_percent: reads === 0 ? null : threeDigits((100 * hits) / reads),
        reads_per_second: rate(reads),
        entries,
        used_bytes: bytes,
        limit_bytes: bytesMax,
        evictions_per_second: rate(evictions),
        loads_per_second: rate(loads),
      }
    },
  }
}

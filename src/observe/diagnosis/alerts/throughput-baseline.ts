/**
 * Tracks a cluster's normal throughput, the baseline against which drops are detected.
 *
 * Five requests per second is normal on an idle cluster and an outage on a busy one. The limits are
 * therefore fractions of the cluster's recent median throughput. There are no limits while the
 * median is unknown (too few samples) or small (an idle cluster).
 *
 * Samples taken during a drop must not become the baseline for that drop, so they are excluded for
 * up to an hour. A change that lasts longer becomes the new baseline.
 */
import { BoundedQueue, type Clock } from '../../../core/base/index.ts'
import type { AlertLimits } from '../../../core/telemetry/index.ts'

/**
 * Throughput is not checked for a cluster whose baseline is below this many requests per second.
 */
const BASELINE_MIN_RPS = 5
/** Number of recent samples from which the baseline is computed. */
const SAMPLES_MAX = 100
const HOLD_OUT_MS = 3_600_000

export type ThroughputBaseline = ReturnType<typeof createThroughputBaseline>

/** @param samplesMin The number of samples required before throughput is checked. */
export function createThroughputBaseline(clock: Pick<Clock, 'monotonic'>, samplesMin: number) {
  const samples = new BoundedQueue<number>(SAMPLES_MAX)
  let droppingSinceMs: number | undefined

  function judge(shares: AlertLimits): AlertLimits | string {
    if (samples.length < samplesMin)
      return `${samples.length} of ${samplesMin} samples with traffic so far`
    const baseline = upperMedian([...samples])
    if (baseline < BASELINE_MIN_RPS)
      return `the cluster's normal is ${baseline.toFixed(1)} requests a second, below ${BASELINE_MIN_RPS}`
    return {
      critical: shares.critical * baseline,
      error: shares.error * baseline,
      warning: shares.warning * baseline,
    }
  }

  return {
    /**
     * Returns the throughput limits, or a string that explains why there are none.
     * @param shares The fractions of the baseline at which the bands begin.
     */
    limits: judge,
    /**
     * Records a sample. Zero is ignored. `dropping` marks a sample as part of a drop, which is
     * excluded from the baseline.
     */
    record(rps: number, dropping: boolean) {
      if (dropping) droppingSinceMs ??= clock.monotonic()
      else droppingSinceMs = undefined
      const isHeldOut =
        droppingSinceMs !== undefined && clock.monotonic() - droppingSinceMs < HOLD_OUT_MS
      if (rps > 0 && !isHeldOut) samples.push(rps)
    },
  }
}

/** @internal */
export function upperMedian(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b)
  return sorted[Math.floor(sorted.length / 2)] as number
}

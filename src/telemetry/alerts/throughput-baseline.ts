/**
 * A cluster's own normal throughput, against which a drop is judged.
 *
 * "5 requests a second" is nothing to worry about on an idle cluster and an outage on a busy one.
 * So the limits are shares of the median of what the cluster did lately, and there are none while
 * that is unknown (too few samples) or small (a cluster that idles).
 *
 * What is measured during a drop must not become the normal by which the drop is measured: it is
 * held out, for up to an hour. A change that lasts longer than that is the new normal.
 */
import { BoundedQueue, type Clock } from '../../base/index.ts'
import type { AlertLimits } from './thresholds.ts'

/** A cluster whose normal is below this is not judged, requests a second. */
const BASELINE_MIN_RPS = 5
/** Shares of the normal at which the bands begin. */
const DROP_SHARES: AlertLimits = { warning: 0.5, error: 0.2, critical: 0.05 }
/** Samples the normal is taken from. */
const SAMPLES_MAX = 100
const HOLD_OUT_MS = 3_600_000

export type ThroughputBaseline = ReturnType<typeof createThroughputBaseline>

/** @param samplesMin before a cluster is judged */
export function createThroughputBaseline(clock: Pick<Clock, 'monotonic'>, samplesMin: number) {
  const samples = new BoundedQueue<number>(SAMPLES_MAX)
  let droppingSinceMs: number | undefined
  let known: AlertLimits | string | undefined

  function judge(): AlertLimits | string {
    if (samples.length < samplesMin)
      return `${samples.length} of ${samplesMin} samples with traffic so far`
    const baseline = upperMedian([...samples])
    if (baseline < BASELINE_MIN_RPS)
      return `the cluster's normal is ${baseline.toFixed(1)} requests a second, below ${BASELINE_MIN_RPS}`
    return {
      critical: DROP_SHARES.critical * baseline,
      error: DROP_SHARES.error * baseline,
      warning: DROP_SHARES.warning * baseline,
    }
  }

  return {
    /** By which throughput is judged; if it is not, why not. */
    limits(): AlertLimits | string {
      known ??= judge()
      return known
    },
    /** Takes a sample; zero is none. `dropping`: it is part of a drop and held out. */
    record(rps: number, dropping: boolean) {
      if (dropping) droppingSinceMs ??= clock.monotonic()
      else droppingSinceMs = undefined
      const isHeldOut =
        droppingSinceMs !== undefined && clock.monotonic() - droppingSinceMs < HOLD_OUT_MS
      if (!(rps > 0) || isHeldOut) return
      samples.push(rps)
      known = undefined
    },
  }
}

/** @internal */
export function upperMedian(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b)
  return sorted[Math.floor(sorted.length / 2)] as number
}

/**
 * Reports a cache's activity to the unified monitor. An operation is a read or a change. Only a few
 * reads are timed. All other operations are counted when the metrics are read, so they add no
 * overhead. Failed loads count as errors, but misses do not.
 */
import type { Clock } from '../../../base/index.ts'
import { createSystemMeter } from '../../../telemetry/index.ts'

export interface CacheMeterDeps {
  readonly clock: Clock
  /** The node's name. */
  readonly systemName: string
  /** Returns the number of other nodes that have a cache. */
  peers(): number
  /** Returns the number of operations since the node started. */
  operations(): number
  readonly failures: () => number
}

export function createCacheMeter(deps: CacheMeterDeps) {
  const { clock, failures, operations, peers, systemName } = deps
  let counted = 0
  let failed = 0
  const meter = createSystemMeter(clock, {
    system: 'cache',
    systemName,
    activeConnections: peers,
    settle() {
      const [done, lost] = [operations() - counted, failures() - failed]
      counted += done
      failed += lost
      if (done > 0) meter.record(null, true, clock.monotonic(), done)
      if (lost > 0) meter.record(null, false, clock.monotonic(), lost)
    },
  })
  return {
    metrics: meter.metrics,
    lifetimeLatencies: meter.lifetimeLatencies,
    /** Records the duration of one timed operation. */
    measured(ms: number): void {
      counted++
      meter.record(ms, true)
    },
  }
}

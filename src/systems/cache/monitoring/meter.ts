/**
 * What a cache does, for the unified monitor. An operation is a read or a change. Most are counted
 * when somebody looks, so that they cost nothing; only a few reads are measured. A miss is no
 * error: errors are loads that failed.
 */
import type { Clock } from '../../../base/index.ts'
import { createSystemMeter } from '../../../telemetry/index.ts'

export interface CacheMeterDeps {
  readonly clock: Clock
  /** The node's name. */
  readonly systemName: string
  /** Other nodes with a cache. */
  peers(): number
  /** Since the start. */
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
    /** One of the operations was measured. */
    measured(ms: number): void {
      counted++
      meter.record(ms, true)
    },
  }
}

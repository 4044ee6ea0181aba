/**
 * Computes the throughput, latency and error rate of one system (RPC, publish/subscribe, queue,
 * cache or federation) from the table of measurements, as the monitoring protocol reports them. The
 * error rate and the percentiles cover the last five minutes. The lifetime values are for
 * comparison and for monotonic counters.
 */
import type { Clock, Histogram } from '../../base/index.ts'
import type { MonitoredSystem, SystemMetrics } from '../../wire/index.ts'
import { histogramOf } from '../work/durations.ts'
import type { RecentRows } from '../work/recent-rows.ts'

/**
 * The wire record of a system's metrics, plus the additional values that this implementation
 * tracks.
 */
export interface SystemReading extends SystemMetrics {
  readonly p50_latency_ms: number
  readonly operations_last_5_minutes: number
  readonly failures_last_5_minutes: number
  readonly total_operations: number
  readonly total_failures: number
  /**
   * The operations with a known outcome, which is the denominator of the error rate. Only messages
   * that are still in a queue are excluded.
   */
  readonly outcomes_last_5_minutes: number
  readonly total_outcomes: number
  readonly lifetime_error_rate_percent: number
  readonly lifetime_average_latency_ms: number
  readonly lifetime_p95_latency_ms: number
}

/** A source of readings for the unified monitor, such as a meter. */
export interface SystemSource {
  metrics(): SystemReading
}

export interface MeasuredSystem {
  readonly system: MonitoredSystem
  /** The node's name. */
  readonly systemName: string
  readonly activeConnections: () => number
  readonly operations: RecentRows
  /** The rows that have the failures and durations, if they are not those of the operations. */
  readonly outcomes?: RecentRows
}

export class SystemReader implements SystemSource {
  readonly #clock: Pick<Clock, 'wall'>
  readonly #measured: MeasuredSystem
  readonly #outcomes: RecentRows

  constructor(clock: Pick<Clock, 'wall'>, measured: MeasuredSystem) {
    this.#clock = clock
    this.#measured = measured
    this.#outcomes = measured.outcomes ?? measured.operations
  }

  metrics(): SystemReading {
    const { activeConnections, operations, outcomes, system, systemName } = this.#measured
    const recent = this.#outcomes.total()
    const ever = this.#outcomes.lifetime()
    const [failures, times] = [recent.failures ?? 0, histogramOf(recent.total)]
    const [allFailures, allTimes] = [ever.failures ?? 0, histogramOf(ever.total)]
    return {
      system_type: system,
      system_name: systemName,
      requests_per_second: operations.perSecond(),
      average_latency_ms: times.mean ?? 0,
      p50_latency_ms: times.quantile(0.5) ?? 0,
      p95_latency_ms: times.quantile(0.95) ?? 0,
      p99_latency_ms: times.quantile(0.99) ?? 0,
      error_rate_percent: percent(failures, recent.count, 0),
      active_connections: activeConnections(),
      total_operations_last_hour: operations.countOfLastHour(),
      last_updated: this.#clock.wall(),
      operations_last_5_minutes: (outcomes ? operations.total() : recent).count,
      failures_last_5_minutes: failures,
      total_operations: (outcomes ? operations.lifetime() : ever).count,
      total_failures: allFailures,
      outcomes_last_5_minutes: recent.count,
      total_outcomes: ever.count,
      lifetime_error_rate_percent: percent(allFailures, ever.count, 0),
      lifetime_average_latency_ms: allTimes.mean ?? 0,
      lifetime_p95_latency_ms: allTimes.quantile(0.95) ?? 0,
    }
  }

  /** Returns the latencies since startup in ms, for Prometheus. */
  lifetimeLatencies(): Histogram {
    return histogramOf(this.#outcomes.lifetime().total)
  }
}

/** Returns `part` as a percentage of `whole`, or `ofNothing` if `whole` is zero. */
export function percent(part: number, whole: number, ofNothing: number): number {
  return whole === 0 ? ofNothing : (100 * part) / whole
}

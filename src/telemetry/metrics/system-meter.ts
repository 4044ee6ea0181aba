/**
 * Measures the throughput, latency and error rate of one system (RPC, publish/subscribe, queue,
 * cache or federation).
 *
 *     const meter = createSystemMeter(env.clock, { system: 'rpc', systemName: 'node-a',
 *       activeConnections: () => clients.size })
 *     meter.record(endMs - startMs, true, endMs)
 *     meter.metrics().error_rate_percent
 *
 * `record` is on the hot path of every call, so it allocates nothing and accumulates each second's
 * operations before adding them to the windows. The error rate and percentiles cover the last five
 * minutes. Lifetime values are provided too, for comparison and for monotonic counters.
 */
import { type Clock, type Histogram, SlidingWindow } from '../../base/index.ts'
import type { MonitoredSystem, SystemMetrics } from '../../wire/index.ts'
import { HOUR_MS, MINUTE_MS, RECENT_MS } from './constants.ts'
import { LatencyWindow } from './latency-window.ts'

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

export interface SystemMeterInit {
  readonly system: MonitoredSystem
  /** The node's name. */
  readonly systemName: string
  readonly activeConnections: () => number
  /** Called before each read, so that pending operations can be recorded first. */
  readonly settle?: () => void
}

export interface SystemMeter extends SystemSource {
  /**
   * Records a finished operation, or several with the same duration. The duration is null if it was
   * not measured. `nowMs` is the monotonic time at the end of the measurement. Passing it saves a
   * clock read, which costs more than everything else here.
   */
  record(durationMs: number | null, ok: boolean, nowMs?: number, operations?: number): void
  /** Records a batch of successful operations that all ended within the same second as `nowMs`. */
  recordAll(durationsMs: Float64Array, nowMs: number): void
  /**
   * Returns a copy of the histogram of latencies, in ms, since startup. The monotonic exposition is
   * rendered from it.
   */
  lifetimeLatencies(): Histogram
}

const WINDOW_STEPS = 60
/** The bucket length of every window is a multiple of this. */
const SETTLE_MS = MINUTE_MS / WINDOW_STEPS

export function createSystemMeter(
  clock: Clock,
  { system, systemName, activeConnections, settle: settleOthers = () => {} }: SystemMeterInit,
): SystemMeter {
  const lastMinute = new SlidingWindow(clock, { windowMs: MINUTE_MS, buckets: WINDOW_STEPS })
  const recent = new SlidingWindow(clock, { windowMs: RECENT_MS, buckets: WINDOW_STEPS })
  const recentFailures = new SlidingWindow(clock, { windowMs: RECENT_MS, buckets: WINDOW_STEPS })
  const lastHour = new SlidingWindow(clock, { windowMs: HOUR_MS, buckets: WINDOW_STEPS })
  const latencies = new LatencyWindow(clock.monotonic())
  let operations = 0
  let failures = 0
  /**
   * The operations of the current second that have not been added to the windows yet. In each
   * window they all fall into the same bucket.
   */
  let waiting = 0
  let waitingEndMs = Number.NEGATIVE_INFINITY

  function settle(nowMs: number): void {
    if (waiting > 0) {
      const startMs = waitingEndMs - SETTLE_MS
      for (const window of [lastMinute, recent, lastHour]) window.record(waiting, startMs)
      waiting = 0
    }
    waitingEndMs = (Math.floor(nowMs / SETTLE_MS) + 1) * SETTLE_MS
  }

  return {
    record(durationMs, ok, nowMs = clock.monotonic(), times = 1) {
      if (nowMs >= waitingEndMs) settle(nowMs)
      operations += times
      waiting += times
      if (durationMs !== null) latencies.record(durationMs, nowMs, times)
      if (!ok) {
        failures += times
        recentFailures.record(times, nowMs)
      }
    },
    recordAll(durationsMs, nowMs) {
      if (nowMs >= waitingEndMs) settle(nowMs)
      operations += durationsMs.length
      waiting += durationsMs.length
      latencies.recordAll(durationsMs, nowMs)
    },
    lifetimeLatencies() {
      settleOthers()
      return latencies.lifetime()
    },
    metrics() {
      settleOthers()
      const nowMs = clock.monotonic()
      settle(nowMs)
      const late = latencies.recent(nowMs)
      const ever = latencies.lifetime()
      const recentOperations = recent.total()
      const failed = recentFailures.total()
      return {
        system_type: system,
        system_name: systemName,
        requests_per_second: (lastMinute.total() * 1000) / MINUTE_MS,
        average_latency_ms: late.mean ?? 0,
        p50_latency_ms: late.quantile(0.5) ?? 0,
        p95_latency_ms: late.quantile(0.95) ?? 0,
        p99_latency_ms: late.quantile(0.99) ?? 0,
        error_rate_percent: percent(failed, recentOperations, 0),
        active_connections: activeConnections(),
        total_operations_last_hour: lastHour.total(),
        last_updated: clock.wall(),
        operations_last_5_minutes: recentOperations,
        failures_last_5_minutes: failed,
        total_operations: operations,
        total_failures: failures,
        outcomes_last_5_minutes: recentOperations,
        total_outcomes: operations,
        lifetime_error_rate_percent: percent(failures, operations, 0),
        lifetime_average_latency_ms: ever.mean ?? 0,
        lifetime_p95_latency_ms: ever.quantile(0.95) ?? 0,
      }
    },
  }
}

/** Returns `part` as a percentage of `whole`, or `ofNothing` if `whole` is zero. */
export function percent(part: number, whole: number, ofNothing: number): number {
  return whole === 0 ? ofNothing : (100 * part) / whole
}

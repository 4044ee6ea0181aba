/**
 * Measures this node and its process every five seconds, and derives trends from the monitor's
 * history.
 *
 * Consumers such as threshold alerts register a listener. Errors thrown by the listener are logged.
 */

import type { Cancel, Env, LogScope } from '../../base/index.ts'
import type { PerformanceTrends, Trend } from '../../wire/index.ts'
import type { ClusterMeasurements } from '../alerts/records.ts'
import { logOncePer, type OncePer } from '../once-per.ts'
import { MEASURED_EVERY_MS, MINUTE_MS } from './constants.ts'
import type { ProcessProbe, ProcessReading } from './process-probe.ts'
import { percent } from './system-reading.ts'
import { TREND_RULES, type TrendRule, trendOf } from './trend.ts'
import { type KeptMetric, outcomesIn, type UnifiedMonitor } from './unified-monitor.ts'

export interface PerformanceDeps {
  readonly env: Env
  readonly monitor: UnifiedMonitor
  /** Without a probe, CPU and memory usage are unknown. */
  readonly probe?: ProcessProbe
}

type Measurements = Required<ClusterMeasurements>

export class PerformanceService {
  readonly #deps: PerformanceDeps
  readonly #log: LogScope
  readonly #failureLog: OncePer
  #latest: Measurements | undefined
  #process: ProcessReading | null = null
  #listener: (measured: Measurements) => void = () => {}
  #cancel: Cancel | undefined

  constructor(deps: PerformanceDeps) {
    const { clock, log } = deps.env
    this.#deps = deps
    this.#log = log.scope('fabric.metrics')
    this.#failureLog = logOncePer({ clock, intervalMs: MINUTE_MS })
    deps.monitor.attachCpuUsage(() => this.#latest?.cpu_usage_percent ?? null)
  }

  start(): void {
    if (this.#cancel !== undefined) return
    this.#cancel = this.#deps.env.timers.every(MEASURED_EVERY_MS, () =>
      this.#guarded('The record of the own cluster', () => this.#measure()),
    )
    this.#deps.probe?.start()
  }

  stop(): void {
    if (this.#cancel === undefined) return
    this.#cancel()
    this.#cancel = undefined
    this.#deps.probe?.stop()
  }

  /** Sets the listener for future measurements, replacing the previous one. */
  onMeasured(listener: (measured: Measurements) => void): void {
    this.#listener = listener
  }

  /** The latest measurement, or undefined before the first. */
  get latest(): Measurements | undefined {
    return this.#latest
  }

  /**
   * The process reading of the latest measurement. Null without a probe or before the first
   * measurement.
   */
  get process(): ProcessReading | null {
    return this.#process
  }

  /** Returns the trend of the last hour, from the monitor's history. */
  trend(metric: KeptMetric, rule: TrendRule): Trend {
    const points = this.#deps.monitor.timeseries(metric, 1)
    return trendOf(
      points.map(([, value]) => value),
      rule,
    )
  }

  trends(): PerformanceTrends {
    const throughput = this.trend('requests_per_second', TREND_RULES.throughput)
    const errorRate = this.trend('error_rate_percent', TREND_RULES.error_rate)
    // An idle node has no error rate in its history, which counts as stable.
    const isIdle = errorRate === 'insufficient_data' && throughput !== 'insufficient_data'
    return {
      latency_trend: this.trend('latency_ms', TREND_RULES.latency),
      throughput_trend: throughput,
      error_rate_trend: isIdle ? 'stable' : errorRate,
      resource_utilization_trend: this.trend('cpu_usage_percent', TREND_RULES.resource_utilization),
    }
  }

  #measure(): void {
    const { monitor, probe } = this.#deps
    const process = probe?.read() ?? null
    const unified = monitor.measured()
    const { performance_summary: summary } = unified
    const { failures, operations } = outcomesIn(unified)
    const measured = {
      cluster_id: monitor.links.localClusterId,
      avg_latency_ms: summary.average_cross_system_latency_ms,
      throughput_rps: summary.total_requests_per_second,
      error_rate_percent: percent(failures, operations, 0),
      health_score: 100 * unified.overall_health.health_score,
      cpu_usage_percent: process?.cpu_usage_percent ?? null,
      memory_usage_percent: process && (100 * process.rss_bytes) / process.memory_limit_bytes,
    }
    this.#process = process
    this.#latest = measured
    if (this.#log.debugOn)
      this.#log.debug(
        `record cluster=${measured.cluster_id} health=${measured.health_score} rps=${measured.throughput_rps.toFixed(2)} latency_ms=${measured.avg_latency_ms.toFixed(2)} error_percent=${measured.error_rate_percent.toFixed(2)}`,
      )
    this.#guarded('a listener of performance records', () => this.#listener(measured))
  }

  #guarded(what: string, run: () => void): void {
    try {
      run()
    } catch (error) {
      this.#failureLog.log(what, (more) =>
        this.#log.warn(`${what} failed: ${String(error)}${more}`),
      )
    }
  }
}

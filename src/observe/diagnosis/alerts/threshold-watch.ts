/**
 * Watches which of a node's figures are beyond their thresholds. Like the other watches, it only
 * supplies facts: the rule in `rules/crossed-thresholds.ts` decides whether they are a
 * problem.
 *
 * A figure covers several minutes, so it stays beyond its threshold after its problem has ended,
 * and a high latency may never be a problem at all. The acknowledgement of a threshold alert is
 * therefore a part of the fact. It lasts until the figure recovers or reaches a worse band.
 */
import type { Env, LogScope } from '../../../core/base/index.ts'
import type { AlertCause, ClusterMeasurements } from '../../../core/telemetry/index.ts'
import {
  ALERT_METRICS,
  ALERT_PRESETS,
  type AlertBand,
  type AlertLimits,
  type AlertMetric,
  type AlertThresholds,
  alertMessage,
  type BandStreaks,
  freshStreaks,
  severityRank,
  stepBand,
} from '../../../core/telemetry/index.ts'
import { createThroughputBaseline, type ThroughputBaseline } from './throughput-baseline.ts'

export interface ThresholdWatchOptions {
  /** The node whose metrics are checked. Messages name it, because its peers may be healthy. */
  readonly nodeName?: string
  /** Default: `ALERT_PRESETS.default`. */
  readonly thresholds?: AlertThresholds
  /** The number of records with traffic that make up a baseline for the throughput. */
  readonly throughputSamplesMin?: number
  /** Returns a phrase for the message, which names the largest contributor to a metric. */
  readonly contributor?: (metric: AlertMetric) => string | undefined
}

/** @param now Undefined if the figure has recovered. */
type Observer = (key: string, now: AlertCause | undefined, before: AlertCause | undefined) => void

type Acknowledged = Pick<AlertCause, 'acknowledged' | 'severity'>

const THROUGHPUT_SAMPLES_MIN = 5
/** The throughput must stay below its baseline for this many consecutive checks. */
const DROP_CHECKS = 3

export class ThresholdWatch {
  readonly #clock: Env['clock']
  readonly #log: LogScope
  readonly #options: ThresholdWatchOptions
  readonly #baseline: ThroughputBaseline
  readonly #streaks = new Map<AlertMetric, BandStreaks>()
  /** The figures that are beyond a threshold, in the order in which they reached their bands. */
  readonly #crossed = new Map<string, AlertCause>()
  readonly #observers: Observer[] = []
  readonly #remembered = new Map<string, Acknowledged & { readonly untilMs: number }>()

  constructor({ clock, log }: Pick<Env, 'clock' | 'log'>, options: ThresholdWatchOptions = {}) {
    this.#clock = clock
    this.#log = log.scope('fabric.alerting')
    this.#options = options
    const { throughputSamplesMin = THROUGHPUT_SAMPLES_MIN } = options
    this.#baseline = createThroughputBaseline(clock, throughputSamplesMin)
  }

  /** Compares the node's latest figures with their thresholds. */
  check(record: ClusterMeasurements): void {
    const { thresholds = ALERT_PRESETS.default } = this.#options
    for (const metric of ALERT_METRICS) {
      const [value, limits] = [record[metric], thresholds[metric]]
      if (typeof value !== 'number' || !Number.isFinite(value)) continue
      if (this.#log.debugOn)
        this.#log.debug(`${metric} is ${value.toFixed(1)}, and ${limits ? 'has' : 'has no'} limits`)
      if (limits === undefined) continue
      if (metric === 'throughput_rps') this.#checkThroughput(record.cluster_id, value, limits)
      else this.#step(record.cluster_id, metric, value, limits)
    }
  }

  /**
   * Records the state of a figure. Its acknowledgement carries over unless the severity has risen.
   * @param key The metric, or the id of a node that has been down for too long.
   * @param now Undefined if the figure is within its thresholds.
   */
  set(key: string, now: AlertCause | undefined): void {
    const before = this.#crossed.get(key) ?? (now && this.#recall(key))
    const isKept =
      before?.acknowledged && now && severityRank(now.severity) <= severityRank(before.severity)
    this.#store(key, isKept ? { ...now, acknowledged: before.acknowledged } : now)
  }

  list(): AlertCause[] {
    return [...this.#crossed.values()]
  }

  /** Does nothing if the alert is over or is already acknowledged. */
  acknowledge(alertId: string, by: string, note?: string): void {
    const acknowledged = { at: this.#clock.wall(), by, ...(note !== undefined && { note }) }
    for (const [key, one] of this.#crossed) {
      if (one.alert_id === alertId && !one.acknowledged) this.#store(key, { ...one, acknowledged })
    }
  }

  withdraw(alertId: string): void {
    for (const [key, { acknowledged, ...one }] of this.#crossed)
      if (one.alert_id === alertId && acknowledged) this.#store(key, one)
  }

  /** Restores an acknowledgement from before a restart, if its figure is bad within `forMs`. */
  remember(metric: string, earlier: Acknowledged, forMs: number): void {
    this.#remembered.set(metric, { ...earlier, untilMs: this.#clock.monotonic() + forMs })
  }

  /** Calls the observer with each new state of a figure that is or was beyond a threshold. */
  observe(observer: Observer): void {
    this.#observers.push(observer)
  }

  #checkThroughput(clusterId: string, value: number, shares: AlertLimits): void {
    const metric = 'throughput_rps'
    const limits = this.#baseline.limits(shares)
    if (typeof limits !== 'string') this.#step(clusterId, metric, value, limits)
    else {
      if (this.#log.debugOn)
        this.#log.debug(`Throughput of cluster ${clusterId} is not judged: ${limits}`)
      this.#streaks.delete(metric)
      this.set(metric, undefined)
    }
    const isDropping = this.#crossed.has(metric) || (this.#streaks.get(metric)?.warning ?? 0) > 0
    this.#baseline.record(value, isDropping)
  }

  #step(clusterId: string, metric: AlertMetric, value: number, limits: AlertLimits): void {
    const streaks = this.#streaks.get(metric) ?? freshStreaks()
    this.#streaks.set(metric, streaks)
    const held = this.#crossed.get(metric)
    const checks = metric === 'throughput_rps' ? DROP_CHECKS : 1
    const band = stepBand(metric, value, limits, streaks, held?.severity as AlertBand, checks)
    if (band === undefined) {
      this.set(metric, undefined)
      return
    }
    const contributor = this.#options.contributor?.(metric)
    const figure = alertMessage(metric, band, clusterId, value, this.#options.nodeName)
    this.set(metric, {
      alert_id: `${clusterId}_${metric}_${band}`,
      severity: band,
      metric,
      cluster_id: clusterId,
      node_id: null,
      current_value: value,
      threshold_value: limits[band],
      message: contributor === undefined ? figure : `${figure}: ${contributor}`,
      since: held?.severity === band ? held.since : this.#clock.wall(),
    })
  }

  #recall(key: string): Acknowledged | undefined {
    const earlier = this.#remembered.get(key)
    this.#remembered.delete(key)
    return earlier && this.#clock.monotonic() < earlier.untilMs ? earlier : undefined
  }

  #store(key: string, now: AlertCause | undefined): void {
    const before = this.#crossed.get(key)
    if (before === undefined && now === undefined) return
    if (before?.alert_id !== now?.alert_id) this.#crossed.delete(key)
    if (now !== undefined) this.#crossed.set(key, now)
    for (const observer of this.#observers) observer(key, now, before)
  }
}

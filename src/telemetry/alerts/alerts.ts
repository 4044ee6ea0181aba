/**
 * Threshold alerts. Each record of measurements is compared with the limits, and a value beyond a
 * limit starts an alert with this lifecycle:
 *
 *     firing -> acknowledged -> resolved          (or straight from firing to resolved)
 *
 * There is at most one alert per metric and cluster. While the alert lasts, its value is kept
 * current. When the severity band changes, an alert of the new band replaces it. Acknowledging an
 * alert hides it until it resolves or gets worse. It resolves automatically when the value is well
 * within the limit again.
 *
 * @example
 * const alerts = new Alerts(env, { thresholds: ALERT_PRESETS.production })
 * alerts.subscribe('notifier', (event) => notifier.handle(event))
 * alerts.check(record)                       // every few seconds, for each cluster
 * alerts.acknowledge(alertId, 'ada')
 */

import { BoundedQueue, type Env, type LogScope } from '../../base/index.ts'
import type { Alert } from '../../wire/index.ts'
import { AlertIdRequiredError, AlertNotFoundError } from './errors.ts'
import { type AlertFeed, type AlertSubscriber, createAlertFeed } from './feed.ts'
import {
  type AlertEvent,
  type AlertHistoryRecord,
  bareAlert,
  type ClusterMeasurements,
  problemOfAlert,
  severityRank,
} from './records.ts'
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
  stepBand,
} from './thresholds.ts'
import { createThroughputBaseline, type ThroughputBaseline } from './throughput-baseline.ts'

export interface AlertsOptions {
  /** The node whose metrics are checked. Messages name it, because its peers may be healthy. */
  readonly nodeName?: string
  /** Default: `ALERT_PRESETS.default`. */
  readonly thresholds?: AlertThresholds
  /**
   * Number of records with traffic required before a cluster's throughput is compared with its
   * baseline.
   */
  readonly throughputSamplesMin?: number
  /**
   * Returns a phrase that names the largest contributor to a cluster's metric. The phrase is
   * appended to the alert message.
   */
  readonly contributor?: (metric: AlertMetric, clusterId: string) => string | undefined
}

const THROUGHPUT_SAMPLES_MIN = 5
/**
 * Number of consecutive checks for which throughput must stay below the baseline before an alert
 * fires.
 */
const DROP_CHECKS = 3
const HISTORY_MAX = 1_000
/** Maximum number of clusters tracked. Beyond it, the least recently checked cluster is dropped. */
const CLUSTERS_MAX = 1_000

/** The details of an acknowledged alert. */
export type Acknowledged = Pick<
  AlertHistoryRecord,
  | 'cluster_id'
  | 'metric_name'
  | 'severity'
  | 'acknowledged_at'
  | 'acknowledged_by'
  | 'acknowledged_note'
>

type Mutable<T> = { -readonly [K in keyof T]: T[K] }
type Entry = Mutable<AlertHistoryRecord>

interface MetricState {
  readonly metric: AlertMetric
  readonly streaks: BandStreaks
  /** The metric's current alert, either firing or acknowledged. */
  alert: Entry | undefined
}

interface ClusterState {
  readonly clusterId: string
  readonly metrics: readonly MetricState[]
  readonly baseline: ThroughputBaseline
}

export class Alerts {
  readonly #env: Env
  readonly #options: AlertsOptions
  readonly #thresholds: AlertThresholds
  readonly #log: LogScope
  readonly #feed: AlertFeed
  /** The tracked clusters, least recently checked first. */
  readonly #clusters = new Map<string, ClusterState>()
  /** The firing and acknowledged alerts, oldest first. */
  readonly #live = new Map<string, Entry>()
  readonly #history = new BoundedQueue<Entry>(HISTORY_MAX)
  /** Acknowledgements from before the node restarted, by cluster and metric. */
  readonly #remembered = new Map<string, Acknowledged>()
  #rememberedUntilMs = 0

  constructor(env: Env, options: AlertsOptions = {}) {
    this.#env = env
    this.#options = options
    this.#thresholds = options.thresholds ?? ALERT_PRESETS.default
    this.#log = env.log.scope('fabric.alerting')
    this.#feed = createAlertFeed({ timers: env.timers, log: this.#log })
  }

  /**
   * Compares one record with the limits, and fires, updates, replaces or resolves alerts
   * accordingly.
   */
  check(record: ClusterMeasurements): void {
    const cluster = this.#clusterState(record.cluster_id)
    for (const state of cluster.metrics) {
      const value = record[state.metric]
      if (typeof value === 'number' && Number.isFinite(value)) this.#evaluate(cluster, state, value)
    }
  }

  /**
   * Fires an alert about a node or a problem, which lasts until it is cleared. Raising it again
   * only updates its message. Returns its id.
   */
  raise(
    about: Pick<Alert, 'severity' | 'metric_name' | 'cluster_id' | 'node_id' | 'message'> &
      Partial<Pick<Alert, 'alert_id'>>,
  ): string {
    const { alert_id = `${about.cluster_id}_${about.metric_name}_${about.node_id}` } = about
    const known = this.#live.get(alert_id)
    if (known !== undefined) {
      known.message = about.message
      return alert_id
    }
    const life = { timestamp: this.#env.clock.wall(), resolved: false, state: 'firing' } as const
    const entry: Entry = { ...about, alert_id, current_value: 1, threshold_value: 1, ...life }
    this.#live.set(alert_id, entry)
    this.#history.push(entry)
    this.#fire(entry)
    return alert_id
  }

  /** Resolves an alert that was started with `raise`. */
  clear(alertId: string): void {
    const entry = this.#live.get(alertId)
    if (entry !== undefined) this.#resolve({ alert: entry }, entry)
  }

  /**
   * Acknowledges an alert, which removes it from the active list. Repeating the call has no effect.
   * @throws {AlertIdRequiredError} If the id is empty.
   * @throws {AlertNotFoundError} If no firing or acknowledged alert has this id.
   */
  acknowledge(alertId: string, by: string, note?: string): AlertHistoryRecord {
    if (alertId === '') throw new AlertIdRequiredError()
    const entry = this.#live.get(alertId)
    if (entry === undefined) throw new AlertNotFoundError(alertId, [...this.#live.keys()])
    if (entry.state === 'firing') {
      Object.assign(entry, {
        state: 'acknowledged',
        acknowledged_at: this.#env.clock.wall(),
        acknowledged_by: by,
        ...(note !== undefined && { acknowledged_note: note }),
      })
      this.#log.info(`Alert ${alertId} acknowledged by ${by}`)
      this.#publish('acknowledged', entry)
    }
    return { ...entry }
  }

  /** Makes an acknowledged alert active again. Does nothing for any other alert. */
  withdraw(alertId: string): void {
    const entry = this.#live.get(alertId)
    if (entry?.state !== 'acknowledged') return
    delete entry.acknowledged_note
    Object.assign(entry, { state: 'firing', acknowledged_at: null, acknowledged_by: null })
    this.#log.info(`The acknowledgement of alert ${alertId} was taken back`)
    this.#publish('fired', entry)
  }

  /**
   * Restores the acknowledgements from before the node restarted. If the same condition recurs
   * within `forMs`, its alert starts as acknowledged, unless the severity is higher.
   */
  remember(acknowledged: readonly Acknowledged[], forMs: number): void {
    this.#rememberedUntilMs = this.#env.clock.monotonic() + forMs
    for (const each of acknowledged) this.#remembered.set(subjectOf(each), each)
  }

  /** The alerts that need attention, oldest first. */
  active(): readonly Alert[] {
    return [...this.#live.values()].filter(({ state }) => state === 'firing').map(bareAlert)
  }

  /** Returns the firing and acknowledged alerts, oldest first. */
  live(): readonly AlertHistoryRecord[] {
    return [...this.#live.values()].map((entry) => ({ ...entry }))
  }

  /** Returns the latest `limit` alerts in any state, newest last. */
  history(limit: number = HISTORY_MAX): readonly AlertHistoryRecord[] {
    const all = [...this.#history]
    return all.slice(Math.max(0, all.length - limit)).map((entry) => ({ ...entry }))
  }

  /**
   * Calls `subscriber` with every future event, never synchronously within `check`. Returns a
   * function that unsubscribes.
   */
  subscribe(name: string, subscriber: AlertSubscriber): () => void {
    return this.#feed.subscribe(name, subscriber)
  }

  snapshot() {
    return { history_size: this.#history.length, history_max: HISTORY_MAX }
  }

  stop(): void {
    this.#feed.stop()
  }

  #clusterState(clusterId: string): ClusterState {
    const known = this.#clusters.get(clusterId)
    this.#clusters.delete(clusterId)
    const cluster = known ?? this.#freshCluster(clusterId)
    this.#clusters.set(clusterId, cluster)
    if (this.#clusters.size > CLUSTERS_MAX) {
      const [oldest] = this.#clusters.keys()
      this.#forget(oldest as string)
    }
    return cluster
  }

  #freshCluster(clusterId: string): ClusterState {
    return {
      clusterId,
      metrics: ALERT_METRICS.map((metric) => ({
        metric,
        streaks: freshStreaks(),
        alert: undefined,
      })),
      baseline: createThroughputBaseline(
        this.#env.clock,
        this.#options.throughputSamplesMin ?? THROUGHPUT_SAMPLES_MIN,
      ),
    }
  }

  #evaluate(cluster: ClusterState, state: MetricState, value: number): void {
    if (state.metric === 'throughput_rps') this.#evaluateDrop(cluster, state, value)
    else this.#enter(cluster, state, value, this.#thresholds[state.metric], 1)
  }

  #evaluateDrop(cluster: ClusterState, state: MetricState, value: number): void {
    const limits = cluster.baseline.limits()
    if (typeof limits !== 'string') this.#enter(cluster, state, value, limits, DROP_CHECKS)
    else {
      if (this.#log.debugOn)
        this.#log.debug(`Throughput of cluster ${cluster.clusterId} is not judged: ${limits}`)
      Object.assign(state.streaks, freshStreaks())
      if (state.alert !== undefined) this.#resolve(state, state.alert)
    }
    cluster.baseline.record(value, state.alert !== undefined || state.streaks.warning > 0)
  }

  #enter(
    cluster: ClusterState,
    state: MetricState,
    value: number,
    limits: AlertLimits,
    checks: number,
  ): void {
    const { metric, streaks, alert } = state
    const band = stepBand(
      metric,
      value,
      limits,
      streaks,
      alert?.severity as AlertBand | undefined,
      checks,
    )
    if (band === undefined) {
      if (alert !== undefined) this.#resolve(state, alert)
      return
    }
    const threshold_value = limits[band]
    const contributor = this.#options.contributor?.(metric, cluster.clusterId)
    const figure = alertMessage(metric, band, cluster.clusterId, value, this.#options.nodeName)
    const message = contributor === undefined ? figure : `${figure}: ${contributor}`
    if (alert?.severity === band) {
      Object.assign(alert, { current_value: value, threshold_value, message })
      return
    }
    const entry: Entry = {
      alert_id: `${cluster.clusterId}_${metric}_${band}`,
      severity: band,
      metric_name: metric,
      current_value: value,
      threshold_value,
      cluster_id: cluster.clusterId,
      node_id: null,
      timestamp: this.#env.clock.wall(),
      message,
      resolved: false,
      state: 'firing',
    }
    if (alert === undefined) this.#recall(entry)
    else this.#takeOver(state, alert, entry)
    state.alert = entry
    this.#live.set(entry.alert_id, entry)
    this.#history.push(entry)
    if (entry.state === 'firing') this.#fire(entry)
    else this.#publish('acknowledged', entry)
  }

  /**
   * Replaces an alert whose severity band has changed. An acknowledgement carries over unless the
   * severity is higher.
   */
  #takeOver(state: MetricState, previous: Entry, next: Entry): void {
    next.replaces = previous.alert_id
    if (previous.state === 'acknowledged') this.#inherit(previous, next)
    previous.replaced_by = next.alert_id
    this.#resolve(state, previous)
  }

  /**
   * Applies an acknowledgement from before a restart, in case the condition outlasted the restart.
   */
  #recall(entry: Entry): void {
    const subject = subjectOf(entry)
    const earlier =
      this.#env.clock.monotonic() < this.#rememberedUntilMs
        ? this.#remembered.get(subject)
        : undefined
    this.#remembered.delete(subject)
    if (earlier !== undefined) this.#inherit(earlier, entry)
  }

  #inherit(
    {
      acknowledged_at = null,
      acknowledged_by = null,
      acknowledged_note: note,
      severity,
    }: Acknowledged,
    next: Entry,
  ): void {
    if (severityRank(next.severity) <= severityRank(severity)) {
      Object.assign(next, { state: 'acknowledged', acknowledged_at, acknowledged_by })
      if (note !== undefined) next.acknowledged_note = note
    }
  }

  #fire(entry: Entry): void {
    const line = `ALERT [${entry.severity.toUpperCase()}]: ${entry.message}`
    // Every node lists the problems of the whole fabric, and they should not all log an error.
    if (problemOfAlert(entry.alert_id) !== undefined) this.#log.info(line)
    else if (entry.severity === 'warning') this.#log.warn(line)
    else if (entry.severity === 'error') this.#log.error(line)
    else this.#log.critical(line)
    this.#publish('fired', entry)
  }

  #resolve(state: Pick<MetricState, 'alert'>, entry: Entry): void {
    state.alert = undefined
    this.#live.delete(entry.alert_id)
    Object.assign(entry, { resolved: true, state: 'resolved', resolved_at: this.#env.clock.wall() })
    const outcome =
      entry.replaced_by === undefined ? 'resolved' : `replaced by ${entry.replaced_by}`
    this.#log.info(
      `Alert ${entry.alert_id} ${outcome} after ${Math.round(this.#env.clock.wall() - entry.timestamp)} s`,
    )
    this.#publish('resolved', entry)
  }

  #publish(type: AlertEvent['type'], entry: Entry): void {
    this.#feed.publish({ type, alert: { ...entry } })
  }

  /** Stops tracking a cluster and resolves its alerts. */
  #forget(clusterId: string): void {
    const cluster = this.#clusters.get(clusterId)
    this.#clusters.delete(clusterId)
    for (const state of cluster?.metrics ?? [])
      if (state.alert !== undefined) this.#resolve(state, state.alert)
  }
}

function subjectOf({ cluster_id, metric_name }: Pick<Alert, 'cluster_id' | 'metric_name'>): string {
  return JSON.stringify([cluster_id, metric_name])
}

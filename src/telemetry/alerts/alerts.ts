/**
 * Threshold alerts: each record of measurements is held against the limits, and what goes beyond
 * becomes an alert with a life.
 *
 *     firing -> acknowledged -> resolved          (or straight from firing to resolved)
 *
 * There is at most one alert for a metric of a cluster. While it lasts its value is kept current;
 * when the band changes, an alert of the new band takes its place. Acknowledging hides it until it
 * is over or gets worse. It resolves by itself when the value is well back.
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
  /** The node whose figures are judged. Messages name it, because its peers may be fine. */
  readonly nodeName?: string
  /** Default: `ALERT_PRESETS.default`. */
  readonly thresholds?: AlertThresholds
  /** Records with traffic before the throughput of a cluster is judged by its own normal. */
  readonly throughputSamplesMin?: number
  /**
   * What has the largest part in the figure of a cluster, as a part of a sentence. Its alert names
   * it.
   */
  readonly contributor?: (metric: AlertMetric, clusterId: string) => string | undefined
}

const THROUGHPUT_SAMPLES_MIN = 5
/** Checks on end a drop below the normal must last before it is an alert. */
const DROP_CHECKS = 3
const HISTORY_MAX = 1_000
/** Clusters followed at once; one more, and the one heard of longest ago is forgotten. */
const CLUSTERS_MAX = 1_000

/** An alert that had somebody's attention. */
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
  /** Its alert, firing or acknowledged. */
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
  /** In order of the latest check. */
  readonly #clusters = new Map<string, ClusterState>()
  /** Firing and acknowledged ones, oldest first. */
  readonly #live = new Map<string, Entry>()
  readonly #history = new BoundedQueue<Entry>(HISTORY_MAX)
  /** Of earlier runs, by cluster and metric. */
  readonly #remembered = new Map<string, Acknowledged>()
  #rememberedUntilMs = 0

  constructor(env: Env, options: AlertsOptions = {}) {
    this.#env = env
    this.#options = options
    this.#thresholds = options.thresholds ?? ALERT_PRESETS.default
    this.#log = env.log.scope('fabric.alerting')
    this.#feed = createAlertFeed({ timers: env.timers, log: this.#log })
  }

  /** Holds one record against the limits; fires, refreshes, replaces and resolves what follows. */
  check(record: ClusterMeasurements): void {
    const cluster = this.#clusterState(record.cluster_id)
    for (const state of cluster.metrics) {
      const value = record[state.metric]
      if (typeof value === 'number' && Number.isFinite(value)) this.#judge(cluster, state, value)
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

  /** Resolves an alert that was raised. */
  clear(alertId: string): void {
    const entry = this.#live.get(alertId)
    if (entry !== undefined) this.#resolve({ alert: entry }, entry)
  }

  /**
   * Takes an alert off the active ones. Repeating it is fine and changes nothing.
   * @throws AlertIdRequiredError when the id is empty, AlertNotFoundError when no such alert is
   *   active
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

  /** Makes an acknowledged alert active again; nothing for any other. */
  withdraw(alertId: string): void {
    const entry = this.#live.get(alertId)
    if (entry?.state !== 'acknowledged') return
    delete entry.acknowledged_note
    Object.assign(entry, { state: 'firing', acknowledged_at: null, acknowledged_by: null })
    this.#log.info(`The acknowledgement of alert ${alertId} was taken back`)
    this.#publish('fired', entry)
  }

  /**
   * Takes up what was acknowledged before the node started again. When a cause shows once more
   * within `forMs`, its alert is acknowledged from the beginning, unless it is worse.
   */
  remember(acknowledged: readonly Acknowledged[], forMs: number): void {
    this.#rememberedUntilMs = this.#env.clock.monotonic() + forMs
    for (const each of acknowledged) this.#remembered.set(subjectOf(each), each)
  }

  /** The alerts that need attention, oldest first. */
  active(): readonly Alert[] {
    return [...this.#live.values()].filter(({ state }) => state === 'firing').map(bareAlert)
  }

  /** Those and the acknowledged ones, oldest first. */
  live(): readonly AlertHistoryRecord[] {
    return [...this.#live.values()].map((entry) => ({ ...entry }))
  }

  /** The latest `limit` alerts, whatever became of them, newest last. */
  history(limit: number = HISTORY_MAX): readonly AlertHistoryRecord[] {
    const all = [...this.#history]
    return all.slice(Math.max(0, all.length - limit)).map((entry) => ({ ...entry }))
  }

  /** Calls `subscriber` with every event from now on, never within `check`. Returns how to stop. */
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

  #judge(cluster: ClusterState, state: MetricState, value: number): void {
    if (state.metric === 'throughput_rps') this.#judgeDrop(cluster, state, value)
    else this.#enter(cluster, state, value, this.#thresholds[state.metric], 1)
  }

  #judgeDrop(cluster: ClusterState, state: MetricState, value: number): void {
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

  /** The band changed. An acknowledgement holds unless it got worse. */
  #takeOver(state: MetricState, previous: Entry, next: Entry): void {
    next.replaces = previous.alert_id
    if (previous.state === 'acknowledged') this.#inherit(previous, next)
    previous.replaced_by = next.alert_id
    this.#resolve(state, previous)
  }

  /** The node may have started again while the cause lasted. */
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

  /** A cluster that is not followed any more has no alerts: resolves what it had. */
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

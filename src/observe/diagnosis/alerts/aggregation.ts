/**
 * Alert aggregation: when one metric goes wrong in many places, the alerts are sent as one.
 *
 * The first alert on a metric is sent by itself. A second one within the window opens an aggregate,
 * which is sent at once. After that, alerts on that metric are only counted, and the aggregate is
 * sent once per window. A higher severity is sent at once too: an earlier warning must not delay a
 * critical alert by five minutes. An aggregate closes after a window without new alerts, or when
 * all its alerts are resolved.
 */
import type { Cancel, Env } from '../../../core/base/index.ts'
import type { AlertAggregate } from '../../../core/telemetry/index.ts'
import { bareAlert, higherSeverity, severityRank } from '../../../core/telemetry/index.ts'
import type { Alert } from '../../../core/wire/index.ts'

/**
 * What happened to an aggregate. `closed` means that it accepts no more alerts. `settled` means
 * that it was closed earlier and its last alert has now been resolved.
 */
export type AggregateNews = 'opened' | 'updated' | 'closed' | 'settled'

export interface AggregateReport {
  readonly news: AggregateNews
  readonly aggregate: AlertAggregate
  /** The channels to which the alerts would have been sent individually. */
  readonly channels: readonly string[]
  /** Whether all alerts of the aggregate are resolved. */
  readonly resolved: boolean
}

/** A handle for an aggregate. It is the same object for the aggregate's whole lifetime. */
export interface Aggregated {
  readonly id: string
  /** Returns the current state of the aggregate. */
  record(): AlertAggregate
}

/** Maximum number of clusters listed in an aggregate. */
const CLUSTERS_MAX = 1_000

type Mutable<T> = { -readonly [K in keyof T]: T[K] }

interface Group extends Aggregated {
  readonly aggregate: Mutable<AlertAggregate>
  readonly clusters: Set<string>
  readonly channels: Set<string>
  readonly unresolved: Set<string>
  readonly unattended: Set<string>
  isOpen: boolean
  hasNews: boolean
  cancelTick: Cancel
}

export class Aggregation {
  readonly #env: Pick<Env, 'clock' | 'timers'>
  readonly #windowSeconds: number
  readonly #report: (report: AggregateReport) => void
  /** The open aggregates, by metric name. */
  readonly #openGroups = new Map<string, Group>()
  /** The aggregate of each unresolved alert, by alert id. */
  readonly #groups = new Map<string, Group>()

  constructor(
    env: Pick<Env, 'clock' | 'timers'>,
    windowSeconds: number,
    report: (report: AggregateReport) => void,
  ) {
    this.#env = env
    this.#windowSeconds = windowSeconds
    this.#report = report
  }

  /**
   * Adds a new alert.
   * @param active The other active alerts.
   * @param channelsOf Returns the channels to which an alert would be sent individually.
   * @returns The aggregate that the alert joined, or undefined if it should be sent by itself.
   */
  add(
    alert: Alert,
    active: Iterable<Alert>,
    channelsOf: (alert: Alert) => readonly string[],
  ): Aggregated | undefined {
    const group = this.#openGroups.get(alert.metric_name)
    if (group !== undefined) {
      this.#count(group, alert, channelsOf(alert))
      return group
    }
    const similar = [...active].filter(
      (other) => isSimilar(alert, other, this.#windowSeconds) && !this.#groups.has(other.alert_id),
    )
    return similar.length === 0 ? undefined : this.#open(alert, similar, channelsOf)
  }

  /**
   * Marks an alert as no longer needing attention. Returns its aggregate if none of the aggregate's
   * alerts needs attention now.
   */
  attend(alertId: string): Aggregated | undefined {
    const group = this.#groups.get(alertId)
    group?.unattended.delete(alertId)
    return group?.unattended.size === 0 ? group : undefined
  }

  /** Returns the id under which an alert is sent, which is that of its aggregate if it has one. */
  sentAs(alertId: string): string {
    return this.#groups.get(alertId)?.id ?? alertId
  }

  resolve(alertId: string): void {
    const group = this.#groups.get(alertId)
    if (group === undefined) return
    this.#groups.delete(alertId)
    this.#release(group, alertId)
  }

  /** Replaces an alert in its aggregate with its successor, after the severity band has changed. */
  supersede(alertId: string, byId: string): void {
    const group = this.#groups.get(alertId)
    if (group === undefined) return
    this.#groups.delete(alertId)
    this.#groups.set(byId, group)
    group.unresolved.delete(alertId)
    group.unresolved.add(byId)
  }

  stop(): void {
    for (const group of this.#openGroups.values()) group.cancelTick()
    this.#openGroups.clear()
    this.#groups.clear()
  }

  #send(group: Group, news: AggregateNews): void {
    const { aggregate, channels, unresolved } = group
    group.hasNews = false
    group.cancelTick()
    aggregate.suppressed_until = null
    if (group.isOpen) {
      aggregate.suppressed_until = this.#env.clock.wall() + this.#windowSeconds
      group.cancelTick = this.#env.timers.after(this.#windowSeconds * 1000, () => this.#tick(group))
    }
    this.#report({
      news,
      aggregate: group.record(),
      channels: [...channels],
      resolved: unresolved.size === 0,
    })
  }

  #tick(group: Group): void {
    if (group.hasNews) this.#send(group, 'updated')
    else this.#close(group)
  }

  #close(group: Group): void {
    group.isOpen = false
    this.#openGroups.delete(group.aggregate.common_metric)
    this.#send(group, 'closed')
  }

  /**
   * Removes an alert from those that the aggregate waits for. After the last one, the aggregate is
   * closed or settled.
   */
  #release(group: Group, alertId: string): void {
    group.unattended.delete(alertId)
    group.unresolved.delete(alertId)
    if (group.unresolved.size > 0) return
    if (group.isOpen) this.#close(group)
    else this.#send(group, 'settled')
  }

  #include(group: Group, alert: Alert, channels: readonly string[]): void {
    const former = this.#groups.get(alert.alert_id)
    // The alert replaced a member of an aggregate that has since closed. Release it from that
    // aggregate, because only one aggregate is told when the alert resolves.
    if (former !== undefined && former !== group) this.#release(former, alert.alert_id)
    if (group.clusters.size < CLUSTERS_MAX) group.clusters.add(alert.cluster_id)
    group.unresolved.add(alert.alert_id)
    group.unattended.add(alert.alert_id)
    this.#groups.set(alert.alert_id, group)
    for (const channel of channels) group.channels.add(channel)
  }

  #open(
    alert: Alert,
    similar: readonly Alert[],
    channelsOf: (alert: Alert) => readonly string[],
  ): Group {
    const members = [...similar, alert].sort((a, b) => a.timestamp - b.timestamp)
    const nowSeconds = this.#env.clock.wall()
    const id = `agg_${alert.alert_id}_${Math.floor(nowSeconds)}`
    const clusters = new Set<string>()
    const group: Group = {
      id,
      record: () => ({ ...group.aggregate, affected_clusters: [...clusters] }),
      aggregate: {
        aggregation_id: id,
        alert_count: members.length,
        first_alert: bareAlert(members[0] as Alert),
        last_alert: bareAlert(alert),
        affected_clusters: [],
        common_metric: alert.metric_name,
        severity: members.map(({ severity }) => severity).reduce(higherSeverity),
        created_at: nowSeconds,
        last_updated: nowSeconds,
        suppressed_until: null,
      },
      clusters,
      channels: new Set(),
      unresolved: new Set(),
      unattended: new Set(),
      isOpen: true,
      hasNews: false,
      cancelTick: () => {},
    }
    for (const member of members) this.#include(group, member, channelsOf(member))
    this.#openGroups.set(alert.metric_name, group)
    this.#send(group, 'opened')
    return group
  }

  #count(group: Group, alert: Alert, channels: readonly string[]): void {
    const { aggregate } = group
    const isWorse = severityRank(alert.severity) > severityRank(aggregate.severity)
    this.#include(group, alert, channels)
    aggregate.alert_count++
    aggregate.last_alert = bareAlert(alert)
    aggregate.last_updated = this.#env.clock.wall()
    aggregate.severity = higherSeverity(aggregate.severity, alert.severity)
    group.hasNews = true
    if (isWorse) this.#send(group, 'updated')
  }
}

function isSimilar(alert: Alert, other: Alert, windowSeconds: number): boolean {
  const isAnother = other.alert_id !== alert.alert_id && other.metric_name === alert.metric_name
  return isAnother && Math.abs(alert.timestamp - other.timestamp) <= windowSeconds
}

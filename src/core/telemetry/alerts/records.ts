/**
 * The alert records used for subscribers and in the history. The wire format of an alert is
 * declared in the `wire` module.
 */
import { ALERT_SEVERITIES, type Alert, type AlertSeverity, type Problem } from '../../wire/index.ts'
import type { AlertFacts } from '../doctor/facts/node-facts.ts'
import type { AlertMetric } from './thresholds.ts'

/**
 * The input for alert checks: the fields of a cluster's metrics record that have thresholds. A null
 * or absent value was not measured and is ignored.
 */
export type ClusterMeasurements = { readonly cluster_id: string } & {
  readonly [M in AlertMetric]?: number | null
}

/** The present state of what an alert is about, in the form in which nodes report it as a fact. */
export interface AlertCause extends Omit<AlertFacts, 'contributor'> {
  readonly severity: AlertSeverity
  readonly node_id: string | null
}

/** An alert as it is stored in the history. */
export interface AlertHistoryRecord extends Alert {
  /** The id of the alert in another severity band that this alert replaced. */
  readonly replaces?: string
  /**
   * The id of the alert in another severity band that replaced, and thereby resolved, this alert.
   */
  readonly replaced_by?: string
}

/**
 * A change in an alert's state: it fired and needs attention, was acknowledged, or was resolved.
 */
export interface AlertEvent {
  readonly type: 'fired' | 'acknowledged' | 'resolved'
  readonly alert: AlertHistoryRecord
}

/** Returns the rank of a severity, from 0 for `info` to 4 for `emergency`. */
export function severityRank(severity: AlertSeverity): number {
  return ALERT_SEVERITIES.indexOf(severity)
}

export function higherSeverity(one: AlertSeverity, other: AlertSeverity): AlertSeverity {
  return severityRank(one) >= severityRank(other) ? one : other
}

/** Returns only the ten basic fields of an alert, without the lifecycle details. */
export function bareAlert(alert: Alert): Alert {
  const {
    alert_id,
    severity,
    metric_name,
    current_value,
    threshold_value,
    cluster_id,
    node_id,
    timestamp,
    message,
    resolved,
  } = alert
  return {
    alert_id,
    severity,
    metric_name,
    current_value,
    threshold_value,
    cluster_id,
    node_id,
    timestamp,
    message,
    resolved,
  }
}

/** Returns the id of the alert that stands for a problem while it has this severity. */
export function problemAlertId({ id, severity }: Pick<Problem, 'id' | 'severity'>): string {
  return `problem:${id}:${severity}`
}

/** Returns the id of the problem that an alert stands for, or undefined for any other alert. */
export function problemOfAlert(alertId: string): string | undefined {
  return /^problem:(.+):(?:warning|critical)$/.exec(alertId)?.[1]
}

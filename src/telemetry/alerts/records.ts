/**
 * Records of alerts: for subscribers and in the history. The wire object itself is declared in
 * wire.
 */
import { ALERT_SEVERITIES, type Alert, type AlertSeverity, type Problem } from '../../wire/index.ts'
import type { AlertMetric } from './thresholds.ts'

/**
 * What alerts are judged by: of a cluster's metrics record those fields that have thresholds. A
 * value that is null or absent was not measured, and changes nothing.
 */
export type ClusterMeasurements = { readonly cluster_id: string } & {
  readonly [M in AlertMetric]?: number | null
}

/** An alert as the history keeps it. */
export interface AlertHistoryRecord extends Alert {
  /** The alert of another band that this one took the place of. */
  readonly replaces?: string
  /** The alert of another band that took the place of this one, which was resolved by that. */
  readonly replaced_by?: string
}

/** `fired` needs somebody's attention, `acknowledged` has it, `resolved` is over. */
export interface AlertEvent {
  readonly type: 'fired' | 'acknowledged' | 'resolved'
  readonly alert: AlertHistoryRecord
}

/** Position in the order of severities: `info` 0, `emergency` 4. */
export function severityRank(severity: AlertSeverity): number {
  return ALERT_SEVERITIES.indexOf(severity)
}

export function higherSeverity(one: AlertSeverity, other: AlertSeverity): AlertSeverity {
  return severityRank(one) >= severityRank(other) ? one : other
}

/** The ten fields every alert is shown with, without its life. */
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

/**
 * PagerDuty, by its Events API v2 (developer.pagerduty.com/docs/events-api-v2-overview).
 *
 * An alert opens an incident under its own id and that of its node. A repeated alert is the same
 * incident, and resolving it does not resolve the incident of another node. Reports of several
 * nodes about the same node are one incident.
 */
import { createHash } from 'node:crypto'
import { printable } from '../../base/index.ts'
import {
  type AlertBackend,
  type AlertNotification,
  isoTime,
  refused,
} from '../../telemetry/index.ts'
import type { Alert } from '../../wire/index.ts'
import { postJson } from './http-post.ts'

/** Accounts of the EU service region set `events_url`. */
const EVENTS_URL = 'https://events.pagerduty.com/v2/enqueue'
/** PagerDuty takes 1,024; what is cut says so behind it. */
const SUMMARY_CHARACTERS_MAX = 980
const DEDUP_KEY_CHARACTERS_MAX = 255

export const pagerdutyBackend: AlertBackend = {
  keepsIncidents: true,
  send(notification, { routing_key, events_url }, signal) {
    if (typeof routing_key !== 'string' || routing_key === '')
      return Promise.resolve(refused('routing_key is required'))
    const url = typeof events_url === 'string' ? events_url : EVENTS_URL
    return postJson({ url, document: pagerdutyEvent(notification, routing_key) }, signal)
  },
}

function pagerdutyEvent(
  { action, alert, aggregate, node: teller }: AlertNotification,
  routingKey: string,
): unknown {
  const node = alert.node_id ?? teller
  const event = {
    routing_key: routingKey,
    event_action: action,
    dedup_key: dedupKey(alert.alert_id, node),
  }
  if (action === 'resolve') return event
  const payload = {
    summary: printable(alert.message, SUMMARY_CHARACTERS_MAX),
    source: node || alert.cluster_id,
    severity: SEVERITIES[alert.severity],
    timestamp: isoTime(alert.timestamp),
    class: alert.metric_name,
    custom_details: aggregate === null ? alert : { ...alert, aggregate },
  }
  return { ...event, payload }
}

function dedupKey(alertId: string, node: string | undefined): string {
  const key = node ? `${node} ${alertId}` : alertId
  return key.length <= DEDUP_KEY_CHARACTERS_MAX
    ? key
    : createHash('sha256').update(key).digest('hex')
}

/** PagerDuty knows four. */
const SEVERITIES: Readonly<Record<Alert['severity'], string>> = {
  info: 'info',
  warning: 'warning',
  error: 'error',
  critical: 'critical',
  emergency: 'critical',
}

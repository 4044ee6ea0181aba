/**
 * The PagerDuty alert channel, which uses the Events API v2
 * (developer.pagerduty.com/docs/events-api-v2-overview).
 *
 * An incident is keyed by the alert id and the node id. A repeated alert therefore maps to the same
 * incident, and resolving it does not resolve another node's incident. When several nodes report on
 * the same node, their reports form one incident.
 */
import { createHash } from 'node:crypto'
import { printable } from '../../../core/base/index.ts'
import {
  type AlertBackend,
  type AlertNotification,
  isoTime,
  refused,
} from '../../../core/telemetry/index.ts'
import type { Alert } from '../../../core/wire/index.ts'
import { postJson } from './http-post.ts'

/** The default endpoint. Accounts in the EU service region override it with `events_url`. */
const EVENTS_URL = 'https://events.pagerduty.com/v2/enqueue'
/**
 * PagerDuty accepts 1,024 characters. The rest is reserved for the note that is appended to a
 * truncated summary.
 */
const SUMMARY_CHARACTERS_MAX = 980
const DEDUP_KEY_CHARACTERS_MAX = 255

export const pagerdutyBackend: AlertBackend = {
  keepsIncidents: true,
  send(notification, { routing_key, events_url }, signal, background) {
    if (typeof routing_key !== 'string' || routing_key === '')
      return Promise.resolve(refused('routing_key is required'))
    const url = typeof events_url === 'string' ? events_url : EVENTS_URL
    return postJson(
      { url, document: pagerdutyEvent(notification, routing_key) },
      signal,
      background,
    )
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

/** Maps alert severities to the four that PagerDuty supports. */
const SEVERITIES: Readonly<Record<Alert['severity'], string>> = {
  info: 'info',
  warning: 'warning',
  error: 'error',
  critical: 'critical',
  emergency: 'critical',
}

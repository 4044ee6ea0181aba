/**
 * The Slack alert channel, which posts to an incoming webhook
 * (docs.slack.dev/messaging/sending-messages-using-incoming-webhooks).
 */

import { parsedObject } from '../../../core/base/index.ts'
import { type AlertNotification, textFor } from '../../../core/telemetry/index.ts'
import type { Alert } from '../../../core/wire/index.ts'
import { postingToWebhooks } from './http-post.ts'

export const slackBackend = postingToWebhooks((notification) => ({
  document: slackPayload(notification),
  isSuccess: (status) => status === 200,
}))

/**
 * Builds the Slack message. A templated body that is a JSON object is used as the whole message,
 * and any other templated body as its text. Without a template, the alert is sent as an attachment.
 */
function slackPayload({ alert, body, node, templated }: AlertNotification): unknown {
  if (templated) return parsedObject(body) ?? { text: body }
  return { attachments: [attachment(alert, node)] }
}

const COLOURS: Readonly<Record<Alert['severity'], string>> = {
  info: 'good',
  warning: 'warning',
  error: 'danger',
  critical: '#ff0000',
  emergency: '#ff0000',
}

function attachment(alert: Alert, node: string | undefined): unknown {
  const field = (title: string, value: string | number, short: boolean) => ({
    title,
    value: textFor('slack', String(value)),
    short,
  })
  return {
    color: COLOURS[alert.severity],
    title: textFor('slack', `${alert.severity.toUpperCase()}: ${alert.metric_name}`),
    fields: [
      field('Cluster', alert.cluster_id, true),
      ...(node ? [field('Node', node, true)] : []),
      field('Metric', alert.metric_name, true),
      field('Current Value', alert.current_value, true),
      field('Threshold', alert.threshold_value, true),
      field('Message', alert.message, false),
    ],
    ts: Math.floor(alert.timestamp),
  }
}

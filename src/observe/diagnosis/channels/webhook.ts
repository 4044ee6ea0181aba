/**
 * The generic webhook alert channel. It posts the alert's ten fields and the sending node as JSON,
 * plus the formatted subject and body if a template is configured.
 */
import type { AlertNotification, ChannelConfig } from '../../../core/telemetry/index.ts'
import { postingToWebhooks } from './http-post.ts'

export const webhookBackend = postingToWebhooks((notification, config) => ({
  document: webhookPayload(notification),
  headers: headersOf(config),
}))

/**
 * Builds the webhook payload. An aggregated notification has the same fields as a single alert,
 * plus an `aggregate` field.
 */
function webhookPayload({
  alert,
  aggregate,
  node,
  subject,
  body,
  templated,
}: AlertNotification): Record<string, unknown> {
  return {
    ...alert,
    ...(node && { reported_by: node }),
    ...(templated && { formatted_subject: subject, formatted_body: body }),
    ...(aggregate !== null && { aggregate }),
  }
}

function headersOf({ headers }: ChannelConfig): Record<string, string> {
  if (typeof headers !== 'object' || headers === null) return {}
  return Object.fromEntries(Object.entries(headers).map(([name, value]) => [name, String(value)]))
}

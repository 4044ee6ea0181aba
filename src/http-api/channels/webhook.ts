/**
 * Webhooks of one's own: the alert's ten fields and the node that sends it as JSON, with its
 * wording where a template gives one.
 */
import type { AlertNotification, ChannelConfig } from '../../telemetry/index.ts'
import { postingToWebhooks } from './http-post.ts'

export const webhookBackend = postingToWebhooks((notification, config) => ({
  document: webhookPayload(notification),
  headers: headersOf(config),
}))

/** An aggregate comes in the shape of an alert, with the aggregate itself beside it. */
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

/**
 * How an alert is worded: templates with placeholders in braces, and what is said without one.
 *
 * Values come from anywhere (a cluster names itself), so they are escaped for the place they go to
 * (text-escapes.ts), and within JSON they cannot end a string.
 */
import type { Alert } from '../../wire/index.ts'
import type { AlertBackendName, AlertTemplate } from './notification.ts'
import { textFor } from './text-escapes.ts'

const PLACEHOLDERS = [
  'severity',
  'cluster_id',
  'node',
  'metric_name',
  'current_value',
  'threshold_value',
  'message',
  'timestamp',
] as const
type Placeholder = (typeof PLACEHOLDERS)[number]

export interface Wording {
  readonly subject: string
  readonly body: string
}

/** Used by channels that name no template, and replaced by a configured one of the same id. */
export const DEFAULT_TEMPLATES: readonly AlertTemplate[] = [
  {
    template_id: 'default_console',
    name: 'Console',
    backend: 'console',
    subject_template: '{severity}: {metric_name} in cluster {cluster_id}',
    body_template: '{message}\nvalue {current_value}, limit {threshold_value}, since {timestamp}',
    metadata: {},
  },
  {
    template_id: 'default_slack',
    name: 'Slack',
    backend: 'slack',
    subject_template: '{severity}: {metric_name} in cluster {cluster_id}',
    body_template:
      '*{severity}* {message}\n`{metric_name}` is {current_value}, limit {threshold_value}, since {timestamp}',
    metadata: {},
  },
]

/**
 * The wording of an alert by a template. A body that is JSON with placeholders in its strings stays
 * JSON.
 * @param node that sends it
 */
export function render(template: AlertTemplate, alert: Alert, node = ''): Wording {
  const look = (name: Placeholder): string => textFor(template.backend, rawValue(alert, node, name))
  const inJson = isJson(template.body_template)
    ? (name: Placeholder) => JSON.stringify(look(name)).slice(1, -1)
    : look
  return {
    subject: fill(template.subject_template, look),
    body: fill(template.body_template, inJson),
  }
}

export function plainWording(backend: AlertBackendName, alert: Alert, node = ''): Wording {
  const look = (name: Placeholder): string => textFor(backend, rawValue(alert, node, name))
  return {
    subject: `ALERT: ${look('severity')} - ${look('metric_name')}`,
    body: [
      look('message'),
      '',
      `Cluster:   ${look('cluster_id')}`,
      ...(node === '' ? [] : [`Node:      ${look('node')}`]),
      `Metric:    ${look('metric_name')}`,
      `Value:     ${look('current_value')}`,
      `Threshold: ${look('threshold_value')}`,
      `Since:     ${look('timestamp')}`,
    ].join('\n'),
  }
}

function rawValue(alert: Alert, node: string, name: Placeholder): string {
  if (name === 'node') return node
  if (name === 'severity') return alert.severity.toUpperCase()
  if (name === 'timestamp') return isoTime(alert.timestamp)
  return String(alert[name])
}

const placeholder = new RegExp(`\\{(${PLACEHOLDERS.join('|')})\\}`, 'g')

/** Braces around anything else stay as they are. */
function fill(template: string, look: (name: Placeholder) => string): string {
  return template.replace(placeholder, (_, name: Placeholder) => look(name))
}

function isJson(text: string): boolean {
  if (!/^\s*[[{]/.test(text)) return false
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}

/** Unix seconds as `2026-01-31T09:05:07.042Z`. */
export function isoTime(seconds: number): string {
  return new Date(seconds * 1000).toISOString()
}

/**
 * Formats alerts, either with a template that has placeholders in braces or with a plain default.
 *
 * The values are untrusted (a cluster chooses its own name), so they are escaped for their
 * destination (text-escapes.ts). In a JSON body they cannot terminate a string.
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

/**
 * The templates for channels that specify none. A configured template with the same id overrides
 * the default.
 */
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
 * Formats an alert with a template. If the body is JSON with placeholders in its strings, the
 * result is valid JSON too.
 * @param node The sending node.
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

/** Replaces the known placeholders. Braces around any other text are left unchanged. */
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

/** Formats Unix seconds as in `2026-01-31T09:05:07.042Z`. */
export function isoTime(seconds: number): string {
  return new Date(seconds * 1000).toISOString()
}

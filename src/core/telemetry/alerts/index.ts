/**
 * The settings and records of alerts. The alerts themselves and their notifications are in
 * src/observe/diagnosis/alerts.
 */

export {
  basicEscalationPolicy,
  clusterRule,
  consoleChannel,
  severityRule,
  slackChannel,
  type WebhookChannelOptions,
  webhookChannel,
} from './channels.ts'
export type { ConfigProblem, ConfigProblemCode } from './config-reader.ts'

export {
  type AlertAggregate,
  type AlertBackend,
  type AlertBackendName,
  type AlertChannel,
  type AlertNotification,
  type AlertTemplate,
  type ChannelConfig,
  type DeliveryOutcome,
  type EscalationLevel,
  type EscalationPolicy,
  type NotifierConfig,
  type RoutingRule,
  type RuleConditions,
  refused,
} from './notification.ts'

export { NotifierConfigError, readNotifierConfig } from './read-config.ts'
export type { AlertEvent, AlertHistoryRecord, ClusterMeasurements } from './records.ts'
export { problemOfAlert } from './records.ts'
export { isoTime } from './template.ts'
export { textFor } from './text-escapes.ts'

export {
  ALERT_PRESETS,
  type AlertLimits,
  type AlertMetric,
  type AlertPreset,
  type AlertThresholds,
  figureText,
} from './thresholds.ts'

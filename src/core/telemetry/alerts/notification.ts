/**
 * The types for alert notification: destinations (channel), which alerts go where (rule), what
 * happens if an alert is not acknowledged (escalation policy), formatting (template), results
 * (delivery), and several alerts sent as one (aggregate).
 *
 * The field names appear unchanged in settings files and in the output shown to operators.
 */
import type { Background } from '../../base/index.ts'
import type { Alert, AlertSeverity } from '../../wire/index.ts'

export const ALERT_BACKENDS = [
  'email',
  'webhook',
  'slack',
  'discord',
  'pagerduty',
  'console',
  'file',
] as const
export type AlertBackendName = (typeof ALERT_BACKENDS)[number]

/**
 * The backend-specific settings of one channel. They often contain secrets, so they are never
 * logged, displayed or included in an error.
 */
export type ChannelConfig = Readonly<Record<string, unknown>>

export interface AlertChannel {
  readonly channel_id: string
  readonly backend: AlertBackendName
  readonly config: ChannelConfig
  readonly enabled: boolean
  /** Alerts with a lower severity are not sent to this channel. */
  readonly min_severity: AlertSeverity
  readonly rate_limit_per_minute: number
  /** Whether the channel is told when an alert ends. PagerDuty always is. Defaults to false. */
  readonly send_resolved?: boolean
  /** The id of the template to use. If null, `default_<backend>` is used if it exists. */
  readonly template_name: string | null
}

/** The conditions of a routing rule. An alert must meet all that are specified. */
export interface RuleConditions {
  readonly severity?: AlertSeverity | readonly AlertSeverity[]
  /** Regular expression, anchored at the start of the cluster's id. */
  readonly cluster_pattern?: string
  readonly metric_name?: string | readonly string[]
  readonly labels?: Readonly<Partial<Record<AlertLabel, string>>>
}

export const ALERT_LABELS = ['cluster_id', 'node_id', 'metric_name'] as const
export type AlertLabel = (typeof ALERT_LABELS)[number]

export interface RoutingRule {
  readonly rule_id: string
  readonly name: string
  readonly conditions: RuleConditions
  readonly target_channels: readonly string[]
  readonly escalation_policy_id: string | null
  readonly enabled: boolean
  /** Rules with a lower number are evaluated first. */
  readonly priority: number
}

/** Minutes after the alert at which each level is notified. */
export const ESCALATION_MINUTES = {
  immediate: 0,
  first: 5,
  second: 15,
  third: 30,
  final: 60,
} as const
export type EscalationLevel = keyof typeof ESCALATION_MINUTES
export const ESCALATION_LEVELS = Object.keys(ESCALATION_MINUTES) as readonly EscalationLevel[]

export interface EscalationPolicy {
  readonly policy_id: string
  readonly name: string
  /** The channels to notify at each level. */
  readonly escalation_levels: Readonly<Partial<Record<EscalationLevel, readonly string[]>>>
  /** The channels for any level that is listed with an empty array. */
  readonly default_channels: readonly string[]
  readonly enabled: boolean
}

export interface AlertTemplate {
  readonly template_id: string
  readonly name: string
  readonly backend: AlertBackendName
  readonly subject_template: string
  readonly body_template: string
  readonly metadata: Readonly<Record<string, unknown>>
}

export const NOTIFIED_PROBLEMS = ['own', 'all', 'none'] as const

export interface NotifierConfig {
  readonly enabled: boolean
  /**
   * Which problems this node sends to its channels. `own` means those that it found itself, which
   * suits a fabric in which every node has channels. `all` suits the only node that has any.
   */
  readonly problems?: (typeof NOTIFIED_PROBLEMS)[number]
  /** Alerts on the same metric within this window are sent as one aggregate. */
  readonly aggregation_window_seconds: number
  /** Escalation levels that are due later than this after the alert are skipped. */
  readonly max_escalation_seconds: number
  /** The window over which `rate_limit_per_minute` is counted. */
  readonly rate_window_seconds: number
  readonly channels: readonly AlertChannel[]
  readonly routing_rules: readonly RoutingRule[]
  readonly escalation_policies: readonly EscalationPolicy[]
  readonly templates: readonly AlertTemplate[]
}

export const DEFAULT_NOTIFIER_CONFIG: NotifierConfig = {
  enabled: true,
  problems: 'own',
  aggregation_window_seconds: 300,
  max_escalation_seconds: 3_600,
  rate_window_seconds: 60,
  channels: [],
  routing_rules: [],
  escalation_policies: [],
  templates: [],
}

/** Several alerts on one metric, sent as one. */
export interface AlertAggregate {
  readonly aggregation_id: string
  readonly alert_count: number
  readonly first_alert: Alert
  readonly last_alert: Alert
  readonly affected_clusters: readonly string[]
  readonly common_metric: string
  /** The highest severity among the alerts. */
  readonly severity: AlertSeverity
  readonly created_at: number
  readonly last_updated: number
  /**
   * No further notification is sent before this time, unless the severity rises. It is null once
   * the aggregate is closed.
   */
  readonly suppressed_until: number | null
}

/** One notification for one channel, both as formatted text and as structured data. */
export interface AlertNotification {
  readonly channel_id: string
  /** The URL of the sending node. Each node evaluates alerts independently. */
  readonly node?: string
  /**
   * `trigger` reports an alert. `resolve` ends it, and is sent only to backends that keep incidents
   * open, and to channels with `send_resolved`.
   */
  readonly action: 'trigger' | 'resolve'
  /** The alert, or the aggregate converted into an alert. */
  readonly alert: Alert
  readonly aggregate: AlertAggregate | null
  readonly subject: string
  readonly body: string
  /** Whether subject and body come from a template. */
  readonly templated: boolean
}

export interface DeliveryOutcome {
  readonly success: boolean
  /** The HTTP status or SMTP reply code, or null if there was no response. */
  readonly code: number | null
  readonly message: string | null
  /** Whether a later retry may succeed. */
  readonly retriable: boolean
  /** The retry delay that the server requested. */
  readonly retryAfterMs?: number
}

/**
 * Delivers notifications to one kind of destination. Routing rules and rate limits are handled by
 * the notifier.
 */
export interface AlertBackend {
  /** Whether the backend keeps incidents open and must be told when they are resolved. */
  readonly keepsIncidents?: boolean
  /**
   * Sends a notification. The promise must settle when `signal` aborts. A refusal or a missing
   * config value is returned as an outcome; only unexpected errors reject.
   */
  send(
    notification: AlertNotification,
    config: ChannelConfig,
    signal: AbortSignal,
    background?: Background,
  ): Promise<DeliveryOutcome>
}

/** Returns the outcome for a permanent failure, which cannot succeed until the config changes. */
export function refused(message: string): DeliveryOutcome {
  return { success: false, code: null, message, retriable: false }
}

/**
 * Routing rules select the channels and the escalation policy for an alert. This file sends
 * nothing.
 */

import type {
  AlertLabel,
  EscalationPolicy,
  RoutingRule,
  RuleConditions,
} from '../../../core/telemetry/index.ts'
import type { Alert } from '../../../core/wire/index.ts'

export interface Route {
  /** The target channels, in rule order and without duplicates. */
  readonly channels: readonly string[]
  /** The policy of the first matching rule that names an existing, enabled policy. */
  readonly policy: EscalationPolicy | null
}

export type Router = (alert: Alert) => Route

/**
 * @throws {SyntaxError} If a `cluster_pattern` is not a valid regular expression. Patterns from
 *   settings have already been validated.
 */
export function createRouter(
  rules: readonly RoutingRule[],
  policies: readonly EscalationPolicy[],
): Router {
  const policyOf = new Map(
    policies.filter(({ enabled }) => enabled).map((policy) => [policy.policy_id, policy]),
  )
  const asked = rules
    .toSorted((a, b) => a.priority - b.priority)
    .map((rule) => ({ rule, clusterPattern: anchored(rule.conditions.cluster_pattern) }))

  return (alert) => {
    const channels = new Set<string>()
    let policy: EscalationPolicy | null = null
    for (const { rule, clusterPattern } of asked) {
      if (!matches(rule, clusterPattern, alert)) continue
      for (const channel of rule.target_channels) channels.add(channel)
      policy ??= policyOf.get(rule.escalation_policy_id ?? '') ?? null
    }
    return { channels: [...channels], policy }
  }
}

export function unroutedText({ alert_id: id }: Alert): string {
  return `No routing rule sends alert ${id} anywhere: add a rule that matches it`
}

function anchored(pattern: string | undefined): RegExp | undefined {
  return pattern === undefined ? undefined : new RegExp(`^(?:${pattern})`)
}

function matches(
  { enabled, conditions }: RoutingRule,
  clusterPattern: RegExp | undefined,
  alert: Alert,
): boolean {
  return (
    enabled &&
    admits(conditions.severity, alert.severity) &&
    (clusterPattern === undefined || clusterPattern.test(alert.cluster_id)) &&
    admits(conditions.metric_name, alert.metric_name) &&
    hasLabels(conditions.labels, alert)
  )
}

function admits(wanted: string | readonly string[] | undefined, value: string): boolean {
  return (
    wanted === undefined || (typeof wanted === 'string' ? wanted === value : wanted.includes(value))
  )
}

function hasLabels(labels: RuleConditions['labels'], alert: Alert): boolean {
  return Object.entries(labels ?? {}).every(
    ([label, wanted]) => alert[label as AlertLabel] === wanted,
  )
}

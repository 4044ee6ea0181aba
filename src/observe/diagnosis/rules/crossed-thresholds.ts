/**
 * Rule for the metrics that have stayed beyond a threshold. Such a metric is never a cause, so it
 * is grouped under the problem that explains it, if there is one.
 */

import type { AlertFacts, NodeFacts, Severity } from '../../../core/telemetry/index.ts'
import {
  ALERT_LASTING_SECONDS,
  asSentence,
  type Cases,
  commands,
  duration,
  type Examination,
  type Fault,
  FIGURE_OVER_SECONDS,
  faults,
  figureText,
  isAlertMetric,
  NO_LEAD,
  rule,
  subjects,
} from '../../../core/telemetry/index.ts'

interface Crossed {
  readonly by: NodeFacts
  readonly alert: AlertFacts
}

const URGENT: ReadonlySet<string> = new Set(['critical', 'emergency'])

/** Reports one finding per metric and cluster, whichever of the cluster's nodes measured it. */
export const crossedThresholds = rule({
  code: 'alert_active',
  find: (exam: Examination): readonly Crossed[] =>
    exam.nodes.flatMap((by) =>
      by.alerts
        .filter(
          ({ contributor, metric, severity, since }) =>
            (URGENT.has(severity) || isAlertMetric(metric)) &&
            by.wall_clock - since >= ALERT_LASTING_SECONDS &&
            // Metrics cover the last few minutes, so the contributing fault may already be over.
            (contributor === undefined ||
              by.wall_clock - contributor.last_at < FIGURE_OVER_SECONDS),
        )
        .map((alert) => ({ by, alert })),
    ),
  severity: ({ alert }) => leastSeverityOf(alert),
  // Latency that no detector or rule flags is considered normal.
  minor: ({ alert }) => alert.metric === 'avg_latency_ms' || undefined,
  node: ({ by }) => by.node_id,
  subject: ({ alert }) => `${alert.metric} of cluster ${alert.cluster_id}`,
  since: ({ alert }) => alert.since,
  summary: ({ alert }) => asSentence(alert.message),
  subjects: ({ alert: { cluster_id: cluster, contributor: { function: fun } = {} } }) => [
    subjects.cluster(cluster),
    ...(fun === undefined ? [] : [subjects.function(fun)]),
  ],
  evidence: ({ alert, by }) => [alertLine(by, alert)],
  remedy: ({ alert: { alert_id: id, contributor: { function: fun } = {} } }) =>
    `${
      fun === undefined
        ? 'Run mpreg work list to see which work fails or is slow, and mpreg top to see the load of each node.'
        : NO_LEAD
    } ${commands.acknowledge(id)} silences the alert meanwhile.`,
  command: ({ alert: { contributor: { function: fun } = {} }, by }) =>
    fun === undefined ? commands.alerts(by.monitoring_url) : commands.explainFunction(fun),
  effects: effectsOf,
  cases: ({ alert }) => casesOf(alert),
  // A lost node takes several functions with it, and none of them may account for half of the
  // failures.
  parts: ({ alert: { contributor }, by }) =>
    contributor?.queues?.map(({ queue, share }) => ({
      effect: faults.deadLettersIn(by.cluster_id, queue),
      share,
    })) ??
    contributor?.shares?.map(({ function: fun, share }) => ({
      effect: faults.callsFailing(fun),
      share,
    })),
  seenAt: ({ alert: { contributor } }) =>
    contributor && (contributor.seen_at ?? [contributor.last_at]),
  alerts: ({ alert }) => [alert.alert_id],
  acknowledged: ({ alert }) => alert.acknowledged,
})

/**
 * A fixed limit cannot tell whether a function is slow by design, or whether applications call less
 * because there is less to do. The detectors compare both with past values. A node may also be busy
 * by design, so below the critical limit only the error rate counts as a fault.
 */
function leastSeverityOf({ metric, severity }: AlertFacts): Severity {
  if (metric === 'throughput_rps' || metric === 'avg_latency_ms') return 'info'
  if (URGENT.has(severity)) return 'critical'
  return metric === 'error_rate_percent' ? 'warning' : 'info'
}

function casesOf({ contributor, metric }: AlertFacts): Cases {
  if (metric === 'avg_latency_ms') return { ending: 'slow' }
  if (contributor?.is_refused) return { count: contributor.failed, ending: 'refused' }
  return { count: contributor?.failed, ...(contributor?.is_own_error && { ending: 'error' }) }
}

/** Returns the faults that link an alert to the problem behind its main contributor. */
function effectsOf({ alert, by }: Crossed): Fault[] {
  const { contributor, metric } = alert
  const { node_id: node } = by
  if (metric === 'memory_usage_percent') return [faults.memoryShort(node)]
  if (contributor?.queues !== undefined)
    return contributor.queues
      .filter(({ share }) => share >= 0.5)
      .flatMap(({ queue }) => [
        faults.deadLettersIn(by.cluster_id, queue),
        faults.failing({ kind: 'message', name: queue, operation: 'handle' }),
      ])
  if (contributor?.function === undefined) return []
  const needed = contributor.nodes ?? []
  const calls = { kind: 'call', name: contributor.function } as const
  const { ending } = casesOf(alert)
  // Calls over a broken link wait until the link is given up. Functions such as `queue_send` wait
  // for another node.
  const hasWaited =
    metric === 'avg_latency_ms' ||
    by.refusals.some(
      ({ kind, reason, subject }) =>
        kind === 'timeout' && reason === 'waited' && subject === contributor.function,
    )
  return [
    faults.callsFailing(contributor.function),
    ending === 'slow' ? faults.timingOut(calls) : faults.failing(calls),
    ...(ending === 'error' ? [] : [faults.delayed(calls)]),
    ...needed.flatMap((id) => [faults.nodeUnavailable(id), faults.linkBroken(node, id)]),
    ...(ending === 'error' ? [faults.thrown(alert.message)] : []),
    ...(contributor.is_storage ? [faults.storageFailing(node)] : []),
    ...(hasWaited && ending !== 'error' ? [faults.waitingForPeers(node)] : []),
  ]
}

function alertLine(
  { node_id: by, wall_clock: now }: NodeFacts,
  { current_value, metric, since, threshold_value }: AlertFacts,
): string {
  return `${by}: ${figureText(metric, current_value, threshold_value)}, since ${duration(now - since)} ago`
}

/**
 * Keeps one alert for each ongoing problem, so that the alert paths and the notifier give the same
 * verdict as the doctor. The alert's metric is the problem's code, which routing rules can match.
 */
import type { Cancel } from '../../base/index.ts'
import { type Alerts, problemAlertId } from '../../telemetry/index.ts'
import type { Problem } from '../../wire/index.ts'
import type { NodeProblems } from '../problems/node-problems.ts'
import { type ClusterLookup, clustersOf } from './cluster-verdicts.ts'

/** These problems already have an alert, under an id that earlier releases use too. */
const ALERTED_CODES: ReadonlySet<string> = new Set(['alert_active', 'peer_vanished'])

export function alertOnProblems(
  problems: Pick<NodeProblems, 'observeProblems'>,
  alerts: Pick<Alerts, 'acknowledge' | 'clear' | 'raise' | 'withdraw'>,
  lookup: ClusterLookup,
): Cancel {
  /** The id of each problem's current alert. It changes with the problem's severity. */
  const raised = new Map<string, string>()

  return problems.observeProblems((problem) => {
    const { acknowledged, code, id, nodes, severity, until } = problem
    const isAlerting = until === null && severity !== 'info' && !ALERTED_CODES.has(code)
    const alertId = isAlerting ? problemAlertId(problem) : undefined
    const before = raised.get(id)
    if (before !== undefined && before !== alertId) alerts.clear(before)
    if (alertId === undefined) {
      raised.delete(id)
      return
    }
    raised.set(id, alertId)
    const [cluster = lookup.ownCluster] = clustersOf(problem, lookup)
    alerts.raise({
      alert_id: alertId,
      severity,
      metric_name: code,
      cluster_id: cluster,
      node_id: nodes.length === 1 ? (nodes[0] ?? null) : null,
      message: messageOf(problem),
    })
    if (acknowledged === null) alerts.withdraw(alertId)
    else alerts.acknowledge(alertId, acknowledged.by, acknowledged.note)
  })
}

function messageOf({ remedy, summary }: Problem): string {
  return `${summary} ${remedy}`.trim()
}

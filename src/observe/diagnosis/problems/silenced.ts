/** Decides whether an active silence for planned work covers a problem. */
import type { AlertHistoryRecord } from '../../../core/telemetry/index.ts'
import type { Problem, Silence, Subject } from '../../../core/wire/index.ts'

/** A problem, or what is known of an alert. */
export type SilencedThing = Pick<Problem, 'code' | 'nodes' | 'subjects'>

/**
 * Returns the silence that covers a problem, if any. A problem that affects several nodes is
 * silenced only while all of them are. A problem that makes no node unhealthy is silenced if any
 * node or cluster that it names is.
 * @param clusterOf Returns the cluster of a node, or undefined if it is unknown.
 */
export function silenceOf(
  { code, nodes, subjects }: SilencedThing,
  running: readonly Silence[],
  clusterOf: (nodeId: string) => string | undefined,
): Silence | undefined {
  if (running.length === 0) return undefined
  const on = (subject: Silence['subject'], id: string | undefined): Silence | undefined =>
    running.find((one) => one.subject === subject && one.id === id)
  const ofNode = (id: string): Silence | undefined => on('node', id) ?? on('cluster', clusterOf(id))
  const ofKind = on('kind', code)
  if (ofKind !== undefined) return ofKind
  if (nodes.length === 0) {
    const named = subjects.map((one) =>
      one.kind === 'node' ? ofNode(one.id) : on('cluster', clusterIn(one)),
    )
    return byEnd(named).at(-1)
  }
  const each = byEnd(nodes.map(ofNode))
  return each.length === nodes.length ? each[0] : undefined
}

/** These measure calls and messages, which a fault of any node in any cluster can affect. */
const OF_WORK: readonly string[] = ['avg_latency_ms', 'error_rate_percent', 'health_score']
/** No other problem explains these. See `effectsOf` in crossed-thresholds.ts. */
const WITHOUT_CAUSE: readonly string[] = ['cpu_usage_percent', 'throughput_rps']

/**
 * Returns whether a silence could cover a threshold alert, once the alert's cause is known.
 * @param own The node that has raised the alert.
 */
export function mayCover(
  { id, subject }: Silence,
  alert: Pick<AlertHistoryRecord, 'cluster_id' | 'metric_name' | 'node_id'>,
  own: { readonly nodeId: string; readonly clusterId: string },
): boolean {
  if (OF_WORK.includes(alert.metric_name)) return true
  switch (subject) {
    case 'kind':
      return id === 'alert_active' || !WITHOUT_CAUSE.includes(alert.metric_name)
    case 'cluster':
      return id === alert.cluster_id || id === own.clusterId
    case 'node':
      return id === alert.node_id || id === own.nodeId
  }
}

/** The id of a queue is `CLUSTER/NAME`. */
function clusterIn({ id, kind }: Subject): string | undefined {
  if (kind === 'cluster') return id
  return kind === 'queue' ? id.slice(0, id.indexOf('/')) : undefined
}

function byEnd(silences: readonly (Silence | undefined)[]): readonly Silence[] {
  return silences.filter((one) => one !== undefined).sort((a, b) => a.until - b.until)
}

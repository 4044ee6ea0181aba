/** Runs the decisions that one node would make about a call, without making the call. */
import { RECENT_SECONDS, type RouteBreak, settingOf } from '../../../core/telemetry/index.ts'
import { NODE_QUESTIONS } from '../../../core/wire/index.ts'
import type { RunningFabric } from '../../host/index.ts'

export type Hop = Pick<RouteBreak, 'cluster_id' | 'node_id'>

export function ownHop({ host, nodeId }: RunningFabric): Hop {
  return { node_id: nodeId, cluster_id: host.settings.clusterId }
}

/** Adds the action that has replaced the setting behind a break at this node. */
export function withAction(
  { host }: RunningFabric,
  end: RouteBreak,
  setting = settingOf(end.reason),
): RouteBreak {
  const action = host.replacedSettings.get(setting ?? '')
  return action === undefined ? end : { ...end, action }
}

/** Returns why this node has nothing to do with a cluster, if that is so. */
export function clusterRefusal(running: RunningFabric, cluster: string): RouteBreak | undefined {
  if (running.remote.allowsCluster(cluster)) return undefined
  const isIsolated = running.host.foreign.reason === 'cluster_isolated'
  return {
    ...ownHop(running),
    reason: 'not_allowed',
    detail: cluster,
    ...(isIsolated && { is_isolated: true }),
  }
}

/** Every node on the way admits a call by the cluster that it comes from. */
export function admissionRefusal(
  running: RunningFabric,
  origin: string,
  fun: string | undefined,
): RouteBreak | undefined {
  const reason = running.remote.admission.preview(origin, fun)
  if (reason === undefined || (reason === 'rate_limited' && !hasLimitedCalls(running, origin)))
    return undefined
  return { ...ownHop(running), reason, detail: origin }
}

/** The questions of a walk use the same quota as calls, and may be all that exceeds it. */
export function hasLimitedCalls({ host }: RunningFabric, origin: string): boolean {
  const since = host.env.clock.wall() - RECENT_SECONDS
  return host.refusals.list().some((refusal) => {
    const { cluster, work = refusal.subject } = refusal.particulars ?? {}
    const isCall = refusal.kind === 'admission' || refusal.kind === 'remote_call'
    const isLimit = refusal.reason === 'rate_limited' && refusal.last_at >= since
    return isCall && isLimit && cluster === origin && !NODE_QUESTIONS.has(work)
  })
}

/** Returns why link-state routes do not get through this node, if they do not. */
export function linkStateFault(
  running: RunningFabric,
  neighbors: readonly Hop[],
): RouteBreak | undefined {
  const { linkState } = running.fabric.routing
  const { settings } = running.host
  const self = ownHop(running)
  if (linkState === undefined) return withAction(running, { ...self, reason: 'link_state_off' })
  const [foreign] = linkState.foreignAreas()
  if (foreign !== undefined) return { ...self, reason: 'foreign_area', detail: foreign.cluster_id }
  const [omitted] = linkState.unadvertised(
    neighbors.map(({ cluster_id: clusterId, node_id: nodeId }) => ({ clusterId, nodeId })),
  )
  if (omitted !== undefined) return { ...self, reason: 'link_not_advertised', detail: omitted }
  return settings.fabricLinkStateTtlSeconds <= settings.fabricLinkStateAnnounceIntervalSeconds
    ? { ...self, reason: 'link_state_expired' }
    : undefined
}

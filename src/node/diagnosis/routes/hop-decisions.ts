/** Runs the decisions that one node would make about a call, without making the call. */
import { type RouteBreak, settingOf } from '../../../core/telemetry/index.ts'
import type { RunningFabric } from '../../host/index.ts'
import type { Hop } from './hop-report.ts'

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
    reason: isIsolated ? 'cluster_isolated' : 'not_allowed',
    detail: cluster,
  }
}

/**
 * Every node on the way admits a call by the cluster that it comes from, and keeps a function that
 * its rules forbid out of its catalog.
 */
export function admissionRefusal(
  running: RunningFabric,
  origin: string,
  { fun, target }: { readonly fun?: string | undefined; readonly target: string },
): RouteBreak | undefined {
  const { policy } = running.host.visibility
  const reason = running.remote.admission.preview(origin, fun)
  if (reason !== undefined) return { ...ownHop(running), reason, detail: origin }
  if (fun === undefined || !policy.enabled || policy.source(fun, target).allowed) return undefined
  return withAction(running, { ...ownHop(running), reason: 'namespace_denied' })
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

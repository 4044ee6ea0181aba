/** What one node would do with a call for another cluster, and what it knows about the route. */
import {
  type FactsOf,
  factsOf,
  type RouteBreak,
  routeBreak,
  settingOf,
} from '../../../core/telemetry/index.ts'
import type { RunningFabric } from '../../host/index.ts'
import {
  admissionRefusal,
  clusterRefusal,
  type Hop,
  linkStateFault,
  ownHop,
  withAction,
} from './hop-decisions.ts'
import { linkRefusalOf } from './link-refusal.ts'

const { flag, listOf, number, optional, record, text } = factsOf

const hop = record({ node_id: text, cluster_id: text })

export const hopQuestion = record({
  target: text,
  /** The linked nodes from the one that asks to the one that is asked. */
  path: listOf(hop),
  /** The hops that the call would have left. Absent at its origin. */
  hops_left: optional(number),
  timeout_ms: number,
  /** The function of the call, for the nodes that admit only some. */
  fun: optional(text),
})
export type HopQuestion = FactsOf<typeof hopQuestion>

export const hopReport = record({
  /** The node that would get the call. */
  next: optional(hop),
  /** Whether `next` is on a known path, and not a guess. */
  is_planned: flag,
  is_too_far: flag,
  hops_max: number,
  /** Whether the node has a route that it could announce. A link alone is not announced. */
  has_route: flag,
  /** Why it does not announce that route to the previous node of the path. */
  withheld: optional(routeBreak),
  /** Why it rejects the routes that its neighbours announce. */
  rejected: listOf(routeBreak),
  /** Set if the next hop of its latest route has gone. */
  lost: optional(routeBreak),
  /** Set if it uses only link-state routes, so that the other routes do not matter. */
  is_link_state_only: optional(flag),
  link_state_fault: optional(routeBreak),
  /** The cluster of the next hop of its latest route. */
  last_cluster: optional(text),
  expired_seconds_ago: optional(number),
  /** The longest time for which this node lets the route live. */
  lifetime_seconds: number,
  ttl_seconds: number,
  announce_seconds: number,
  neighbors: listOf(hop),
})
export type HopReport = FactsOf<typeof hopReport>

/** A node either reports, or the walk cannot pass it. */
export type HopAnswer = { readonly report: HopReport } | { readonly end: RouteBreak }

const NEIGHBORS_MAX = 32
/** A rejection is current if it has happened within this many announce intervals. */
const REJECTED_INTERVALS = 3

/** Answers a question whose path ends at this node. This has no side effects. */
export function reportHop(running: RunningFabric, question: HopQuestion): HopAnswer {
  const { hops_left: hopsLeft = Number.POSITIVE_INFINITY, path, target } = question
  const { routing } = running.fabric
  const { settings } = running.host
  const self = ownHop(running)
  const isTarget = target === self.cluster_id
  const neighbors = routing
    .neighbors()
    .map(({ clusterId, nodeId }) => ({ node_id: nodeId, cluster_id: clusterId }))
  if (running.fabric.isDetached) return { end: { ...self, reason: 'detached' } }
  const origin = (path[0] ?? self).cluster_id
  const refusal = clusterRefusal(running, target) ?? admissionRefusal(running, origin, question.fun)
  if (refusal !== undefined) return { end: refusal }
  const isDirect = path.length === 1 && neighbors.some((one) => one.cluster_id === target)
  if (!settings.fabricRoutingEnabled && !isTarget && !isDirect)
    return { end: { ...self, reason: 'routing_off' } }

  const plan = routing.preview({
    targetCluster: target,
    visited: [...new Set(path.map((one) => one.cluster_id))],
    visitedNodes: path.map((one) => one.node_id),
    remainingHops: Math.min(settings.fabricRoutingMaxHops, hopsLeft),
  })
  const { table } = routing.routes
  const last = routing.lostRoutes.lastHop(target, table.select(target))
  const lastHop = last && { node_id: last.nodeId, cluster_id: last.clusterId }
  const lost = lastHop && lossOf(running, lastHop, neighbors)
  const next = neighbors.find((one) => one.node_id === plan.next_peer_url)
  const previous = path.at(-2)
  const withheld = previous && withheldFrom(running, target, previous)
  const expiredAgo = routing.lostRoutes.expiredSecondsAgo(target)
  const ofLinkState = linkStateFault(running, neighbors)
  const rank = (one: Hop): number =>
    2 * Number(one.cluster_id === target || one.node_id === last?.nodeId) +
    Number(one.cluster_id !== self.cluster_id)
  return {
    report: {
      ...(next && { next }),
      is_planned: plan.reason === 'ok',
      is_too_far: plan.reason !== 'ok' && plan.steps.some((one) => one.outcome === 'over_budget'),
      hops_max: settings.fabricRoutingMaxHops,
      has_route: isTarget || table.select(target) !== undefined,
      ...(withheld && { withheld }),
      rejected: rejections(running, target, neighbors).slice(0, NEIGHBORS_MAX),
      ...(lost && { lost }),
      ...(routing.linkStateMode === 'only' && { is_link_state_only: true }),
      ...(ofLinkState && { link_state_fault: ofLinkState }),
      ...(last && { last_cluster: last.clusterId }),
      ...(expiredAgo !== undefined && { expired_seconds_ago: expiredAgo }),
      lifetime_seconds: isTarget ? settings.fabricRouteTtlSeconds : table.ttlSecondsMax,
      ttl_seconds: settings.fabricRouteTtlSeconds,
      announce_seconds: settings.fabricRouteAnnounceIntervalSeconds,
      neighbors: neighbors.toSorted((a, b) => rank(b) - rank(a)).slice(0, NEIGHBORS_MAX),
    },
  }
}

function lossOf(
  running: RunningFabric,
  last: Hop,
  neighbors: readonly Hop[],
): RouteBreak | undefined {
  const { fabric, host } = running
  const peer = ownHop(running)
  // Any node of another cluster can stand in for the one that announced the route.
  const key = last.cluster_id === peer.cluster_id ? 'node_id' : 'cluster_id'
  if (neighbors.some((one) => one[key] === last[key])) return undefined
  const known = fabric.explainPeer(last.node_id)
  const detail = linkRefusalOf(host, known)
  if (detail !== undefined) return { ...last, peer, reason: 'link_refused', detail }
  const state = fabric.membership.stateOf(last.node_id)
  if (state === 'failed') return { ...last, peer, reason: 'down' }
  const hasLeft = state === 'left' || known.reconnects?.last_why === 'goodbye'
  return { ...last, peer, reason: hasLeft ? 'stopped' : 'unlinked' }
}

function withheldFrom(running: RunningFabric, target: string, peer: Hop): RouteBreak | undefined {
  const { routes } = running.fabric.routing
  const link = { ...ownHop(running), peer }
  if (routes.withdrawn.has(target)) return { ...link, reason: 'withdrawn' }
  if (peer.cluster_id === link.cluster_id) return undefined
  const refusal = routes.exportRefusal(target, peer.cluster_id)
  if (refusal !== 'export_policy' && refusal !== 'export_neighbor_policy') return undefined
  const detail = `fabric_route_export_${refusal === 'export_policy' ? 'policy' : 'neighbor_policies'}`
  return withAction(running, { ...link, reason: 'not_exported', detail }, detail)
}

function rejections(
  running: RunningFabric,
  target: string,
  neighbors: readonly Hop[],
): RouteBreak[] {
  const { routing } = running.fabric
  const { env, settings } = running.host
  const since = env.clock.wall() - REJECTED_INTERVALS * settings.fabricRouteAnnounceIntervalSeconds
  const dampened = routing.routes.table.dampened(target).flatMap(({ advertiser, reason }) => {
    const peer = neighbors.find((one) => one.cluster_id === advertiser)
    const state = reason === 'hold_down' ? 'held_down' : reason
    return peer === undefined ? [] : ({ ...ownHop(running), peer, reason: state } as const)
  })
  const refused = routing.refusedAnnouncements(target).flatMap((refusal): RouteBreak[] => {
    const peer = neighbors.find((one) => one.node_id === refusal.particulars?.node)
    if (peer === undefined || refusal.last_at < since) return []
    const link = { ...ownHop(running), peer }
    if (refusal.reason === 'signature') return [{ ...link, reason: 'unsigned' }]
    const detail = settingOf(refusal.reason)
    if (detail === undefined) return [{ ...link, reason: 'refused', detail: refusal.reason }]
    return [withAction(running, { ...link, reason: 'filtered', detail }, detail)]
  })
  return [...dampened, ...refused]
}

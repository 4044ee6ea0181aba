/**
 * The counters of route messages and the statistics of the route table, as reported in a node's
 * status.
 */
import type { RouteRefusal } from './path-vector/route-checks.ts'

export type RouteStatistics = ReturnType<typeof routeStatistics>

export type RouteCounters = ReturnType<typeof createRouteCounters>

export function createRouteCounters() {
  return {
    announcements_accepted: 0,
    announcements_rejected: 0,
    withdrawals_received: 0,
    withdrawals_applied: 0,
    hold_down_rejects: 0,
    suppression_rejects: 0,
    /** The number of expired routes that were removed. */
    routes_purged: 0,
    rejection_reasons: {} as Partial<Record<RouteRefusal, number>>,
  }
}

export function countRejection(counters: RouteCounters, reason: RouteRefusal): void {
  counters.rejection_reasons[reason] = (counters.rejection_reasons[reason] ?? 0) + 1
  if (reason === 'hold_down') counters.hold_down_rejects++
  else if (reason === 'suppressed') counters.suppression_rejects++
}

/** A destination with at least one live route. */
export interface TrackedDestination {
  readonly clusterId: string
  readonly liveRoutes: number
  readonly convergenceMs: number
}

export function routeStatistics(counters: RouteCounters, tracked: readonly TrackedDestination[]) {
  const seconds = tracked.map(({ convergenceMs }) => convergenceMs / 1000)
  return {
    ...counters,
    rejection_reasons: { ...counters.rejection_reasons },
    routes_active_total: tracked.reduce((sum, { liveRoutes }) => sum + liveRoutes, 0),
    destinations_tracked: tracked.length,
    routes_per_destination: Object.fromEntries(
      tracked.map(({ clusterId, liveRoutes }) => [clusterId, liveRoutes]),
    ),
    /**
     * The convergence time is the length of the latest series of changes of a destination's best
     * route.
     */
    convergence_seconds_avg:
      seconds.length === 0 ? 0 : seconds.reduce((sum, value) => sum + value, 0) / seconds.length,
    convergence_seconds_max: seconds.reduce((most, value) => Math.max(most, value), 0),
  }
}

/** What the metrics show of a node's routing. */
export interface RoutingFigures {
  readonly routes: { readonly statistics: RouteStatistics }
  readonly planner: {
    readonly plans_total: number
    readonly by_reason: Readonly<Partial<Record<string, number>>>
  }
}

export function noRoutingFigures(): RoutingFigures {
  return { routes: { statistics: noRouteStatistics() }, planner: { plans_total: 0, by_reason: {} } }
}

/** Returns the statistics of a node that has never received a route. */
export function noRouteStatistics(): RouteStatistics {
  return routeStatistics(createRouteCounters(), [])
}

/** Finds the routes to other clusters. Start reading at planner/planner.ts. */
export { FederationGraph } from './graph/federation-graph.ts'
export { GraphMonitor } from './graph/graph-monitor.ts'
export type { MetricSample, MetricSource } from './graph/metric-collector.ts'
export { PathInvalidation } from './graph/path-invalidation.ts'
export { PathRouter } from './graph/path-router.ts'
export { creatorOf } from './link-state/creator.ts'
export { LinkState, type LinkStateStatus } from './link-state/link-state.ts'
export type { LinkMetrics } from './neighbor.ts'
export type { DampenedRoute } from './path-vector/flap-dampening.ts'
export { LostRoutes } from './path-vector/lost-routes.ts'
export { isWithdrawal } from './path-vector/ports.ts'
export {
  type RefusalRecord as RouteRefusalRecord,
  RouteControl,
} from './path-vector/route-control.ts'
export type { RouteCandidate, RouteExplanation } from './path-vector/route-explanation.ts'
export type { PolicyDirectory, RoutePolicy } from './path-vector/route-policy.ts'
export { Planner } from './planner/planner.ts'
export { createFileKeyProvider, type KeyProvider } from './security/key-provider.ts'
export type { KeyExplanation } from './security/key-registry.ts'
export type { KeySnapshotStore } from './security/ports.ts'
export { RouteTrust } from './security/route-trust.ts'
export type { RouteStatistics } from './statistics.ts'

/**
 * The `fabric` module is the control plane. Nodes find each other, stay linked, drop departed
 * nodes, and learn the functions and subscriptions of all other nodes. The module is pure logic on
 * top of `Env`, so the same code runs on real sockets and in simulations with hundreds of nodes.
 *
 * Start reading at catalog/catalog.ts (which node offers what). Continue with peers/ (links to
 * other nodes), gossip/ and sync/ (how the catalog spreads), membership/ (which nodes are alive),
 * dialing/ (which nodes to connect to) and routing/ (how messages reach other clusters).
 */

// catalog
export { Announcer, type Offer, type Offers } from './catalog/announcer.ts'
export { createCatalog } from './catalog/catalog.ts'
export type { Catalog, CatalogChange, CatalogDeps } from './catalog/catalog-api.ts'
export type { ChangeSource } from './catalog/changes.ts'
export { ENTRIES_PER_OWNER_MAX } from './catalog/constants.ts'
export { type CatalogCounts, type DeltaDraft, deltaSize, draftDelta } from './catalog/delta.ts'
export { FunctionConflictError } from './catalog/function-conflict.ts'
export {
  type AnyEntry,
  CATALOG_KINDS,
  type CatalogEntry,
  type CatalogKey,
  type CatalogKind,
  type EntryOfKind,
  keyText,
  REMOVALS_OF,
} from './catalog/kinds.ts'
export { type CatalogPolicy, createCatalogPolicy } from './catalog/policy.ts'

// dialing
export { createConnector } from './dialing/connect-attempts.ts'
export { Dialing } from './dialing/dial-loop.ts'
export type { DialContext } from './dialing/dial-policy.ts'
export { dialUrlOf } from './dialing/dial-url.ts'
export type { DialExplanation } from './dialing/explain.ts'
export { dialFailure } from './dialing/failure-code.ts'

// gossip
export { Gossip } from './gossip/gossip.ts'
export { gossipFrame } from './gossip/message.ts'
export type { HubLinks, HubRole, HubsSnapshot, HubView } from './hub-views.ts'
// hubs
export {
  type HierarchyHub,
  type HierarchyPolicy,
  type HubLoad,
  type HubPlace,
  type HubRoute,
  type HubStrategy,
  hubRoute,
  hubRouteScore,
  hubUtilization,
  selectHub,
} from './hubs/hierarchy-rules.ts'
export { hubRole, hubSeeds } from './hubs/hub-role.ts'
export { Hubs } from './hubs/hubs.ts'
export {
  type AggregatedInterest,
  aggregateInterest,
  interestedIn,
  type PatternsOf,
} from './hubs/interest.ts'
export {
  type AssignmentStrategy,
  assignHub,
  assignmentScore,
  checkHub,
  discoverHubs,
  type HubAssignment,
  type HubCheck,
  type HubQuery,
  type HubRegistration,
  type HubTier,
  healthAfterAnswer,
  healthAfterFailure,
  isAssignmentHealthy,
  isHubExpired,
  isHubHealthy,
  type RegisteredHealth,
} from './hubs/registry-rules.ts'
export { createUnwantedTopics } from './hubs/unwanted-topics.ts'
export {
  type HubZone,
  ZONE_DEFAULTS,
  zoneDepth,
  zoneLatencyMs,
  zoneOf,
  zonePath,
} from './hubs/zones.ts'

// membership
export type { MemberState } from './membership/members.ts'
export { Membership } from './membership/membership.ts'
export type {
  FabricDirectory,
  MemberExplanation,
  MemberSummary,
  MembershipChange,
  MembershipOptions,
} from './membership/membership-api.ts'
export type { SwimLinks } from './membership/messages.ts'
export type { ProbeRecord } from './membership/probing.ts'

// peers
export type { AcceptedPeer } from './peers/accepting.ts'
export type { ConnectionEvent, ReconnectHistory } from './peers/connection-events.ts'
export type { DepartureView } from './peers/departures.ts'
export type { FederationVerdict } from './peers/federation-decision.ts'
export type { DepartureEvent } from './peers/goodbyes.ts'
export {
  type LinkView,
  type MeshLinks,
  PEER_EXTENSIONS,
  type PeerExtension,
  type PeerLink,
  type PeerSender,
} from './peers/links.ts'
export { Peers } from './peers/peers.ts'
export type { FrameHandlers, RefusalRecord, RoleHandler } from './peers/ports.ts'
export type { LocalNode } from './peers/status-frame.ts'
export type { ClusterMap, HiddenPeer, ListedPeer, MappedNode, PeerViews } from './peers/views.ts'
export type { RouteTrustSnapshot } from './route-trust-snapshot.ts'
// routing
export { FederationGraph } from './routing/graph/federation-graph.ts'
export { GraphMonitor } from './routing/graph/graph-monitor.ts'
export type { MetricSample, MetricSource } from './routing/graph/metric-collector.ts'
export { PathInvalidation } from './routing/graph/path-invalidation.ts'
export { PathRouter } from './routing/graph/path-router.ts'
export {
  type HeaderPlace,
  type HeaderRefusal,
  mayLeaveCluster,
  nextHeaders,
  originHeaders,
} from './routing/headers.ts'
export { creatorOf } from './routing/link-state/creator.ts'
export { LinkState, type LinkStateStatus } from './routing/link-state/link-state.ts'
export {
  type Destination,
  type MessageCounts,
  MessageRouter,
  type MessageRouterDeps,
  type SystemMessage,
} from './routing/message-router.ts'
export type { LinkMetrics } from './routing/neighbor.ts'
export type { DampenedRoute } from './routing/path-vector/flap-dampening.ts'
export { isWithdrawal } from './routing/path-vector/ports.ts'
export {
  type RefusalRecord as RouteRefusalRecord,
  RouteControl,
} from './routing/path-vector/route-control.ts'
export type { RouteCandidate, RouteExplanation } from './routing/path-vector/route-explanation.ts'
export type { PolicyDirectory, RoutePolicy } from './routing/path-vector/route-policy.ts'
export type { RouteStatistics } from './routing/path-vector/route-statistics.ts'
export type { Plan, PlanStep } from './routing/planner/plan.ts'
export { canForward, type PlanRequest } from './routing/planner/plan.ts'
export { Planner } from './routing/planner/planner.ts'
export { createFileKeyProvider, type KeyProvider } from './routing/security/key-provider.ts'
export type { KeyExplanation } from './routing/security/key-registry.ts'
export type { KeySnapshotStore } from './routing/security/ports.ts'
export { RouteTrust } from './routing/security/route-trust.ts'
// sync
export { Sync } from './sync/sync.ts'

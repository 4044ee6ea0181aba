/**
 * The `fabric` module is the control plane. Nodes find each other, stay linked, drop departed
 * nodes, and learn the functions and subscriptions of all other nodes. The module is pure logic on
 * top of `Env`, so the same code runs on real sockets and in simulations with hundreds of nodes.
 *
 * Start reading at catalog/catalog.ts (which node offers what). Continue with peers/ (links to
 * other nodes), gossip/ and sync/ (how the catalog spreads), membership/ (which nodes are alive)
 * and dialing/ (which nodes to connect to). Routes to other clusters are in src/federation/routing.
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

export type { HubCluster } from './hub-views.ts'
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
// routing
export {
  type Destination,
  type MessageCounts,
  type MessageLosses,
  MessageRouter,
  type MessageRouterDeps,
  type SystemMessage,
} from './message-router.ts'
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
// sync
export { Sync } from './sync/sync.ts'

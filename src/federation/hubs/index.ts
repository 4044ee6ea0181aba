/** The links between hubs and the clusters that use them. Start reading at hubs.ts. */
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
} from './hierarchy-rules.ts'
export { hubRole, hubSeeds } from './hub-role.ts'
export { Hubs } from './hubs.ts'
export {
  type AggregatedInterest,
  aggregateInterest,
  interestedIn,
  type PatternsOf,
} from './interest.ts'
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
} from './registry-rules.ts'
export { createUnwantedTopics } from './unwanted-topics.ts'
export {
  type HubZone,
  ZONE_DEFAULTS,
  zoneDepth,
  zoneLatencyMs,
  zoneOf,
  zonePath,
} from './zones.ts'

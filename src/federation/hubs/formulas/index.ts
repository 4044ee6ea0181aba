/** The formulas for hubs that the package exports. They are loaded without the running hubs. */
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
export {
  type HubZone,
  ZONE_DEFAULTS,
  zoneDepth,
  zoneLatencyMs,
  zoneOf,
  zonePath,
} from './zones.ts'

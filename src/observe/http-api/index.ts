/**
 * The http-api module is the HTTP interface of a node. It exposes what other modules measure, and
 * measures only its own responses.
 *
 * It depends on base, wire and telemetry. The node supplies everything else as
 * {@link MonitorViews}, which are plain functions that return records defined in
 * core/wire/monitoring. Start reading at service.ts (life cycle), then http.ts (conventions for
 * every path) and routes/ (one file per group of paths). prometheus/ contains the catalogue of
 * metrics and its text formats.
 */

export { LOCAL_ACTOR } from './access.ts'

export { RequestRefusal } from './errors.ts'
export type { FindHolder, FoundHolder, ShownCredentials } from './holders.ts'
export type { TokenProof } from './management/actor.ts'
export type {
  InvestigationQuestion,
  InvestigationViews,
  ReaderRights,
} from './management/investigation-views.ts'
export type { JobViews, QueueAddress } from './management/job-views.ts'
export type { FabricLogViews, LogsCaller, LogsQuestion } from './management/log-views.ts'
export type { MountedDashboard, MountPlace } from './management/mounted.ts'
export type { ProfileViews } from './management/profile-views.ts'
export { systemRowKey } from './management/routes/catalog.ts'
export type { SharedSession, SharedSessions } from './management/sessions.ts'
export type { TraceViews, UnknownTrace, WholeTrace } from './management/trace-views.ts'
export type {
  Acknowledging,
  CallStory,
  ClientsFilter,
  DeadLetterPage,
  EventViews,
  Gathered,
  LinkStateView,
  LogAsker,
  ManagementCommand,
  ManagementOrder,
  ManagementViews,
  NodeLogQuestion,
  ProblemViews,
  ResolveQuestion,
  SettingsViews,
  TimelineQuestion,
} from './management/views.ts'
export type { FurtherWork, TimeRange, WorkFilter, WorkViews } from './management/work-views.ts'
export type { NodeFigures, StoreFigures, WorkTotal } from './prometheus/figures.ts'
export { renderMetricsGuide } from './prometheus/guide.ts'
export type { ScrapedNode } from './prometheus/targets.ts'
export { bearerOf } from './secret.ts'
export {
  createMonitorService,
  type MonitorService,
  mountDashboard,
} from './service.ts'
export type { ManagementServing, MonitorServiceOptions } from './service-options.ts'
export type {
  AlertViews,
  ConfigurationView,
  EvidenceViews,
  ExplainViews,
  GraphView,
  LogViews,
  MonitorViews,
  NodeIdentity,
  SystemView,
  TransportView,
} from './views.ts'

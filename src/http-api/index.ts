/**
 * http-api: the HTTP surface of a node. It shows what others have measured, and measures nothing
 * itself but its own answers.
 *
 * It knows base, wire and telemetry. Whatever else it shows, the node hands it as
 * {@link MonitorViews}: plain functions that return records of wire/monitoring*.ts. Start reading
 * at service.ts (life cycle), then http.ts (what holds for every path) and routes/ (one file for
 * each group of paths); prometheus/ is the catalogue of metrics and its text formats.
 */

export { LOCAL_ACTOR } from './access.ts'
export { createAlertBackends } from './channels/index.ts'
export { RequestRefusal } from './errors.ts'
export type { FindHolder, FoundHolder, ShownCredentials } from './holders.ts'
export { type MountedDashboard, type MountPlace, mountDashboard } from './management/mounted.ts'
export { systemRowKey } from './management/routes/catalog.ts'
export type { SharedSession, SharedSessions } from './management/sessions.ts'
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
export type { NodeFigures, StoreFigures } from './prometheus/figures.ts'
export { renderMetricsGuide } from './prometheus/guide.ts'
export { bearerOf } from './secret.ts'
export {
  createMonitorService,
  type ManagementServing,
  type MonitorService,
  type MonitorServiceOptions,
} from './service.ts'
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

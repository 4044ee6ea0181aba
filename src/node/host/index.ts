/**
 * The host module connects the parts of one node: its functions, topics, systems, sessions and
 * links to other nodes. It neither observes nor operates the node.
 *
 * Start reading at core/node-host.ts, which exists from the node's creation, and then at
 * fabric/running-fabric.ts, which exists once the node listens.
 */

export { drained, leaveService, WORK_SECONDS_MIN } from './core/graceful-stop.ts'
export { type HostDeps, NodeHost } from './core/node-host.ts'
export { loadStorage } from './core/node-storage.ts'
export { endForRestart, RESTART_EXIT_CODE, Restart } from './core/restart.ts'
export { type GivenSettings, SettingsInForce } from './core/settings-in-force.ts'
export { AnnouncedReports } from './fabric/announced-reports.ts'
export { type DebugSnapshot, debugSnapshot } from './fabric/debug-snapshot.ts'
export type { Fabric, PeerExplanation } from './fabric/fabric.ts'
export type { LostNodes } from './fabric/lost-nodes.ts'
export { MachineCalls } from './fabric/machine-calls.ts'
export { nodeProblem } from './fabric/node-problem.ts'
export {
  ASKED_AT_ONCE_MAX,
  type Asking,
  askingInBatches,
  createAsking,
  type OwnAsking,
  reportFunction,
} from './fabric/node-queries.ts'
export { type MeasuredSnapshot, type NodeSnapshot, partsSnapshot } from './fabric/node-snapshot.ts'
export { routePolicyOf } from './fabric/route-settings.ts'
export type { RouteTrace } from './fabric/routing.ts'
export { reloadRouting, takeUpRouting } from './fabric/routing-reload.ts'
export { RunningFabric } from './fabric/running-fabric.ts'
export { createReportReader, startSelfReports, troubledNodes } from './fabric/self-report.ts'
export { HOW_REMOVED, refusalsAtCatalog, wantedBy } from './placement/recorded-refusals.ts'
export type { RemovedFunction } from './placement/removed-functions.ts'
export { unfitCandidate } from './placement/unfit-candidate.ts'
export { workerFile } from './placement/worker-file.ts'
export { createWorkerPool, type WorkerFunction, type WorkerPool } from './placement/worker-pool.ts'
export type { CallCounts } from './processes/calls/machine-call.ts'
export { ProcessesError } from './processes/errors.ts'
export { filesOf } from './processes/machine-files.ts'
export { type MachineView, machineViews } from './processes/machine-view.ts'
export {
  type Assignment,
  HEARTBEAT_MS,
  isServing,
  isSupervisedProcess,
  type MachinePorts,
  type MachineReport,
  PROCESS_VARIABLE,
  type ProcessAddresses,
  type ProcessFailure,
  type ProcessReport,
  type ProcessState,
  SUPERVISOR_VARIABLE,
  type ToProcess,
  type ToSupervisor,
  type WantedPorts,
} from './processes/messages.ts'
export { SupervisorChannel } from './processes/supervisor-channel.ts'
export { threadTimes } from './runtime/cpu-wait.ts'
export { openDescriptors } from './runtime/descriptors.ts'
export type { Machine } from './runtime/machine.ts'
export { claimPort, releasePort } from './runtime/process-ports.ts'
export { createProcessProbe } from './runtime/process-probe.ts'
export { watchRequests } from './runtime/running-requests.ts'
export { specDigest } from './runtime/spec-digest.ts'
export { standardOutput } from './runtime/standard-output.ts'
export { createStreamSink } from './runtime/stream-sink.ts'
export { createConnectionLog } from './sessions/connection-log.ts'
export { type CallOptions, createOwnCalls, type OwnCall } from './sessions/in-process-calls.ts'
export { type OwnMessage, subscribeProgram } from './sessions/in-process-subscriptions.ts'
export { connectionLimits, Listeners, mainProtocol, tlsFiles } from './sessions/listeners.ts'
export { joiningOf, type OwnSubscribeOptions, watchInProcess } from './sessions/program-presence.ts'
export { checkHooks, type PublishMiddleware } from './sessions/publish-middleware.ts'
export type { OpenSession } from './sessions/session-records.ts'
export { serveUserRequest } from './sessions/users/user-requests.ts'
export { builtins } from './systems/builtins.ts'
export { type Declarations, declarationsOf, loadSystems } from './systems/declarations.ts'
export { ApplicationQueues, type NodeQueues, type SharedMethod } from './systems/node-queues.ts'
export type { ListedTable, Systems } from './systems/systems.ts'

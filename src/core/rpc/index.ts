/**
 * The rpc module holds functions and the requests that run them. The registry holds this node's
 * functions and explains why one does not match a command. The executor turns a request into levels
 * of commands, runs them and answers. The module knows nothing about connections. Start reading at
 * execution/executor.ts.
 */

export {
  type Abortable,
  type Call,
  type Caller,
  type EncodingCall,
  originOf,
  RunningCall,
  unfollowed,
} from './call.ts'
export type { RequestOutline } from './execution/call-examples.ts'
export { failureReason } from './execution/call-examples.ts'
export { CallMeters } from './execution/call-meters.ts'
export { ErrorAnswers } from './execution/error-answers.ts'
export {
  Executor,
  type ExecutorOptions,
  type ExecutorSnapshot,
  type RunningRequest,
} from './execution/executor.ts'
export { FailedElsewhere } from './execution/failed-elsewhere.ts'
export * from './execution/following.ts'
export * from './execution/local-response.ts'
export type { CallMiddleware } from './execution/middleware.ts'
export { PartialResultSender, type Progress } from './execution/partial-results.ts'
export type { OpenCall } from './execution/run.ts'
export {
  type RequestObserver,
  type RequestSource,
  traceKeyOfRequest,
} from './execution/run-deps.ts'
export type { CallerTrust } from './forwarding/caller-names.ts'
export type {
  Placement,
  RemoteFunction,
  RemoteFunctions,
  RemotePlacement,
} from './forwarding/command-targets.ts'
export * from './forwarding/forwarder.ts'
export type { CallOutcome, LostCall } from './forwarding/forwarder-parts.ts'
export {
  type HeaderPlace,
  type HeaderRefusal,
  nextHeaders,
  originHeaders,
} from './forwarding/headers.ts'
export { forNodes, ownCall, ownCaller } from './forwarding/internal-calls.ts'
export * from './forwarding/node-call.ts'
export {
  type PlacementDecision,
  Placements,
  type WeighedEndpoint,
} from './forwarding/placement.ts'
export type { Plan, PlanStep } from './forwarding/plan.ts'
export {
  failedPlan,
  type PlanReason,
  type PlanRequest,
  type PlanStepName,
  type PlanStepOutcome,
  reasonOf,
} from './forwarding/plan.ts'
export { RelayedUser, UNPROVED_USER } from './forwarding/relayed-user.ts'
export * from './forwarding/remote-caller.ts'
export type { TenantProofs } from './forwarding/tenant-metadata.ts'
export { type FunctionNames, resolveAlias, resolveAliases } from './functions/aliases.ts'
export { safeWithArguments } from './functions/authorize.ts'
export * from './functions/builtin-functions.ts'
export * from './functions/declare-function.ts'
export * from './functions/function.ts'
export { DEFAULT_VERSION } from './functions/function.ts'
export * from './functions/mismatches.ts'
export type { Absence, Candidate, NotFoundExplanation } from './functions/not-found.ts'
export * from './functions/object-parameter.ts'
export type { ParameterInit } from './functions/parameters.ts'
export {
  type RegisteredFunction,
  RegistrationError,
  Registry,
  type Selector,
} from './functions/registry.ts'
export { withCheckedArguments, withSchemas } from './functions/schemas.ts'
export * from './functions/sharing.ts'
export { type RpcSpec, type RpcSummary, summaryOf } from './functions/spec.ts'
export { schemaOfType } from './functions/type-schema.ts'

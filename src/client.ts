/**
 * The client module, which applications use. This entry point runs in browsers: it connects with
 * the platform's own WebSocket and imports nothing from Node.js. Start reading at api.ts in
 * src/node/client, then client.ts. For the cluster client, see cluster/cluster-api.ts there.
 */

import { connectOptions } from './core/client/check-options.ts'
import type { Api, WhereNamed } from './core/client/contract/api-types.ts'
import type { Contract } from './core/client/contract/contract.ts'
import type { ClientOptions } from './core/client/options.ts'
import { dialNativeWebSocket } from './core/transport/browser.ts'
import type { Client, Functions } from './node/client/api.ts'
import { connectWith } from './node/client/client.ts'
import { connectClusterWith } from './node/client/cluster/cluster.ts'
import type { ClusterClient, ClusterClientOptions } from './node/client/cluster/cluster-api.ts'
import type { TypedClient, TypedClusterClient } from './node/client/typed-client.ts'

export type {
  CacheAnswer,
  CachedCounter,
  CachedList,
  CachedMap,
  CachedQueue,
  CachedSet,
  CachedSortedSet,
  CacheKey,
  CacheOptions,
  CachePutOptions,
  ClientCache,
} from './cache/client/cache-api.ts'
export { createClientCoordination } from './coordination/client/coordination.ts'
export type { ResultStream, StandardSchema } from './core/base/index.ts'
export {
  type Coordination,
  type HeldLease,
  type Leader,
  type LeaseOptions,
  LockTimeoutError,
  type Member,
  type PresenceEvent,
  type PresenceWatch,
  type SharedChange,
  type SharedValue,
  topic,
  topicSegment,
  type User,
  type WatchOptions,
  type WatchPresenceOptions,
} from './core/base/index.ts'
export type { TokenSource } from './core/client/auth-token.ts'
export type { Api, Defaults } from './core/client/contract/api-types.ts'
export { type Contract, defineContract } from './core/client/contract/contract.ts'
export * from './core/client/errors.ts'
export type { MessageHeaders } from './core/client/headers.ts'
export type {
  CallOptions,
  ClientOptions,
  ClientState,
  ClientStats,
  ClusterCallOptions,
  Dial,
  Repeatable,
  RequestOptions,
  Response,
  StreamOptions,
} from './core/client/options.ts'
export type {
  Message,
  MessageOf,
  SubscribeOptions,
  Subscription,
} from './core/client/topics/subscription.ts'
export type { TracedCall } from './core/client/traced-call.ts'
export {
  AccessDeniedError,
  InvalidUrlError,
  MessageTooLargeError,
  ProtocolViolationError,
  SendBufferFullError,
  SlowConsumerError,
  TransportConnectionError,
  TransportError,
  TransportTimeoutError,
} from './core/transport/browser.ts'
export type { Gap, ProgramName } from './core/wire/browser.ts'
export {
  type CommandInit,
  CoordinationDeniedError,
  CoordinationInputError,
  EncodingError,
  float,
  HandlerTimeoutError,
  HistoryGoneError,
  InvalidOptionError,
  MpregError,
  NoMajorityError,
  OutcomeUnknownError,
  RawJson,
  type RestoredError,
  RpcError,
  SchemaError,
  type SchemaIssue,
  type TraceHop,
  type WaitFor,
  type WaitTarget,
} from './core/wire/browser.ts'
export type { Backoff } from './jobs/client/backoff.ts'
export type { Batch, BatchHandler, ConsumeBatchOptions } from './jobs/client/batch-consumer.ts'
export type { ConsumeOptions, Consumer } from './jobs/client/consumer-api.ts'
export { aroundWork } from './jobs/client/hooks/around-work.ts'
export {
  type WorkHook,
  WorkHookError,
  type WorkInfo,
  type WorkOutcome,
} from './jobs/client/hooks/hook-api.ts'
export type {
  FailedJob,
  Job,
  JobDependency,
  JobId,
  JobListing,
  JobOwner,
  JobStatus,
  JobWaitOptions,
  JobWatchOptions,
  SubmitOptions,
} from './jobs/client/job-api.ts'
export {
  JobCancelledError,
  JobError,
  JobExpiredError,
  JobFailedError,
  JobNotFoundError,
  JobRemovedError,
} from './jobs/client/job-errors.ts'
export { JobResultError } from './jobs/client/job-message.ts'
export type {
  DeadMessage,
  DeclaredQueue,
  ListedMessage,
  ListedQueue,
  QueueManagement,
  QueueOptions,
  RouteOptions,
  ScheduleOptions,
} from './jobs/client/management-api.ts'
export {
  JobOutputError,
  type OutputEvent,
  type OutputWriter,
} from './jobs/client/output/output-api.ts'
export type { SendOptions } from './jobs/client/queue-sender.ts'
export type { QueuedMessage } from './jobs/client/queued-message.ts'
export type {
  LibraryTransaction,
  SqlTemplateTransaction,
  SqlTransaction,
} from './jobs/client/transaction-forms.ts'
export type {
  EventEffect,
  ForkPlan,
  JobAttempt,
  JobDetails,
  JobPage,
  JobQuery,
  JobSignal,
  JobStep,
  ListedJob,
  ListedRun,
  RunPage,
  RunQuery,
  StepLimit,
  Tags,
} from './jobs/wire/browser.ts'
export type {
  EventOptions,
  Events,
  NamedEvent,
  SentEvent,
  Trigger,
  TriggerOptions,
} from './jobs/workflows/event-api.ts'
export type {
  ForkOptions,
  RunHandle,
  RunListing,
  StartOptions,
  StartOrSignalOptions,
  WorkflowClient,
  WorkflowHandle,
  WorkflowScheduleOptions,
} from './jobs/workflows/start-api.ts'
export type {
  ChildOptions,
  Continuation,
  EndedRun,
  EventRunContext,
  RunContext,
  SleepTime,
  Step,
  StepJobOptions,
  StepLimits,
  StepOptions,
  WaitOptions,
  WorkflowOptions,
  WorkflowRun,
  Workflows,
  WorkflowWorker,
} from './jobs/workflows/workflow-api.ts'
export {
  CancelledError,
  RunRequestError,
  StepFailedError,
  WorkflowCrashError,
  WorkflowDefinitionError,
  WorkflowNotFoundError,
} from './jobs/workflows/workflow-errors.ts'
export type { Anywhere } from './node/client/anywhere.ts'
export type { Client, Functions } from './node/client/api.ts'
export { connectWith } from './node/client/client.ts'
export { connectClusterWith } from './node/client/cluster/cluster.ts'
export type {
  ClusterClient,
  ClusterClientOptions,
  ClusterClientStats,
  ClusterRequestOptions,
  EndpointExplanation,
  SummaryRedirect,
} from './node/client/cluster/cluster-api.ts'
export type { EndpointScore } from './node/client/cluster/endpoint-score.ts'
export {
  collectTopicMetrics,
  type ForwardOptions,
  forwardTopics,
  subscribeToLogs,
  type TopicMetrics,
  type TopicMetricsCollector,
} from './node/client/topic-helpers.ts'
export type { TypedClient, TypedClusterClient } from './node/client/typed-client.ts'

/**
 * Connects to a node. The client takes its types from the contract, and validates events and queue
 * messages against it.
 * @throws {TransportError} If the connection cannot be established.
 */
export function connect<C extends Contract>(
  options: ClientOptions & { readonly contract: C },
): Promise<TypedClient<C>>
/**
 * Connects to a node. The client takes its types from an {@link Api}: `connect<Shop>(url)`.
 * @throws {TransportError} If the connection cannot be established.
 */
export function connect<A extends Api = never>(
  target: WhereNamed<NoInfer<A>, string | ClientOptions>,
): Promise<TypedClient<NoInfer<A>>>
/**
 * Connects to the node at a `ws:` or `wss:` URL.
 * @throws {TransportError} If the connection cannot be established.
 */
export function connect<F = Functions>(target: string | ClientOptions): Promise<Client<F>>
export async function connect(target: string | ClientOptions, second?: unknown): Promise<unknown> {
  return connectWith(dialNativeWebSocket, connectOptions(target, second))
}

/**
 * Connects to a cluster. The client takes its types from the contract, and validates events and
 * queue messages against it.
 * @throws {NotConnectedError} If no seed node can be reached.
 */
export function connectCluster<C extends Contract>(
  options: ClusterClientOptions & { readonly contract: C },
): Promise<TypedClusterClient<C>>
/**
 * Connects to a cluster. The client takes its types from an {@link Api}: `connectCluster<Shop>({
 * seeds })`.
 * @throws {NotConnectedError} If no seed node can be reached.
 */
export function connectCluster<A extends Api = never>(
  options: WhereNamed<NoInfer<A>, ClusterClientOptions>,
): Promise<TypedClusterClient<NoInfer<A>>>
/**
 * Connects to a cluster, given the `ws:` or `wss:` URLs of some of its nodes.
 * @throws {NotConnectedError} If no seed node can be reached.
 */
export function connectCluster<F = Functions>(
  options: ClusterClientOptions,
): Promise<ClusterClient<F>>
export function connectCluster(options: ClusterClientOptions): Promise<unknown> {
  return connectClusterWith(dialNativeWebSocket, options)
}

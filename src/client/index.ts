/**
 * The client module, which applications use. This entry point runs in browsers: it connects with
 * the platform's own WebSocket and imports nothing from Node.js. Start reading at api.ts, then
 * client.ts. For the cluster client, see cluster-api.ts.
 */
import { dialNativeWebSocket } from '../transport/browser.ts'
import type { Client, Functions } from './api.ts'
import { connectOptions } from './check-options.ts'
import { connectWith } from './client.ts'
import { connectClusterWith } from './cluster/cluster.ts'
import type { ClusterClient, ClusterClientOptions } from './cluster/cluster-api.ts'
import type { Api, DefaultsName, WhereNamed, WithDefaults } from './contract/api-types.ts'
import type { Contract } from './contract/contract.ts'
import type { TypedClient, TypedClusterClient } from './contract/typed-client.ts'
import type { ClientOptions } from './options.ts'

export type { ResultStream, StandardSchema } from '../base/index.ts'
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
} from '../base/index.ts'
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
} from '../transport/browser.ts'
export type {
  ForkPlan,
  Gap,
  JobAttempt,
  JobDetails,
  JobPage,
  JobQuery,
  JobSignal,
  JobStep,
  ListedJob,
  ProgramName,
} from '../wire/browser.ts'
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
  type StepLimit,
  type TraceHop,
  type WaitFor,
  type WaitTarget,
} from '../wire/browser.ts'
export type { Anywhere } from './anywhere.ts'
export type { Client, Functions } from './api.ts'
export type { TokenSource } from './auth-token.ts'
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
} from './cache/cache-api.ts'
export { connectWith } from './client.ts'
export { connectClusterWith } from './cluster/cluster.ts'
export type {
  ClusterClient,
  ClusterClientOptions,
  ClusterClientStats,
  ClusterRequestOptions,
  EndpointExplanation,
  SummaryRedirect,
} from './cluster/cluster-api.ts'
export type { EndpointScore } from './cluster/endpoint-score.ts'
export type { Api, Defaults } from './contract/api-types.ts'
export { type Contract, defineContract } from './contract/contract.ts'
export type { TypedClient, TypedClusterClient } from './contract/typed-client.ts'
export { createClientCoordination } from './coordination.ts'
export * from './errors.ts'
export type { MessageHeaders } from './headers.ts'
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
} from './options.ts'
export { JobOutputError, type OutputEvent, type OutputWriter } from './output/output-api.ts'
export type { Backoff } from './queue/backoff.ts'
export type { Batch, BatchHandler, ConsumeBatchOptions } from './queue/batch-consumer.ts'
export type { ConsumeOptions, Consumer } from './queue/consumer-api.ts'
export type {
  FailedJob,
  Job,
  JobDependency,
  JobId,
  JobListing,
  JobOwner,
  JobStatus,
  JobWaitOptions,
  SubmitOptions,
} from './queue/job-api.ts'
export {
  JobCancelledError,
  JobError,
  JobExpiredError,
  JobFailedError,
  JobNotFoundError,
  JobRemovedError,
} from './queue/job-errors.ts'
export { JobResultError } from './queue/job-message.ts'
export type {
  DeadMessage,
  DeclaredQueue,
  ListedMessage,
  ListedQueue,
  QueueManagement,
  QueueOptions,
  RouteOptions,
  ScheduleOptions,
} from './queue/management-api.ts'
export type { SendOptions } from './queue/queue-sender.ts'
export type { QueuedMessage } from './queue/queued-message.ts'
export type {
  LibraryTransaction,
  SqlTemplateTransaction,
  SqlTransaction,
} from './queue/transaction-forms.ts'
export type { Message, MessageOf, SubscribeOptions, Subscription } from './topics/subscription.ts'
export {
  collectTopicMetrics,
  type ForwardOptions,
  forwardTopics,
  subscribeToLogs,
  type TopicMetrics,
  type TopicMetricsCollector,
} from './topics/topic-helpers.ts'
export type { TracedCall } from './traced-call.ts'
export type {
  ForkOptions,
  RunHandle,
  StartOptions,
  StartOrSignalOptions,
  WorkflowClient,
  WorkflowHandle,
  WorkflowScheduleOptions,
} from './workflows/start-api.ts'
export type {
  ChildOptions,
  Continuation,
  EndedRun,
  RunContext,
  Step,
  StepJobOptions,
  StepOptions,
  WaitOptions,
  WorkflowOptions,
  WorkflowRun,
  Workflows,
  WorkflowWorker,
} from './workflows/workflow-api.ts'
export {
  CancelledError,
  RunRequestError,
  StepFailedError,
  WorkflowCrashError,
  WorkflowDefinitionError,
  WorkflowNotFoundError,
} from './workflows/workflow-errors.ts'

/**
 * Connects to a node. The client takes its types from the contract, and validates events and queue
 * messages against it.
 * @throws {TransportError} If the connection cannot be established.
 */
export function connect<C extends Contract, D extends DefaultsName = undefined>(
  options: ClientOptions & { readonly contract: C; readonly defaults?: D },
): Promise<TypedClient<WithDefaults<C, D>>>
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
export function connectCluster<C extends Contract, D extends DefaultsName = undefined>(
  options: ClusterClientOptions & { readonly contract: C; readonly defaults?: D },
): Promise<TypedClusterClient<WithDefaults<C, D>>>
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

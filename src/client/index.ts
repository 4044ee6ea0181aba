/**
 * client: what applications use. This entry runs in browsers: it dials with the platform's own WebSocket and imports nothing of Node.js.
 * Start at api.ts, then client.ts; cluster-api.ts for a client of many nodes.
 */
import { dialNativeWebSocket } from '../transport/browser.ts'
import type { Client, ClientOptions, Functions } from './api.ts'
import { connectWith } from './client.ts'
import { connectClusterWith } from './cluster/cluster.ts'
import type { ClusterClient, ClusterClientOptions } from './cluster/cluster-api.ts'

export type { ResultStream } from '../base/index.ts'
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
  type WatchOptions,
  type WatchPresenceOptions,
} from '../base/index.ts'
export {
  InvalidUrlError,
  MessageTooLargeError,
  ProtocolViolationError,
  SlowConsumerError,
  TransportConnectionError,
  TransportError,
  TransportTimeoutError,
} from '../transport/browser.ts'
export type { ProgramName } from '../wire/browser.ts'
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
  RpcError,
  type TraceHop,
  type WaitFor,
  type WaitTarget,
} from '../wire/browser.ts'
export type {
  CallOptions,
  Client,
  ClientOptions,
  ClientState,
  ClientStats,
  Dial,
  Functions,
  RequestOptions,
  Response,
  StreamOptions,
} from './api.ts'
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
  ClusterCallOptions,
  ClusterClient,
  ClusterClientOptions,
  ClusterClientStats,
  ClusterRequestOptions,
  EndpointExplanation,
  Repeatable,
  SummaryRedirect,
} from './cluster/cluster-api.ts'
export type { EndpointScore } from './cluster/endpoint-score.ts'
export { createClientCoordination } from './coordination.ts'
export * from './errors.ts'
export type { MessageHeaders } from './headers.ts'
export type { Backoff } from './queue/backoff.ts'
export type { Batch, BatchHandler, ConsumeBatchOptions } from './queue/batch-consumer.ts'
export type { ConsumeOptions, Consumer } from './queue/consumer.ts'
export type {
  DeadMessage,
  ListedMessage,
  ListedQueue,
  QueueManagement,
  QueueOptions,
  RouteOptions,
  ScheduleOptions,
} from './queue/management-api.ts'
export type { SendOptions } from './queue/queue-sender.ts'
export type { QueuedMessage } from './queue/queued-message.ts'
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

/** Connects to a node by `ws:` or `wss:` URL. @throws TransportError */
export function connect<F = Functions>(target: string | ClientOptions): Promise<Client<F>> {
  return connectWith<F>(dialNativeWebSocket, typeof target === 'string' ? { url: target } : target)
}

/** Connects to a cluster by `ws:` or `wss:` URLs of some of its nodes. @throws NotConnectedError */
export function connectCluster<F = Functions>(
  options: ClusterClientOptions,
): Promise<ClusterClient<F>> {
  return connectClusterWith<F>(dialNativeWebSocket, options)
}

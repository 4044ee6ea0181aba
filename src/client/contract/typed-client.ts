/**
 * Client types whose names and payloads are derived from an {@link Api}. At run time they are
 * ordinary clients. Only the compiler sees a difference.
 */
import type {
  Member,
  PresenceEvent,
  PresenceWatch,
  WatchPresenceOptions,
} from '../../base/index.ts'
import type { Anywhere } from '../anywhere.ts'
import type { Client } from '../api.ts'
import type { ClusterClient, Repeatable } from '../cluster/cluster-api.ts'
import type { MessageHeaders } from '../headers.ts'
import type { Batch, ConsumeBatchOptions } from '../queue/batch-consumer.ts'
import type { ConsumeOptions, Consumer } from '../queue/consumer-api.ts'
import type { Job, JobOwner, SubmitOptions } from '../queue/job-api.ts'
import type { DeclaredQueue, QueueManagement, QueueOptions } from '../queue/management-api.ts'
import type { SendOptions } from '../queue/queue-sender.ts'
import type { QueuedMessage } from '../queue/queued-message.ts'
import type { MessagesOptions, ReplyOptions } from '../topics/message-stream.ts'
import type { Message, MessageOf, SubscribeOptions, Subscription } from '../topics/subscription.ts'
import type { WorkflowMethods } from '../workflows/workflow-api.ts'
import type {
  ConsumedPayload,
  FunctionsOf,
  HandlerResult,
  JobChunk,
  JobProgress,
  JobResult,
  KnownPattern,
  MessageFor,
  PublishedPayload,
  QueueName,
  SentPayload,
  SentPayloads,
  TopicName,
} from './api-types.ts'

/** The typed queue methods that clients and nodes share. They are documented on {@link Client}. */
export interface TypedQueueMethods<A> {
  /** See {@link Client.declareQueue}. */
  declareQueue(queue: QueueName<A>, options?: QueueOptions): Promise<DeclaredQueue>
  /** See {@link Client.send}. */
  send<Q extends QueueName<A>>(
    queue: Q,
    payload: SentPayload<A, Q>,
    options?: SendOptions,
  ): Promise<string>
  /** See {@link Client.submit}. */
  submit<Q extends QueueName<A>>(
    queue: Q,
    payload: SentPayload<A, Q>,
    options?: SubmitOptions,
  ): Promise<Job<JobResult<A, Q>, JobChunk<A, Q>, JobProgress<A, Q>>>
  /** See {@link Client.job}. */
  job<Q extends QueueName<A>>(
    queue: Q,
    id: string,
    options?: JobOwner,
  ): Job<JobResult<A, Q>, JobChunk<A, Q>, JobProgress<A, Q>>
  /** See {@link Client.consume}. */
  consume<Q extends QueueName<A>>(
    queue: Q,
    handle: (
      message: QueuedMessage<ConsumedPayload<A, Q>, JobChunk<A, Q>, JobProgress<A, Q, unknown>>,
    ) => HandlerResult<A, Q>,
    options?: ConsumeOptions,
  ): Consumer
  /** See {@link Client.consumeBatch}. */
  consumeBatch<Q extends QueueName<A>>(
    queue: Q,
    handle: (
      messages: QueuedMessage<ConsumedPayload<A, Q>, JobChunk<A, Q>, JobProgress<A, Q, unknown>>[],
      batch: Batch,
    ) => unknown,
    options?: ConsumeBatchOptions,
  ): Consumer
}

/**
 * The typed presence methods that clients and nodes share. Their type argument is the data that
 * members pass as `presence`.
 */
export interface TypedPresence<A> {
  /** See {@link Presence.presence}. */
  presence<T = unknown>(topic: TopicName<A>): Promise<readonly Member<T>[]>
  /** See {@link Presence.watchPresence}. */
  watchPresence<T = unknown>(
    topic: TopicName<A>,
    receive: (event: PresenceEvent<T>) => unknown,
    options?: WatchPresenceOptions,
  ): Promise<PresenceWatch<T>>
}

interface TypedMethods<A> extends TypedQueueMethods<A>, TypedPresence<A>, WorkflowMethods<A> {
  readonly queues: QueueManagement<SentPayloads<A>>
  /** See {@link Client.anywhere}. */
  readonly anywhere: Anywhere<SentPayloads<A>>
  /** See {@link Client.subscribe}. */
  subscribe<P extends string>(
    patterns: KnownPattern<A, P> | readonly KnownPattern<A, P>[],
    receive: (message: MessageFor<A, P, Message>) => void,
    options?: SubscribeOptions,
  ): Promise<Subscription>
  /** See {@link Client.messages}. */
  messages<P extends string>(
    patterns: KnownPattern<A, P> | readonly KnownPattern<A, P>[],
    options?: MessagesOptions,
  ): AsyncIterableIterator<MessageFor<A, P, Message>>
  /** See {@link Client.publishWithReply}. */
  publishWithReply<T extends TopicName<A>, Reply = unknown>(
    topic: T,
    payload: PublishedPayload<A, T>,
    options?: ReplyOptions,
  ): Promise<MessageOf<Reply>>
}

type Retyped = keyof TypedMethods<unknown> | 'publish'

/**
 * The client that `connect<Shop>()` returns. Use its `untyped` property for names that the API does
 * not declare.
 */
export interface TypedClient<A> extends Omit<Client<FunctionsOf<A>>, Retyped>, TypedMethods<A> {
  /** See {@link Client.publish}. */
  publish<T extends TopicName<A>>(
    topic: T,
    payload: PublishedPayload<A, T>,
    headers?: MessageHeaders,
  ): Promise<void>
}

/**
 * The client that `connectCluster<Shop>()` returns. Use its `untyped` property for names that the
 * API does not declare.
 */
export interface TypedClusterClient<A>
  extends Omit<ClusterClient<FunctionsOf<A>>, Retyped>,
    TypedMethods<A> {
  /** See {@link ClusterClient.publish}. */
  publish<T extends TopicName<A>>(
    topic: T,
    payload: PublishedPayload<A, T>,
    headers?: MessageHeaders,
    options?: Repeatable,
  ): Promise<void>
}

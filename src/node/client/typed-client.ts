/**
 * Client types whose names and payloads are derived from an {@link Api}. At run time they are
 * ordinary clients. Only the compiler sees a difference.
 */
import type {
  Member,
  PresenceEvent,
  PresenceWatch,
  WatchPresenceOptions,
} from '../../core/base/index.ts'
import type {
  FunctionsOf,
  KnownPattern,
  MessageFor,
  PublishedPayload,
  SentPayloads,
  TopicName,
} from '../../core/client/contract/api-types.ts'
import type { MessageHeaders } from '../../core/client/headers.ts'
import type { Repeatable } from '../../core/client/options.ts'
import type { MessagesOptions, ReplyOptions } from '../../core/client/topics/message-stream.ts'
import type {
  Message,
  MessageOf,
  SubscribeOptions,
  Subscription,
} from '../../core/client/topics/subscription.ts'
import type { QueueManagement } from '../../jobs/client/management-api.ts'
import type { TypedQueueMethods } from '../../jobs/client/typed-queues.ts'
import type { WorkflowMethods } from '../../jobs/workflows/workflow-api.ts'
import type { Anywhere } from './anywhere.ts'
import type { Client } from './api.ts'
import type { ClusterClient } from './cluster/cluster-api.ts'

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

/** The types of the React hooks. */

import type { ReactNode } from 'react'
import type {
  ClientOptions,
  ClientState,
  Gap,
  JobOwner,
  JobStatus,
  Member,
  Message,
  TypedClient,
} from '../../client.ts'
import type {
  JobChunk,
  JobProgress,
  JobResult,
  KnownPattern,
  MessageFor,
  QueueName,
  TopicName,
  WorkflowName,
  WorkflowProgress,
  WorkflowResult,
} from '../../core/client/contract/api-types.ts'
import type { LiteJobClient, LiteOptions } from '../../lite.ts'

/**
 * The options of `connect`. A change of `url`, or of an `authToken` that is a string, opens a new
 * connection. Callbacks may change with every render. The other options are read when a connection
 * opens.
 */
export interface ProviderProps extends Omit<ClientOptions, 'contract' | 'url'> {
  /** The URL of a node, or a path on the page's own server, such as `/live`. */
  readonly url: string
  /**
   * With `http`, the `url` is the path of a route handler, and no WebSocket is opened. Calls, jobs,
   * runs and output work, but subscriptions and presence do not. Default: `websocket`.
   */
  readonly transport?: 'http' | 'websocket' | undefined
  readonly children?: ReactNode
}

export interface Connection<C> {
  /** The state is `connecting` on the server, and until the first attempt has ended. */
  readonly state: ClientState
  /** Why the connection failed, was refused or was lost. It is cleared by the next connection. */
  readonly error: Error | undefined
  /** The client, for calls and publications. It is undefined until it has connected once. */
  readonly client: C | undefined
}

export interface SubscriptionOptions<M> {
  /** Called for each message, in order. It may be a new function in every render. */
  readonly onMessage?: ((message: M) => void) | undefined
  /**
   * Also delivers the messages of this many seconds before the subscription, and those that were
   * missed while the connection was down.
   */
  readonly backlogSeconds?: number | undefined
  /**
   * Called whenever a hook with `backlogSeconds` may have missed messages. Without this option, a
   * warning is logged.
   */
  readonly onGap?: ((gap: Gap) => void) | undefined
  /** How many of the latest messages to keep in `messages`. Default 100. */
  readonly keep?: number | undefined
}

export interface SubscriptionView<M> {
  /** The latest messages, oldest first. */
  readonly messages: readonly M[]
  /** The most recent message, if there has been one. */
  readonly latest: M | undefined
  /** Whether a node has accepted the subscription, and has not ended it. */
  readonly isSubscribed: boolean
  /** Why the subscription was refused or has ended. After a temporary refusal, it tries again. */
  readonly error: Error | undefined
}

export interface PresenceOptions<T> {
  /** Joins the topic with this data while the component is mounted. Without it, it only watches. */
  readonly join?: T | undefined
}

export interface PresenceView<T> {
  readonly members: readonly Member<T>[]
  readonly error: Error | undefined
}

export interface JobView<Result, Progress = string> {
  /** The job's latest status. It is undefined until the first one arrives. */
  readonly status: JobStatus<Result, Progress> | undefined
  /** Why the job cannot be followed. The failure of the job itself is in `status.error`. */
  readonly error: Error | undefined
}

export interface OutputView<Chunk> {
  /** The chunks so far, without those of failed attempts. */
  readonly chunks: readonly Chunk[]
  /** How the job has ended. It is undefined until all chunks have arrived. */
  readonly state: JobStatus['state'] | undefined
  /** Why the job has ended without a result, if it has. */
  readonly reason: string | undefined
  /** Why the output cannot be read. */
  readonly error: Error | undefined
}

/** Each hook does nothing while its name, pattern or id is null or undefined. */
export interface Hooks<A> {
  /**
   * Holds one connection for the components below it. It keeps trying until a node accepts, and
   * closes the connection when it unmounts.
   */
  readonly MpregProvider: (props: ProviderProps) => ReactNode
  readonly useConnection: () => Connection<TypedClient<A>>
  /** Subscribes while the component is mounted, and starts afresh when the patterns change. */
  readonly useSubscription: <P extends string>(
    patterns: KnownPattern<A, P> | readonly KnownPattern<A, P>[] | null | undefined,
    options?: SubscriptionOptions<MessageFor<A, P, Message>>,
  ) => SubscriptionView<MessageFor<A, P, Message>>
  /** Follows the members of a topic. */
  readonly usePresence: <T = unknown>(
    topic: TopicName<A> | null | undefined,
    options?: PresenceOptions<T>,
  ) => PresenceView<T>
  /** Follows the state, progress and result of each job that has this id, now or later. */
  readonly useJob: <Q extends QueueName<A>>(
    queue: Q,
    id: string | null | undefined,
    owner?: JobOwner,
  ) => JobView<JobResult<A, Q>, JobProgress<A, Q>>
  /** Follows the state, progress and result of each run that has this id, now or later. */
  readonly useWorkflow: <W extends WorkflowName<A>>(
    name: W,
    id: string | null | undefined,
    owner?: JobOwner,
  ) => JobView<WorkflowResult<A, W>, WorkflowProgress<A, W>>
  /** Follows the output of each job that has this id. The queue of a run is `workflow.NAME`. */
  readonly useOutput: <Q extends QueueName<A> | `workflow.${WorkflowName<A>}`>(
    queue: Q,
    id: string | null | undefined,
    owner?: JobOwner,
  ) => OutputView<JobChunk<A, Q>>
}

/** What `createLiteHooks` returns. The hooks work as those of {@link Hooks}. */
export interface LiteHooks<A>
  extends Pick<Hooks<A>, 'useJob' | 'useOutput' | 'useSubscription' | 'useWorkflow'> {
  /** Holds one connection for the components below it. It takes the options of `mpreg/lite`. */
  readonly MpregProvider: (
    props: Pick<ProviderProps, keyof LiteOptions | 'children' | 'transport'>,
  ) => ReactNode
  readonly useConnection: () => Connection<LiteJobClient<A>>
}

/**
 * A node whose names and payloads are typed by an `Api`. At run time it is the same object as any
 * other node; only the compiler sees a difference.
 */

import type { FollowedCallOptions } from '../../../cluster/commands/index.ts'
import type { Callable } from '../../../core/client/callable.ts'
import type {
  FunctionName,
  FunctionsOf,
  Implementation,
  KnownPattern,
  MessageFor,
  PublishedPayload,
  SentPayloads,
  TopicName,
} from '../../../core/client/contract/api-types.ts'
import type { Call, FunctionOptions } from '../../../core/rpc/index.ts'
import type { QueueManagement } from '../../../jobs/client/management-api.ts'
import type { TypedQueueMethods } from '../../../jobs/client/typed-queues.ts'
import type { Events } from '../../../jobs/workflows/event-api.ts'
import type { WorkflowMethods } from '../../../jobs/workflows/workflow-api.ts'
import type { Anywhere } from '../../client/anywhere.ts'
import type { Streamed } from '../../client/api.ts'
import type { TypedPresence } from '../../client/typed-client.ts'
import type {
  CallOptions,
  NodeQueues,
  OwnMessage,
  OwnSubscribeOptions,
  SharedMethod,
  WorkerFunction,
} from '../../host/index.ts'
import type { NamedSystems } from '../../host/systems/definitions.ts'
import type { Node } from './node-api.ts'

/**
 * The node that `createNode<Shop>()` returns.
 * @template On The systems that the node's settings enable, such as `'queues' | 'cache'`.
 */
export type TypedNode<A, On extends keyof NamedSystems = never> = NodeOf<A> & {
  readonly [Name in On]: NonNullable<NodeOf<A>[Name]>
}

interface NodeOf<A> extends Omit<Node, keyof TypedMethods<A>>, TypedMethods<A> {}

interface TypedMethods<A> extends TypedQueueMethods<A>, TypedPresence<A>, WorkflowMethods<A> {
  /** The queues of this node. It is undefined until they are turned on. */
  readonly queues: TypedNodeQueues<A> | undefined
  /** See {@link Node.events}. */
  readonly events: Events<A>
  /** See {@link Node.anywhere}. */
  readonly anywhere: Anywhere<SentPayloads<A>>
  /**
   * Registers a function that receives the running call, with its signal, deadline and caller, as
   * its first argument.
   */
  register<K extends FunctionName<A>>(
    name: K,
    target: Implementation<A, K, [call: Call]>,
    options: FunctionOptions & { readonly withCall: true },
  ): void
  /** See {@link Node.register}. */
  register<K extends FunctionName<A>>(
    name: K,
    target: Implementation<A, K> | WorkerFunction,
    options?: FunctionOptions & { readonly withCall?: false | undefined },
  ): void
  /** See {@link Node.call}. */
  call<K extends FunctionName<A>>(
    fun: K,
    ...args: Callable<FunctionsOf<A>, K>['args']
  ): Promise<Callable<FunctionsOf<A>, K>['result']>
  /** See {@link Node.callWith}. Arguments given by keyword are left out of `args`. */
  callWith<K extends FunctionName<A>>(
    options: CallOptions,
    fun: K,
    ...args: Partial<Callable<FunctionsOf<A>, K>['args']>
  ): Promise<Callable<FunctionsOf<A>, K>['result']>
  /** See {@link Node.stream}. */
  stream<K extends FunctionName<A>>(
    fun: K,
    ...args: Callable<FunctionsOf<A>, K>['args']
  ): Streamed<FunctionsOf<A>, K>
  /** See {@link Node.streamWith}. Arguments given by keyword are left out of `args`. */
  streamWith<K extends FunctionName<A>>(
    options: FollowedCallOptions,
    fun: K,
    ...args: Partial<Callable<FunctionsOf<A>, K>['args']>
  ): Streamed<FunctionsOf<A>, K>
  /** See {@link Node.publish}. */
  publish<T extends TopicName<A>>(
    topic: T,
    payload: PublishedPayload<A, T>,
    headers?: Readonly<Record<string, unknown>>,
  ): number
  /** See {@link Node.publishAndWait}. */
  publishAndWait<T extends TopicName<A>>(
    topic: T,
    payload: PublishedPayload<A, T>,
    headers?: Readonly<Record<string, unknown>>,
  ): Promise<void>
  /** See {@link Node.subscribe}. */
  subscribe<P extends string>(
    patterns: KnownPattern<A, P> | readonly KnownPattern<A, P>[],
    receive: (message: MessageFor<A, P, OwnMessage>) => void | Promise<void>,
    options?: OwnSubscribeOptions,
  ): () => void
}

/** The type of the `queues` property of a {@link TypedNode}. */
export interface TypedNodeQueues<A>
  extends Omit<NodeQueues, SharedMethod | 'schedule'>,
    Pick<QueueManagement<SentPayloads<A>>, SharedMethod | 'schedule'> {}

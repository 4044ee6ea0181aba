/**
 * The types of a client that is connected to one node: calls, dependency graphs and topics.
 *
 * The client reconnects automatically and restores its subscriptions. A call that was in flight
 * when the connection broke is not retried, because the function may already have run. It rejects
 * with `ConnectionLostError`. Calls made while disconnected wait for the connection until their
 * timeout. So do calls that a stopping node has not begun.
 *
 * @example
 * interface Functions { add(a: number, b: number): number }
 * const client = await connect<Functions>('ws://127.0.0.1:10000')
 * const sum = await client.call('add', 1, 2)
 */
/// <reference lib="esnext.disposable" preserve="true" />

import type { ClientCache } from '../../cache/client/cache-api.ts'
import type { Coordination, Presence, ResultStream } from '../../core/base/index.ts'
import type { Callable } from '../../core/client/callable.ts'
import type { MessageHeaders } from '../../core/client/headers.ts'
import type {
  CallOptions,
  ClientState,
  ClientStats,
  RequestOptions,
  Response,
  StreamOptions,
} from '../../core/client/options.ts'
import type { MessagesOptions, ReplyOptions } from '../../core/client/topics/message-stream.ts'
import type {
  Message,
  MessageOf,
  SubscribeOptions,
  Subscription,
} from '../../core/client/topics/subscription.ts'
import type { TracedCall } from '../../core/client/traced-call.ts'
import type { CommandInit, RawJson } from '../../core/wire/browser.ts'
import type { BatchHandler, ConsumeBatchOptions } from '../../jobs/client/batch-consumer.ts'
import type { ConsumeOptions, Consumer } from '../../jobs/client/consumer-api.ts'
import type { Job, JobListing, JobOwner, SubmitOptions } from '../../jobs/client/job-api.ts'
import type {
  DeclaredQueue,
  QueueManagement,
  QueueOptions,
} from '../../jobs/client/management-api.ts'
import type { SendOptions } from '../../jobs/client/queue-sender.ts'
import type { QueuedMessage } from '../../jobs/client/queued-message.ts'
import type { UntypedWorkflowMethods } from '../../jobs/workflows/workflow-api.ts'
import type { Anywhere } from './anywhere.ts'

/** The functions a node offers, by name. Declare yours once and pass the type to `connect`. */
export type Functions = { [name: string]: (...args: unknown[]) => unknown }

/**
 * The type of the stream for a function: the parts that it yields, and the value that it returns.
 */
export type Streamed<F, K extends keyof F> = F[K] extends (...args: never[]) => infer R
  ? Awaited<R> extends AsyncGenerator<infer Part, infer End> | Generator<infer Part, infer End>
    ? ResultStream<Part, End>
    : ResultStream<unknown, Awaited<R>>
  : never

export interface Client<F = Functions> extends Presence, UntypedWorkflowMethods {
  readonly state: ClientState
  /**
   * The same client without its function types. It accepts any name and any arguments, and its
   * results have the type `unknown`.
   */
  readonly untyped: Client
  /**
   * Calls a function with positional arguments. Rejects with an `RpcError`, or with one of the
   * client errors in errors.ts.
   */
  call<K extends keyof F & string>(
    fun: K,
    ...args: Callable<F, K>['args']
  ): Promise<Callable<F, K>['result']>
  /**
   * Like {@link call}, with options: keyword arguments, required resources, a version constraint, a
   * timeout or an abort signal. Leave arguments that you pass by keyword out of `args`.
   */
  callWith<K extends keyof F & string>(
    options: CallOptions,
    fun: K,
    ...args: Partial<Callable<F, K>['args']>
  ): Promise<Callable<F, K>['result']>
  /**
   * Calls a function and streams the values that it yields. The function pauses if the reading loop
   * falls behind, and is cancelled if the loop ends early.
   * @example
   * for await (const row of client.stream('report', 2026)) console.log(row)
   */
  stream<K extends keyof F & string>(fun: K, ...args: Callable<F, K>['args']): Streamed<F, K>
  /** Like {@link stream}, with the options of {@link callWith} plus `partsMax` and `onProgress`. */
  streamWith<K extends keyof F & string>(
    options: StreamOptions,
    fun: K,
    ...args: Partial<Callable<F, K>['args']>
  ): Streamed<F, K>
  /**
   * Calls a function and returns the result as unparsed JSON text, for callers that must
   * distinguish `1.0` from `1`.
   */
  callRaw(options: CallOptions, fun: string, ...args: unknown[]): Promise<RawJson>
  /**
   * Like {@link callRaw}, and also returns a report from every node that the call passed through.
   * Resolves even if the call fails.
   */
  callTraced(options: CallOptions, fun: string, ...args: unknown[]): Promise<TracedCall>
  /**
   * Runs a dependency graph of commands. Resolves with the results of its last level, by command
   * name.
   */
  request(
    cmds: readonly CommandInit[],
    options?: RequestOptions,
  ): Promise<Readonly<Record<string, unknown>>>
  /**
   * Like {@link request}, and also returns the results and timings of each level if `options` asks
   * for them.
   */
  requestFull(cmds: readonly CommandInit[], options?: RequestOptions): Promise<Response>
  /**
   * Publishes a message on a topic. Resolves when the node and every queue that the topic is routed
   * to have accepted the message, and rejects with `OperationRefusedError` if one refuses it.
   */
  publish(topic: string, payload: unknown, headers?: MessageHeaders): Promise<void>
  /**
   * Subscribes to topic patterns and passes each matching message to `receive`. The subscription
   * survives reconnects and lasts until you unsubscribe. Rejects with `OperationRefusedError` if
   * the node refuses it.
   */
  subscribe(
    patterns: string | readonly string[],
    receive: (message: Message) => void,
    options?: SubscribeOptions,
  ): Promise<Subscription>
  subscribe<T>(
    patterns: string | readonly string[],
    receive: (message: MessageOf<T>) => void,
    options?: SubscribeOptions,
  ): Promise<Subscription>
  /**
   * Like {@link subscribe}, but returns the messages as an async iterable. Up to `queueMax` unread
   * messages are buffered (default 1,000). Beyond that, the oldest are dropped.
   */
  messages(
    patterns: string | readonly string[],
    options?: SubscribeOptions & { readonly queueMax?: number },
  ): AsyncIterableIterator<Message>
  messages<T = unknown>(
    patterns: string | readonly string[],
    options: MessagesOptions,
  ): AsyncIterableIterator<MessageOf<T>>
  messages<T>(
    patterns: string | readonly string[],
    options?: SubscribeOptions & { readonly queueMax?: number },
  ): AsyncIterableIterator<MessageOf<T>>
  /**
   * Publishes a message with a `reply_to` header, and resolves with the first message on that reply
   * topic. Rejects with `RequestTimeoutError` if no reply arrives in time.
   */
  publishWithReply(
    topic: string,
    payload: unknown,
    options?: { headers?: MessageHeaders; timeoutMs?: number },
  ): Promise<Message>
  publishWithReply<T = unknown>(
    topic: string,
    payload: unknown,
    options: ReplyOptions,
  ): Promise<MessageOf<T>>
  publishWithReply<T>(
    topic: string,
    payload: unknown,
    options?: { headers?: MessageHeaders; timeoutMs?: number },
  ): Promise<MessageOf<T>>
  /**
   * Creates a queue for the whole cluster, or updates it if it exists. Every replica can call this
   * at every start. The given options are set, and the others keep their values. Unless
   * `retryBackoffSeconds` is 0, a declared queue retries with exponential back-off and jitter.
   *
   * If the node that has the queue is unreachable, the status is `deferred`, and the node that
   * received the call applies the declaration later. Rejects with `RpcError` if the name or an
   * option is invalid.
   */
  declareQueue(queue: string, options?: QueueOptions): Promise<DeclaredQueue>
  /**
   * Sends a message to a queue on any node of the fabric. Resolves with the message id once the
   * queue has the message or, if the queue has storage, once the message is stored. Messages sent
   * in the same turn of the event loop are batched.
   *
   * Rejects with `OperationRefusedError` if the queue refuses the message, and otherwise with the
   * same errors as `call`.
   */
  send(queue: string, payload: unknown, options?: SendOptions): Promise<string>
  /**
   * Consumes a queue on any node of the fabric, passing each message to `handle` until the consumer
   * is stopped. A message is acknowledged when `handle` returns or its promise resolves. If
   * `handle` throws, the message goes back to the queue. The consumer survives reconnects.
   * @throws {InvalidOptionError} If an argument or option is invalid.
   */
  consume<T = unknown>(
    queue: string,
    handle: (message: QueuedMessage<T>) => unknown,
    options?: ConsumeOptions,
  ): Consumer
  /**
   * Like `consume`, but passes up to `size` messages at a time. The whole batch is acknowledged
   * when `handle` returns, and goes back to the queue if it throws. Use `batch.fail` to return
   * individual messages to the queue. `onError` and `backoff` are called for each message that
   * failed.
   * @throws {InvalidOptionError} If an argument or option is invalid.
   */
  consumeBatch<T = unknown>(
    queue: string,
    handle: BatchHandler<T>,
    options?: ConsumeBatchOptions,
  ): Consumer
  /**
   * Sends a message as a job, which means that the queue keeps the handler's result or the reason
   * for its failure. Resolves at the same point as `send`, with a handle that you can use to wait
   * for the result, follow the progress or cancel the job.
   *
   * Rejects with `OperationRefusedError` if the queue refuses the message, and otherwise with the
   * same errors as `call`.
   */
  submit<R = unknown>(queue: string, payload: unknown, options?: SubmitOptions): Promise<Job<R>>
  /**
   * Returns a handle for an existing job, which any application may have submitted. This sends no
   * request, so it does not check that the job exists.
   * @throws {InvalidOptionError} If the queue name or the id is invalid.
   */
  job<R = unknown>(queue: string, id: string, options?: JobOwner): Job<R>
  /** Lists and inspects the jobs of a queue. */
  readonly jobs: JobListing
  /**
   * Creates, inspects and controls queues, including their schedules, dead letters and topic
   * routes.
   */
  readonly queues: QueueManagement
  /**
   * The distributed cache, which keeps values close to the code that uses them and shares them
   * between nodes.
   */
  readonly cache: ClientCache
  /** Distributed locks, leader election and shared settings, on which all nodes agree. */
  readonly coordination: Coordination
  /**
   * Holds `queues` and `coordination` under the name that they have on a node, for code that is
   * given either a node or a client.
   */
  readonly anywhere: Anywhere
  /** Returns the active subscriptions. */
  subscriptions(): readonly Subscription[]
  stats(): ClientStats
  /**
   * Closes the client and rejects the calls that are in flight. It is safe to call this more than
   * once.
   */
  close(): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

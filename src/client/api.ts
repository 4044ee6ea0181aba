/**
 * A client of one node: calls, dependency graphs, topics.
 *
 * @example
 * interface Functions { add(a: number, b: number): number }
 * const client = await connect<Functions>('ws://127.0.0.1:10000')
 * const sum = await client.call('add', 1, 2)
 *
 * The client reconnects by itself and restores its subscriptions. A call that was under way when
 * the connection broke is not repeated, since the function may have run: it rejects with
 * `ConnectionLostError`. Calls made while disconnected wait for the connection, up to their
 * timeout.
 */
/// <reference lib="esnext.disposable" preserve="true" />

import type { Coordination, Env, Presence, ResultStream, Tracer } from '../base/index.ts'
import type { Connection, DialOptions } from '../transport/browser.ts'
import type { CommandInit, ProgramName, RawJson, RequestInit, WaitFor } from '../wire/browser.ts'
import type { ClientCache } from './cache/cache-api.ts'
import type { CallTarget } from './call-frame.ts'
import type { Contract } from './contract/contract.ts'
import type { MessageHeaders } from './headers.ts'
import type { BatchHandler, ConsumeBatchOptions } from './queue/batch-consumer.ts'
import type { ConsumeOptions, Consumer } from './queue/consumer.ts'
import type { Job, SubmitOptions } from './queue/job-api.ts'
import type { QueueManagement } from './queue/management-api.ts'
import type { SendOptions } from './queue/queue-sender.ts'
import type { QueuedMessage } from './queue/queued-message.ts'
import type { MessagesOptions, ReplyOptions } from './topics/message-stream.ts'
import type { Message, MessageOf, SubscribeOptions, Subscription } from './topics/subscription.ts'
import type { TracedCall } from './traced-call.ts'

/** The functions a node offers, by name. Declare yours once and pass the type to `connect`. */
export type Functions = { [name: string]: (...args: unknown[]) => unknown }

export type Callable<F, K extends keyof F> = F[K] extends (...args: infer A) => infer R
  ? { args: A; result: Whole<Awaited<R>> }
  : never

/** A function that yields and returns nothing has the list of all it yields as its result. */
type Whole<R> = R extends AsyncGenerator<infer Part, infer End> | Generator<infer Part, infer End>
  ? undefined extends End
    ? Part[]
    : End
  : R

/** What is read of a function while it runs: the parts it yields, and what it returns. */
export type Streamed<F, K extends keyof F> = F[K] extends (...args: never[]) => infer R
  ? Awaited<R> extends AsyncGenerator<infer Part, infer End> | Generator<infer Part, infer End>
    ? ResultStream<Part, End>
    : ResultStream<unknown, Awaited<R>>
  : never

/**
 * How to open a connection. Each entry of this package has its own: one for Node.js, one for
 * browsers.
 */
export type Dial = (url: string, options: DialOptions) => Promise<Connection>

export interface ClientOptions {
  /** Of a node: `ws://127.0.0.1:10000`. */
  readonly url: string
  /** Bearer token; in a browser it travels in the URL's query, since pages can not set headers. */
  readonly authToken?: string | undefined
  /** API key (Node.js only). */
  readonly apiKey?: string | undefined
  /** Certificates (Node.js only). */
  readonly tls?: DialOptions['tls'] | undefined
  /**
   * Longest wait for an answer. The node's own deadline is 30 s, and its answer should come first.
   * Default 35 000.
   */
  readonly timeoutMs?: number | undefined
  /** Longest time for an attempt to connect. Default 30 000. */
  readonly connectTimeoutMs?: number | undefined
  /** Requests that may wait for answers at once. Default 10 000. */
  readonly pendingMax?: number | undefined
  /** Reconnect when the connection is lost. Default true. */
  readonly reconnect?: boolean | undefined
  /**
   * While disconnected, reject requests at once with `NotConnectedError` instead of letting them
   * wait. Default false.
   */
  readonly failFast?: boolean | undefined
  /**
   * False: a function that failed on another node does not reject but resolves with `{ error,
   * command, … }`. Default true.
   */
  readonly raiseRemoteFailures?: boolean | undefined
  /** Called at every change of the connection. */
  readonly onState?: ((state: ClientState, cause?: Error) => void) | undefined
  /**
   * Writes the DEBUG lines of these scopes to the console: `client` for all, `client.api` for
   * requests, `client.pubsub` for subscriptions, `cluster` for a cluster client's choice of nodes.
   * Default in Node.js: `MPREG_LOG_DEBUG_SCOPES`. It has no effect together with `env`.
   */
  readonly logDebugScopes?: readonly string[] | undefined
  /**
   * Clock, random numbers and log; tests pass virtual ones. By default warnings and errors go to
   * the console.
   */
  readonly env?: Env | undefined
  /**
   * What runs the client: nodes name it as the consumer of their queues. Default in Node.js: its
   * file, process and machine.
   */
  readonly program?: ProgramName | undefined
  /**
   * The release of the application, such as a version or a commit. Nodes measure its work by
   * release, and list a new release as a change. Default in Node.js: `MPREG_RELEASE`.
   */
  readonly release?: string | undefined
  /**
   * Whether the calls, sends and publications of a queue's handler are linked to that queue. On
   * Node.js 22 this slows the promises of the whole process. Default true.
   */
  readonly callGraph?: boolean | undefined
  /**
   * Records calls and publications as spans. Default in Node.js: the OpenTelemetry SDK, if one was
   * registered before.
   */
  readonly tracer?: Tracer | undefined
  /** Types the client, and checks its events and queue messages: see `defineContract`. */
  readonly contract?: Contract | undefined
}

export type ClientState = 'connecting' | 'connected' | 'disconnected' | 'closed'

export interface CallOptions extends CallTarget {
  /**
   * Longest wait for the answer; default: that of the client. The function may still run to its
   * end.
   */
  readonly timeoutMs?: number | undefined
  /** Stops waiting for the answer. */
  readonly signal?: AbortSignal | undefined
  /**
   * What the function waits for before it runs. Arguments refer to what came by the names given
   * here, as to results of other commands.
   */
  readonly waitFor?: WaitFor | undefined
  /**
   * Others can wait for the result under this id, and read on topics how far the call is. One word.
   */
  readonly id?: string | undefined
}

export interface StreamOptions extends CallOptions {
  /** Partial results that the function may be ahead of the loop. Default 100. */
  readonly partsMax?: number | undefined
  /** Called when the function reports how far it is. */
  readonly onProgress?:
    | ((progress: { readonly percent: number | null; readonly step: string | null }) => void)
    | undefined
}

export interface RequestOptions extends RequestInit {
  /** See {@link CallOptions.id}. */
  readonly id?: string | undefined
  /** Longest wait for the answer; default: that of the client. */
  readonly timeoutMs?: number | undefined
  /** Stops waiting for the answer. */
  readonly signal?: AbortSignal | undefined
}

/** Everything a response holds. */
export interface Response {
  /** Results of the last level, by command name. */
  readonly results: Readonly<Record<string, unknown>>
  readonly intermediateResults: readonly Readonly<Record<string, unknown>>[]
  readonly executionSummary: Readonly<Record<string, unknown>> | null
}

export interface ClientStats {
  /** The name of this client: `publisher` of its messages and `subscriber` of its subscriptions. */
  readonly clientId: string
  readonly state: ClientState
  readonly pending: number
  readonly subscriptions: number
  readonly requestsSent: number
  readonly messagesReceived: number
  /** Inbound frames that were not JSON, or answered no request. */
  readonly framesIgnored: number
  readonly reconnects: number
  /** Messages that a `messages()` loop dropped, because it did not read them in time. */
  readonly messagesDropped: number
  /** Calls that timed out in this client, or that their signal aborted. */
  readonly callsAbandoned: number
}

export interface Client<F = Functions> extends Presence {
  readonly state: ClientState
  /** This client without its function types: any name, any arguments, results of type `unknown`. */
  readonly untyped: Client
  /**
   * Calls one function with positional arguments.
   * @throws RpcError and the errors of errors.ts
   */
  call<K extends keyof F & string>(
    fun: K,
    ...args: Callable<F, K>['args']
  ): Promise<Callable<F, K>['result']>
  /**
   * The same with keyword arguments, resources, versions, a timeout or an abort signal. Arguments
   * given by keyword are left out of `args`.
   */
  callWith<K extends keyof F & string>(
    options: CallOptions,
    fun: K,
    ...args: Partial<Callable<F, K>['args']>
  ): Promise<Callable<F, K>['result']>
  /**
   * Calls a function and reads what it yields as it comes. The function pauses when the loop is
   * slow, and ends with it.
   * @example for await (const row of client.stream('report', 2026)) console.log(row)
   */
  stream<K extends keyof F & string>(fun: K, ...args: Callable<F, K>['args']): Streamed<F, K>
  /** The same with the options of {@link callWith} and more. */
  streamWith<K extends keyof F & string>(
    options: StreamOptions,
    fun: K,
    ...args: Partial<Callable<F, K>['args']>
  ): Streamed<F, K>
  /** The result as the text it arrived in, for callers who distinguish `1.0` from `1`. */
  callRaw(options: CallOptions, fun: string, ...args: unknown[]): Promise<RawJson>
  /** The same, with the reports of every node on the way. Resolves also when the call fails. */
  callTraced(options: CallOptions, fun: string, ...args: unknown[]): Promise<TracedCall>
  /** Runs a dependency graph; results of its last level by command name. */
  request(
    cmds: readonly CommandInit[],
    options?: RequestOptions,
  ): Promise<Readonly<Record<string, unknown>>>
  /** The same, with the results and times of each level if `options` ask for them. */
  requestFull(cmds: readonly CommandInit[], options?: RequestOptions): Promise<Response>
  /**
   * Resolves when the node has accepted the message.
   * @throws OperationRefusedError
   */
  publish(topic: string, payload: unknown, headers?: MessageHeaders): Promise<void>
  /**
   * Delivers matching messages to `receive` until unsubscribed, across reconnects.
   * @throws OperationRefusedError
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
   * The same as an async iterable. Up to `queueMax` (1000) messages wait to be read; older ones are
   * dropped.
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
   * Publishes with a `reply_to` header and resolves with the first message on that topic.
   * @throws RequestTimeoutError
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
   * Sends a message to a queue, wherever in the fabric that is. Resolves with the id of the message
   * when the queue has it, and with storage when it is stored. Messages that are sent in one turn
   * of the event loop travel together.
   * @throws OperationRefusedError (by way of the promise) when the queue does not take it, and the
   *   errors of `call`
   */
  send(queue: string, payload: unknown, options?: SendOptions): Promise<string>
  /**
   * Passes the messages of a queue to `handle` until stopped, wherever in the fabric the queue is.
   * A message is acknowledged when `handle` has returned, or its promise has resolved; if it
   * throws, the message goes back to the queue. The consumer survives reconnects.
   * @throws InvalidOptionError
   */
  consume<T = unknown>(
    queue: string,
    handle: (message: QueuedMessage<T>) => unknown,
    options?: ConsumeOptions,
  ): Consumer
  /**
   * As `consume`, with up to `size` messages at a time. All are acknowledged when `handle` has
   * returned; if it throws, all go back to the queue. `batch.fail` gives single ones back.
   * `onError` and `backoff` are called for each message that failed.
   * @throws InvalidOptionError
   */
  consumeBatch<T = unknown>(
    queue: string,
    handle: BatchHandler<T>,
    options?: ConsumeBatchOptions,
  ): Consumer
  /**
   * Sends a message as a job: the queue keeps what its handler returns, or why it failed. Resolves
   * as `send` does, with a handle to wait for the result, follow the progress, or cancel the job.
   * @throws OperationRefusedError (by way of the promise) when the queue does not take it, and the
   *   errors of `call`
   */
  submit<R = unknown>(queue: string, payload: unknown, options?: SubmitOptions): Promise<Job<R>>
  /**
   * The handle of a job that any program has submitted. It asks nothing yet.
   * @throws InvalidOptionError
   */
  job<R = unknown>(queue: string, id: string): Job<R>
  /** Creates, inspects and controls queues: schedules, dead letters, topic routes. */
  readonly queues: QueueManagement
  /** Values kept beside the code that uses them, and shared by nodes. */
  readonly cache: ClientCache
  /** Locks, leaders and settings that all nodes agree on. */
  readonly coordination: Coordination
  /** The active subscriptions. */
  subscriptions(): readonly Subscription[]
  stats(): ClientStats
  /** Closes the client; calls under way reject. Idempotent. */
  close(): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

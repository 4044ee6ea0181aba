/** The API of a node that runs in this process, and the node's dependencies. */

import type { Server } from 'node:net'
import type { FollowedCallOptions } from '../../../cluster/commands/index.ts'
import type { SystemDefinition } from '../../../cluster/contract/index.ts'
import type { ListedPeer } from '../../../cluster/fabric/index.ts'
import type { UserOptions } from '../../../cluster/users/index.ts'
import type { Env, Presence, ResultStream } from '../../../core/base/index.ts'
import type { Contract } from '../../../core/client/contract/contract.ts'
import type { TopicExplanation } from '../../../core/pubsub/index.ts'
import type { Call, CallMiddleware, FunctionOptions } from '../../../core/rpc/index.ts'
import type { Settings, SettingsFormat } from '../../../core/settings/index.ts'
import type { ApplicationLogger, LogSink, WorkFeed } from '../../../core/telemetry/index.ts'
import type { Network } from '../../../core/transport/index.ts'
import type { Alert, GoodbyeReason, Message, Problem } from '../../../core/wire/index.ts'
import type { ServerMethods } from '../../../jobs/api/server-methods.ts'
import type { EncryptionOptions } from '../../../jobs/encryption/index.ts'
import type { ManagementViews } from '../../../observe/http-api/index.ts'
import type { Meters } from '../../../observe/recording/index.ts'
import type { Anywhere } from '../../client/anywhere.ts'
import type { Client } from '../../client/api.ts'
import type { Explainer, NodeFacts } from '../../diagnosis/index.ts'
import type {
  CallOptions,
  DebugSnapshot,
  HostDeps,
  Machine,
  NodeSnapshot,
  OwnMessage,
  OwnSubscribeOptions,
  PeerExplanation,
  PublishMiddleware,
  RouteTrace,
  WorkerFunction,
} from '../../host/index.ts'
import type { NamedSystems } from '../../host/systems/definitions.ts'
import type { ScopeMethods } from '../program/node-scopes.ts'
import type { Attachment, AttachOptions } from '../web/attach-api.ts'
import type { DebugView } from './debug-view.ts'
import type { StopOptions } from './stop-on-signals.ts'

/** The dependencies of a node. All are optional and default to the real implementations. */
export interface NodeDeps {
  readonly env?: Env | undefined
  readonly network?: Network | undefined
  /**
   * For a node with a custom `network`: supplies its process measurements and its storage. Without
   * this, such a node measures nothing.
   * @internal
   */
  readonly machine?: Machine | undefined
  /**
   * Makes the node one that only watches its process, for `mpreg/register`.
   * @internal
   */
  readonly background?: Env['background']
  /**
   * Makes the node a passive one, on this open storage.
   * @internal
   */
  readonly passiveStorage?: HostDeps['passiveStorage']
  readonly logSink?: LogSink | undefined
  /** A logger of Pino or Winston, which then gets the node's records instead of `logSink`. */
  readonly logger?: ApplicationLogger | undefined
  /**
   * The environment variables from which the `MPREG_DEBUG_*` switches are read. Default:
   * `process.env`. The node is in production if `NODE_ENV` says so here or in `process.env`.
   */
  readonly environment?: Readonly<Record<string, string | undefined>> | undefined
  /** Custom systems, which the node runs alongside built-in ones such as queues and discovery. */
  readonly systems?: readonly SystemDefinition[] | undefined
  /**
   * Gives the node its types, and validates arguments, events and queue messages. See
   * `defineContract`.
   */
  readonly contract?: Contract | undefined
  /**
   * Admits the application's users on the node's own port, and on attached servers that have no
   * such options themselves. Other nodes and services then need a credential from the settings.
   */
  readonly users?: UserOptions | undefined
  /** Encrypts the values of runs, jobs and messages before they are stored. */
  readonly encryption?: EncryptionOptions | undefined
}

export interface Node extends NamedSystems, Presence, ServerMethods {
  readonly settings: Settings
  /** This node without the types of its API, so that it accepts any name and any payload. */
  readonly untyped: Node
  /**
   * The queue and coordination APIs that a client of this node would have. They work whether or not
   * this node runs those systems itself.
   */
  readonly anywhere: Anywhere
  /** A ULID that identifies this run of the node. */
  readonly instanceId: string
  /**
   * The node id, `ws://host:port`. It is final once the port is known, which is after {@link start}
   * at the latest.
   */
  readonly url: string
  /** The URLs of all listeners, with the ports that were actually bound. */
  readonly endpoints: readonly string[]
  /**
   * Registers a function that receives the running call, with its signal, deadline and caller, as
   * its first argument.
   */
  register(
    name: string,
    target: (call: Call, ...args: never[]) => unknown,
    options: FunctionOptions & { readonly withCall: true },
  ): void
  /**
   * Registers a function so that it can be called. Its parameter names are read from the function
   * unless `options.params` declares them. A function given as `{ module, export }` runs in a
   * worker thread.
   * @throws {RegistrationError} If the function cannot be registered.
   */
  register(
    name: string,
    target: ((...args: never[]) => unknown) | WorkerFunction,
    options?: FunctionOptions,
  ): void
  /**
   * Returns a view of this node that remembers what is registered through it. It first removes the
   * functions, consumers, subscriptions and middleware of the previous scope with this name. See
   * `hotNode`.
   */
  scope<Self>(this: Self, name: string): Self & ScopeMethods
  /** Where the node is in its life. It starts only once. */
  readonly state: 'created' | 'starting' | 'running' | 'stopping' | 'stopped'
  /** Removes one version of a function, or all versions. Returns the number of versions removed. */
  unregister(name: string, version?: string): number
  /** Adds hooks that run around every call, in the order in which they were added. */
  use(middleware: CallMiddleware): void
  /**
   * Adds hooks that run around every call. In this overload, individual hooks may be `undefined`.
   */
  use(middleware: SomeHooks<CallMiddleware>): void
  /** Adds hooks that run around every publication by a client. */
  usePublish(middleware: PublishMiddleware): void
  /**
   * Adds hooks that run around every publication by a client. In this overload, individual hooks
   * may be `undefined`.
   */
  usePublish(middleware: SomeHooks<PublishMiddleware>): void
  /**
   * Publishes an event on this node and returns the number of subscriptions that received it. If
   * the contract validates the event asynchronously, this returns 0 and an invalid event is logged
   * instead of thrown. It does not wait for routed queues, as {@link publishAndWait} does.
   * @throws {SchemaError} If the event does not match the contract.
   * @throws {MessageTooLargeError} If the event is too large to reach its subscribers.
   */
  publish(topic: string, payload: unknown, headers?: Readonly<Record<string, unknown>>): number
  /**
   * Publishes an event, and resolves when every queue that its topic is routed to has it, like
   * {@link Client.publish}. Rejects with `OperationRefusedError` if such a queue refuses it or
   * cannot be reached, and with the errors of {@link publish}.
   */
  publishAndWait(
    topic: string,
    payload: unknown,
    headers?: Readonly<Record<string, unknown>>,
  ): Promise<void>
  /**
   * Subscribes within this process, and returns a function that unsubscribes. Errors and rejections
   * from `receive` are logged.
   */
  subscribe<T = unknown>(
    patterns: string | readonly string[],
    receive: (message: OwnMessage<T>) => void | Promise<void>,
  ): () => void
  /**
   * Subscribes within this process and joins the topics as a member. See {@link Presence}.
   * @throws {SubscriptionError} If the subscription is refused.
   * @throws {InvalidOptionError} If an option is invalid.
   */
  subscribe<T = unknown>(
    topics: string | readonly string[],
    receive: (message: OwnMessage<T>) => void | Promise<void>,
    options: OwnSubscribeOptions,
  ): () => void
  subscribe(
    patterns: readonly string[],
    receive: (message: Message) => void | Promise<void>,
  ): () => void
  /**
   * Calls a function anywhere in the fabric, as a client of this node would. Rejects with
   * `RpcError` if the function throws, whichever node it ran on.
   */
  call(fun: string, ...args: readonly unknown[]): Promise<unknown>
  call<T>(fun: string, ...args: readonly unknown[]): Promise<T>
  /** Like `call`, with options such as a version or a timeout. */
  callWith(options: CallOptions, fun: string, ...args: readonly unknown[]): Promise<unknown>
  callWith<T>(options: CallOptions, fun: string, ...args: readonly unknown[]): Promise<T>
  /**
   * Calls a function anywhere in the fabric and streams the values that it yields, as
   * {@link Client.stream} does. Leaving the loop early cancels the function.
   */
  stream<Part = unknown, Result = unknown>(
    fun: string,
    ...args: readonly unknown[]
  ): ResultStream<Part, Result>
  /** Like {@link stream}, with options such as a timeout or events to wait for. */
  streamWith<Part = unknown, Result = unknown>(
    options: FollowedCallOptions,
    fun: string,
    ...args: readonly unknown[]
  ): ResultStream<Part, Result>
  /**
   * Creates or updates a queue for the whole cluster, as {@link Client.declareQueue} does. It turns
   * this node's queues on, unless `enableDefaultQueue` is false. Before `start`, it checks the
   * options and resolves with the status `deferred`, and `start` then applies the declaration.
   */
  readonly declareQueue: Client['declareQueue']
  /**
   * Sends a message to a queue anywhere in the fabric, as {@link Client.send} does. This node needs
   * no queues of its own.
   */
  readonly send: Client['send']
  /** Submits a job, whose result the application can wait for. See {@link Client.submit}. */
  readonly submit: Client['submit']
  /** Returns the handle of a job that any application has submitted. See {@link Client.job}. */
  readonly job: Client['job']
  /** Lists and inspects the jobs of a queue. See {@link Client.jobs}. */
  readonly jobs: Client['jobs']
  /**
   * Defines a workflow and works on its runs, as {@link Client.workflow} does. When the node stops,
   * running steps finish and their runs continue elsewhere.
   */
  readonly workflow: Client['workflow']
  /** Starts, finds and schedules runs of workflows. See {@link Client.workflows}. */
  readonly workflows: Client['workflows']
  /**
   * Consumes a queue anywhere in the fabric, as {@link Client.consume} does. The consumer starts
   * once the node has started. When the node stops, running handlers get `drainSeconds`, but at
   * least 30 s, to finish.
   */
  readonly consume: Client['consume']
  /** Consumes a queue several messages at a time. See {@link Client.consumeBatch}. */
  readonly consumeBatch: Client['consumeBatch']
  /**
   * Returns the API that a system offers to applications in this process, or undefined if the
   * system is disabled.
   * @throws {InvalidOptionError} If this node does not have the system.
   */
  system<Api, Snapshot>(definition: SystemDefinition<Api, Snapshot>): Api | undefined
  /** Returns the other nodes that are present, as `list_peers` shows them. */
  listPeers(): readonly ListedPeer[]
  /**
   * Returns everything that this node knows about another node: its links, its dial state, its
   * state in failure detection, and why it is not listed.
   */
  explainPeer(nodeId: string): PeerExplanation
  /**
   * Returns the routes to a cluster, the reasons against each, and where a message for that cluster
   * would go now.
   */
  explainRoute(cluster: string, avoid?: readonly string[]): RouteTrace
  /**
   * Applies the routing settings in a document (policies, stability, tags, link costs, signatures,
   * keys, areas) to the running node. Settings that the document does not mention keep their
   * values. An invalid document changes nothing.
   * @param source The document's name, for error messages.
   * @returns Warnings, which are also logged.
   * @throws {SettingsError} If the document is invalid. The error names every problem and its line.
   */
  reloadRouting(text: string, format: SettingsFormat, source?: string): readonly string[]
  /**
   * Explains functions, routes, peers, topics and the subjects that systems declare. The same
   * format serves both people and the HTTP API.
   */
  readonly explain: Explainer
  /** Returns the facts about this node that the doctor examines. */
  diagnosis(): NodeFacts
  /**
   * The URL of the node's HTTP monitoring API. Null if monitoring is disabled or the node has not
   * started.
   */
  readonly monitoringUrl: string | null
  /**
   * Announces this node's monitoring URL to its peers.
   * @internal
   */
  announceMonitoring(url: string | null): void
  /**
   * Explains which nodes would receive a message published on a topic now, by which route, and why
   * the others would not.
   */
  explainTopic(topic: string): TopicExplanation
  snapshot(): NodeSnapshot
  /**
   * Returns the state that a simulation compares between nodes, or undefined before the node has
   * started.
   * @param isWanted Selects the nodes whose entries are listed.
   * @internal
   */
  debugView(isWanted?: (nodeId: string) => boolean): DebugView | undefined
  /**
   * Returns the problems that this node knows of, most severe first, or undefined if the node has
   * no monitoring.
   * @internal
   */
  debugProblems(): readonly Problem[] | undefined
  /**
   * The node's table of measurements.
   * @internal
   */
  debugWork(): WorkFeed
  /**
   * Returns the node's meters, or undefined if it has no monitoring. A simulated node does not
   * watch its process, so a test tells them about its requests.
   * @internal
   */
  debugMeters(): Meters | undefined
  /**
   * Returns the firing alerts, or undefined if the node has no monitoring.
   * @internal
   */
  debugAlerts(): readonly Alert[] | undefined
  /**
   * Returns what the management API reads, or undefined if the node has no monitoring.
   * @internal
   */
  debugManagement(): ManagementViews | undefined
  /**
   * Returns the control plane's view of the fabric, or undefined before the node has started.
   * @internal
   */
  debugSnapshot(): DebugSnapshot | undefined
  /**
   * Sends a goodbye message to the peers, but keeps running.
   * @internal
   */
  sayGoodbye(reason: GoodbyeReason): Promise<void>
  /**
   * Starts the node and its listeners. On failure, rejects with `TransportError` or another error
   * whose one-line message says what to change.
   */
  start(): Promise<void>
  /**
   * Serves clients on the port of an existing web server, and optionally the dashboard and an HTTP
   * gateway. The server keeps all other paths. The server and the node may start in either order;
   * until the node is running, its paths respond with 503.
   * @param server A `node:http` or `node:https` server, as returned by `app.listen()` in Express
   *   and `serve()` in Hono. For Fastify, use `mpreg/fastify`.
   * @throws {InvalidOptionError} If an argument is invalid.
   */
  attach(server: Server, options?: AttachOptions): Attachment
  /**
   * Runs `work`, and records it as a request to the dependency with this name, such as a database.
   * Resolves or rejects as `work` does. Requests with `fetch`, `node:http`, `pg`, Postgres.js,
   * mysql2, ioredis and node-redis are recorded without this, and so are waits on other sockets.
   * @example
   * const order = await node.measure('orders-db', () => orders.findOne({ id }))
   */
  measure<T>(name: string, work: () => T): Promise<Awaited<T>>
  /**
   * Ends the program on SIGINT (Ctrl-C) or SIGTERM: first the attached web servers, then the node
   * with its consumers, then the process. A second signal ends the process at once. Running
   * requests of other HTTP servers finish before the process ends. A program without a web server
   * has until the default of `timeoutMs` to finish other work.
   */
  stopOnSignals(): void
  /**
   * Shuts the application down on SIGINT or SIGTERM, including the other components listed in
   * `options`. {@link StopOptions} describes the order.
   * @throws {InvalidOptionError} If an option is invalid.
   */
  stopOnSignals(options: StopOptions): void
  /**
   * Stops the node. It waits for its consumers' handlers, refuses new calls, waits for the running
   * ones, and closes every connection. Handlers and calls get 30 s, or `drainSeconds` if that is
   * longer. Calling it again is harmless.
   */
  stop(): Promise<void>
}

/**
 * Allows each hook to be `undefined`, which an optional method does not accept under
 * `exactOptionalPropertyTypes`.
 */
type SomeHooks<Hooks> = { [Name in keyof Hooks]: Hooks[Name] | undefined }

/** The API of a node in this process, and what it needs from its environment. */

import type { Server } from 'node:net'
import type { Env, Presence } from '../../base/index.ts'
import type { Client, Contract } from '../../client/for-nodes.ts'
import type { ListedPeer } from '../../fabric/index.ts'
import type { TopicExplanation } from '../../pubsub/index.ts'
import type { Call, CallMiddleware, FunctionOptions } from '../../rpc/index.ts'
import type { Settings, SettingsFormat } from '../../settings/index.ts'
import type { SystemDefinition } from '../../systems/contract/index.ts'
import type { LogSink, WorkFeed } from '../../telemetry/index.ts'
import type { Network } from '../../transport/index.ts'
import type { GoodbyeReason, Message, Problem } from '../../wire/index.ts'
import type { NamedSystems } from '../definitions.ts'
import type { DebugSnapshot } from '../diagnosis/debug-snapshot.ts'
import type { DebugView } from '../diagnosis/debug-view.ts'
import type { Explainer } from '../diagnosis/explainer.ts'
import type { NodeFacts } from '../diagnosis/node-facts.ts'
import type { WorkerFunction } from '../placement/worker-pool.ts'
import type { OwnSubscribeOptions } from '../presence/program-presence.ts'
import type { Anywhere } from '../program/program-client.ts'
import type { Machine } from '../runtime/machine.ts'
import type { StopOptions } from '../runtime/stop-on-signals.ts'
import type { CallOptions } from '../sessions/in-process-calls.ts'
import type { OwnMessage } from '../sessions/in-process-subscriptions.ts'
import type { PublishMiddleware } from '../sessions/publish-middleware.ts'
import type { Attachment, AttachOptions } from '../web/attach-api.ts'
import type { PeerExplanation } from '../wiring/fabric.ts'
import type { RouteTrace } from '../wiring/routing.ts'
import type { NodeSnapshot } from './node-snapshot.ts'

/** What a node needs of the world; everything has a real default. */
export interface NodeDeps {
  readonly env?: Env | undefined
  readonly network?: Network | undefined
  /**
   * With a `network`: what is measured of the process, and where it stores. Default: such a node
   * measures nothing.
   * @internal
   */
  readonly machine?: Machine | undefined
  readonly logSink?: LogSink | undefined
  /** Where the `MPREG_DEBUG_*` switches are read; default: the process's own. */
  readonly environment?: Readonly<Record<string, string | undefined>> | undefined
  /** Systems of your own, which the node runs beside its queues and discovery. */
  readonly systems?: readonly SystemDefinition[] | undefined
  /** Types the node, and checks its arguments, events and queue messages: see `defineContract`. */
  readonly contract?: Contract | undefined
}

export interface Node extends NamedSystems, Presence {
  readonly settings: Settings
  /** This node without the types of its API: any name, any payload. */
  readonly untyped: Node
  /**
   * Queues and coordination as a client of this node has them, whichever systems this node runs
   * itself.
   */
  readonly anywhere: Anywhere
  /** ULID of this run. */
  readonly instanceId: string
  /** The node id, `ws://host:port`; known once the port is, at the latest after {@link start}. */
  readonly url: string
  /** URLs of all listeners, with the ports really bound. */
  readonly endpoints: readonly string[]
  /** The function gets the running call as its first argument: its signal, deadline and caller. */
  register(
    name: string,
    target: (call: Call, ...args: never[]) => unknown,
    options: FunctionOptions & { readonly withCall: true },
  ): void
  /**
   * Makes a function callable. Its parameter names are read off the function unless
   * `options.params` declares them. A function given as `{ module, export }` runs in a worker
   * thread.
   * @throws RegistrationError
   */
  register(
    name: string,
    target: ((...args: never[]) => unknown) | WorkerFunction,
    options?: FunctionOptions,
  ): void
  /** Removes one version of a function, or all; the number removed. */
  unregister(name: string, version?: string): number
  /** Hooks around every call, in the order added. */
  use(middleware: CallMiddleware): void
  /** The same, where some hooks may be `undefined`. */
  use(middleware: SomeHooks<CallMiddleware>): void
  /** Hooks around every publication of a client. */
  usePublish(middleware: PublishMiddleware): void
  /** The same, where some hooks may be `undefined`. */
  usePublish(middleware: SomeHooks<PublishMiddleware>): void
  /**
   * Publishes on this node; the number of subscriptions that got the message. If the event has to
   * wait for an asynchronous schema of the contract, the number is 0, and an invalid event is
   * logged.
   * @throws SchemaError
   */
  publish(topic: string, payload: unknown, headers?: Readonly<Record<string, unknown>>): number
  /**
   * In-process subscription; the function returned ends it. What `receive` throws, or rejects with,
   * is logged.
   */
  subscribe<T = unknown>(
    patterns: string | readonly string[],
    receive: (message: OwnMessage<T>) => void | Promise<void>,
  ): () => void
  /**
   * The same as a member of the topics: see {@link Presence}.
   * @throws SubscriptionError, InvalidOptionError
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
   * Calls a function, wherever in the fabric it is, as a client of this node would.
   * @throws RpcError wherever the function threw (by way of the promise)
   */
  call(fun: string, ...args: readonly unknown[]): Promise<unknown>
  call<T>(fun: string, ...args: readonly unknown[]): Promise<T>
  /** The same, asking for more than a name. */
  callWith(options: CallOptions, fun: string, ...args: readonly unknown[]): Promise<unknown>
  callWith<T>(options: CallOptions, fun: string, ...args: readonly unknown[]): Promise<T>
  /**
   * Sends a message to a queue, wherever in the fabric that is, as {@link Client.send} does. This
   * node needs no queues of its own.
   */
  readonly send: Client['send']
  /** The same for a job, whose result the program can wait for: see {@link Client.submit}. */
  readonly submit: Client['submit']
  /** The handle of a job that any program has submitted: see {@link Client.job}. */
  readonly job: Client['job']
  /**
   * Consumes a queue, wherever in the fabric that is, as {@link Client.consume} does. The consumer
   * begins when the node has started. When the node stops, running handlers get `drainSeconds` to
   * finish, and at least 30 s.
   */
  readonly consume: Client['consume']
  /** The same with several messages at a time: see {@link Client.consumeBatch}. */
  readonly consumeBatch: Client['consumeBatch']
  /**
   * What a system offers programs in this process; undefined while it is switched off.
   * @throws InvalidOptionError for a system that this node does not have
   */
  system<Api, Snapshot>(definition: SystemDefinition<Api, Snapshot>): Api | undefined
  /** The other nodes that are there, as `list_peers` shows them. */
  listPeers(): readonly ListedPeer[]
  /**
   * Everything this node knows of another: links, how dialling goes, what failure detection holds,
   * why it is not listed.
   */
  explainPeer(nodeId: string): PeerExplanation
  /**
   * The routes to a cluster, what was held against each, and where a message for it would go now.
   */
  explainRoute(cluster: string, avoid?: readonly string[]): RouteTrace
  /**
   * Takes up the routing settings of a document (policies, stability, tags, link costs, signatures,
   * keys, areas) while the node runs; those it does not mention stay as they are. A wrong document
   * changes nothing.
   * @param source its name, for errors
   * @returns warnings, which are also logged
   * @throws SettingsError naming every problem and its line
   */
  reloadRouting(text: string, format: SettingsFormat, source?: string): readonly string[]
  /**
   * Explanations of functions, routes, peers, topics and whatever systems explain, in one form for
   * people and for HTTP.
   */
  readonly explain: Explainer
  /** The facts about this node that the doctor judges. */
  diagnosis(): NodeFacts
  /**
   * Where the node can be asked about itself over HTTP; null without monitoring, or before the
   * start.
   */
  readonly monitoringUrl: string | null
  /**
   * Announces to peers where this node can be asked.
   * @internal
   */
  announceMonitoring(url: string | null): void
  /** Who would get a message published on a topic now, by which way, and why others would not. */
  explainTopic(topic: string): TopicExplanation
  snapshot(): NodeSnapshot
  /**
   * What a simulation compares between nodes; undefined before the start.
   * @param isWanted whose entries are listed
   * @internal
   */
  debugView(isWanted?: (nodeId: string) => boolean): DebugView | undefined
  /**
   * What this node knows to be wrong, the worst first; undefined where it measures nothing.
   * @internal
   */
  debugProblems(): readonly Problem[] | undefined
  /**
   * The node's table of measurements.
   * @internal
   */
  debugWork(): WorkFeed
  /**
   * How the control plane sees the fabric; undefined before the start.
   * @internal
   */
  debugSnapshot(): DebugSnapshot | undefined
  /**
   * Says goodbye to the others, and stays.
   * @internal
   */
  sayGoodbye(reason: GoodbyeReason): Promise<void>
  /**
   * Listens.
   * @throws TransportError and others, with one line that says what to change
   */
  start(): Promise<void>
  /**
   * Serves clients on the port of a web server, and on request the dashboard and an HTTP gateway.
   * The server keeps all other paths. Either may start first: until the node runs, its paths answer
   * 503.
   * @param server of `node:http` or `node:https`: what `app.listen()` of Express and `serve()` of
   *   Hono return. For Fastify use `mpreg/fastify`
   * @throws InvalidOptionError
   */
  attach(server: Server, options?: AttachOptions): Attachment
  /**
   * Ends the program on SIGINT (Ctrl-C) or SIGTERM: first the attached web servers, then the node
   * with its consumers, then the process. A second signal ends the process at once. Running
   * requests of other HTTP servers finish before the process ends. A program without a web server
   * has until the default of `timeoutMs` to finish other work.
   */
  stopOnSignals(): void
  /**
   * The same, with the other parts of the program in their order.
   * @throws InvalidOptionError
   */
  stopOnSignals(options: StopOptions): void
  /**
   * Waits for the handlers of its consumers, stops accepting, lets running requests finish for half
   * a second, closes every connection. Idempotent.
   */
  stop(): Promise<void>
}

/** Under `exactOptionalPropertyTypes`, an optional method does not take `undefined`. */
type SomeHooks<Hooks> = { [Name in keyof Hooks]: Hooks[Name] | undefined }

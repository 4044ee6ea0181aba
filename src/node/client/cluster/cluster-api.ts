/**
 * The types of a client for a whole cluster. The client discovers the nodes, sends each request to
 * the best one, and fails over to another if that node fails.
 *
 * A request reaches its function at most once: it goes to a second node only if the first cannot
 * have run it. If the connection is lost after a request was sent and before its answer arrived,
 * the request rejects with `ResultUnknownError`, unless the caller marked it as idempotent.
 *
 * @example
 * const cluster = await connectCluster({ seeds: ['ws://10.0.0.1:7400', 'ws://10.0.0.2:7400'] })
 * const sum = await cluster.call('add', 1, 2)
 */
/// <reference lib="esnext.disposable" preserve="true" />

import type { Callable } from '../../../core/client/callable.ts'
import type { MessageHeaders } from '../../../core/client/headers.ts'
import type {
  ClientOptions,
  ClusterCallOptions,
  Repeatable,
  RequestOptions,
  Response,
  StreamOptions,
} from '../../../core/client/options.ts'
import type { CommandInit, RawJson } from '../../../core/wire/browser.ts'
import type { Client, Functions, Streamed } from '../api.ts'
import type { EndpointScore } from './endpoint-score.ts'

/** The options that a cluster client shares with a single-node client. */
type NodeOptions = Pick<
  ClientOptions,
  | 'authToken'
  | 'tokenInUrl'
  | 'apiKey'
  | 'tls'
  | 'timeoutMs'
  | 'connectTimeoutMs'
  | 'pendingMax'
  | 'raiseRemoteFailures'
  | 'logDebugScopes'
  | 'withholdErrorMessages'
  | 'env'
  | 'program'
  | 'release'
  | 'callGraph'
  | 'tracer'
  | 'contract'
  | 'defaults'
>

export interface ClusterClientOptions extends NodeOptions {
  /**
   * The URLs of the nodes to connect to first, and to fall back on when no other node is left. If
   * the seeds are web servers (`node.attach`), the client connects only to them.
   */
  readonly seeds: string | readonly string[]
  /** How often the client refreshes its list of nodes and their load. Defaults to 5,000 ms. */
  readonly refreshIntervalMs?: number | undefined
  /** How long an endpoint is avoided after its connection failed. Defaults to 2,000 ms. */
  readonly failureCooldownMs?: number | undefined
  /**
   * How calls are spread over the nodes. `adaptive` spreads them evenly, and avoids nodes at which
   * the function is slow or fails. `least_connections` uses the node with the lowest score, which
   * is mostly its number of clients. The default is `adaptive`, unless `latencyWeight` or
   * `errorWeight` is given.
   */
  readonly balancing?: 'adaptive' | 'least_connections' | undefined
  /**
   * The points added to an endpoint's score for each millisecond of mean latency. Lower scores are
   * preferred. Defaults to 0.01.
   */
  readonly latencyWeight?: number | undefined
  /**
   * The points added to an endpoint's score at an error rate of 100%. Lower scores are preferred.
   * Defaults to 50.
   */
  readonly errorWeight?: number | undefined
  /**
   * How long an endpoint's measured latency and error rate stay valid after its last request.
   * Defaults to 30,000 ms.
   */
  readonly healthStaleMs?: number | undefined
  /** Nodes in this region are tried first, regardless of their score. */
  readonly preferredRegion?: string | undefined
  /** These endpoints are tried first, regardless of their region and score. */
  readonly preferredUrls?: readonly string[] | undefined
  /**
   * Whether to look in other clusters if no node of this cluster knows a function. The client then
   * queries the summaries to find the clusters that offer the function, and calls it there.
   * Defaults to false.
   */
  readonly summaryRedirect?: boolean | SummaryRedirect | undefined
}

/**
 * Controls which summaries a redirect considers, and how many nodes of another cluster it uses as
 * entry points.
 */
export interface SummaryRedirect {
  /** The scope of the summaries to query. Defaults to `global`. */
  readonly scope?: 'region' | 'global' | undefined
  /** The maximum number of entry point URLs for each cluster. Defaults to 2. */
  readonly ingressLimit?: number | undefined
  readonly ingressScope?: 'zone' | 'region' | 'global' | undefined
}

export interface ClusterRequestOptions extends RequestOptions, Repeatable {}

export interface EndpointExplanation {
  readonly url: string
  /**
   * The id of the endpoint's node. It is null, as are `clusterId` and `region`, for a seed that no
   * node advertises.
   */
  readonly nodeId: string | null
  readonly clusterId: string | null
  readonly region: string | null
  readonly connected: boolean
  /** Whether subscriptions and publications go through this endpoint. */
  readonly carriesTopics: boolean
  /**
   * The endpoint's position in the order in which endpoints are tried, starting at 1. It is null if
   * the endpoint is skipped.
   */
  readonly rank: number | null
  /**
   * The option that ranks this endpoint ahead of others regardless of score: `preferredUrls`,
   * `preferredRegion` or neither.
   */
  readonly preference: 'url' | 'region' | 'none'
  /** Why the endpoint is skipped, or null if it is not. */
  readonly skipped: 'cooling_down' | 'undialable' | null
  /** The milliseconds until an endpoint that is cooling down is tried again. */
  readonly retryInMs: number | null
  readonly score: EndpointScore
  readonly lastError: string | null
}

export interface ClusterClientStats {
  /** The number of endpoints in the cluster map. */
  readonly endpoints: number
  readonly connections: number
  readonly subscriptions: number
  /** How many times a request was sent on to another endpoint after its first. */
  readonly failovers: number
  /**
   * How many of the failovers repeated a request that may already have run, which `idempotent`
   * allows.
   */
  readonly repeated: number
  /** The number of requests that rejected with `ResultUnknownError`. */
  readonly resultsUnknown: number
  readonly mapRefreshes: number
  readonly mapFailures: number
  /** How many times the subscriptions moved to another endpoint. */
  readonly topicMoves: number
  /** Messages that a `messages()` loop dropped, because it did not read them in time. */
  readonly messagesDropped: number
  /** Attempts of calls that timed out in this client, or that their signal aborted. */
  readonly callsAbandoned: number
}

type SameAsClient<F> = Pick<
  Client<F>,
  | 'call'
  | 'stream'
  | 'subscribe'
  | 'messages'
  | 'presence'
  | 'watchPresence'
  | 'publishWithReply'
  | 'declareQueue'
  | 'send'
  | 'submit'
  | 'job'
  | 'jobs'
  | 'workflow'
  | 'workflows'
  | 'consume'
  | 'consumeBatch'
  | 'queues'
  | 'cache'
  | 'coordination'
  | 'anywhere'
  | 'close'
>

export interface ClusterClient<F = Functions> extends SameAsClient<F> {
  /** The same client without its function types. */
  readonly untyped: ClusterClient
  callWith<K extends keyof F & string>(
    options: ClusterCallOptions,
    fun: K,
    ...args: Partial<Callable<F, K>['args']>
  ): Promise<Callable<F, K>['result']>
  streamWith<K extends keyof F & string>(
    options: ClusterCallOptions & StreamOptions,
    fun: K,
    ...args: Partial<Callable<F, K>['args']>
  ): Streamed<F, K>
  callRaw(options: ClusterCallOptions, fun: string, ...args: unknown[]): Promise<RawJson>
  request(
    cmds: readonly CommandInit[],
    options?: ClusterRequestOptions,
  ): Promise<Readonly<Record<string, unknown>>>
  requestFull(cmds: readonly CommandInit[], options?: ClusterRequestOptions): Promise<Response>
  /**
   * Publishes a message on a topic. A retried message keeps its id, so subscribers that use this
   * package receive it only once.
   */
  publish(
    topic: string,
    payload: unknown,
    headers?: MessageHeaders,
    options?: Repeatable,
  ): Promise<void>
  /**
   * Refreshes the cluster map now. If no node can be queried, it rejects and the client keeps the
   * old map.
   */
  refresh(): Promise<void>
  /**
   * Lists every endpoint with the components of its score, in the order in which they are tried.
   * Skipped endpoints come last, each with the reason.
   */
  explainEndpoints(): readonly EndpointExplanation[]
  stats(): ClusterClientStats
  [Symbol.asyncDispose](): Promise<void>
}

/**
 * A client of a whole cluster: it knows the nodes, sends each request to the one that serves it
 * best, and tries another when one fails.
 *
 * @example
 * const cluster = await connectCluster({ seeds: ['ws://10.0.0.1:7400', 'ws://10.0.0.2:7400'] })
 * const sum = await cluster.call('add', 1, 2)
 *
 * A request reaches its function at most once: it goes to a second node only when the first can not
 * have run it. If a request was sent and its answer was lost with the connection, it rejects with
 * `ResultUnknownError`, unless the caller has marked it as idempotent.
 */
/// <reference lib="esnext.disposable" preserve="true" />
import type { CommandInit, RawJson } from '../../wire/browser.ts'
import type {
  Callable,
  CallOptions,
  Client,
  ClientOptions,
  Functions,
  RequestOptions,
  Response,
  Streamed,
  StreamOptions,
} from '../api.ts'
import type { MessageHeaders } from '../headers.ts'
import type { EndpointScore } from './endpoint-score.ts'

/** The options of a single-node client that a cluster client passes on. */
type NodeOptions = Pick<
  ClientOptions,
  | 'authToken'
  | 'apiKey'
  | 'tls'
  | 'timeoutMs'
  | 'connectTimeoutMs'
  | 'pendingMax'
  | 'raiseRemoteFailures'
  | 'logDebugScopes'
  | 'env'
  | 'program'
  | 'release'
  | 'callGraph'
  | 'tracer'
  | 'contract'
>

export interface ClusterClientOptions extends NodeOptions {
  /**
   * URLs of the nodes to start with, and to return to when no other is left. Through web servers
   * (`node.attach`) the client uses no others.
   */
  readonly seeds: string | readonly string[]
  /** How often the client asks for the nodes and their load. Default 5 000. */
  readonly refreshIntervalMs?: number | undefined
  /** How long an endpoint is avoided after its connection failed. Default 2 000. */
  readonly failureCooldownMs?: number | undefined
  /**
   * How calls are spread over the nodes. `adaptive` spreads them evenly, and avoids nodes at which
   * the function is slow or fails. `least_connections` uses the node with the lowest score, which
   * is mostly its number of clients. The default is `adaptive`, unless `latencyWeight` or
   * `errorWeight` is given.
   */
  readonly balancing?: 'adaptive' | 'least_connections' | undefined
  /** Points of score for each millisecond of mean latency. Default 0.01. */
  readonly latencyWeight?: number | undefined
  /** Points of score for an endpoint that always fails. Default 50. */
  readonly errorWeight?: number | undefined
  /** How long an outcome at an endpoint counts. Default 30 000. */
  readonly healthStaleMs?: number | undefined
  /** Nodes of this region go first, whatever their score. */
  readonly preferredRegion?: string | undefined
  /** These endpoints go first, whatever their region and score. */
  readonly preferredUrls?: readonly string[] | undefined
  /**
   * When no node of this cluster knows a function: ask for the summaries of clusters that offer it,
   * and call it there. Default false.
   */
  readonly summaryRedirect?: boolean | SummaryRedirect | undefined
}

/** Which summaries count, and how many nodes of another cluster to use as entry points. */
export interface SummaryRedirect {
  /** Default `global`. */
  readonly scope?: 'region' | 'global' | undefined
  /** URLs for each cluster. Default 2. */
  readonly ingressLimit?: number | undefined
  readonly ingressScope?: 'zone' | 'region' | 'global' | undefined
}

/** May be carried out more than once. */
export interface Repeatable {
  /**
   * The request may run twice: repeat it on another node when its answer is lost with the
   * connection. Default false.
   */
  readonly idempotent?: boolean | undefined
}

export interface ClusterCallOptions extends CallOptions, Repeatable {
  /**
   * URLs to try before all others: with `targetCluster`, those that `summary_query` names as the
   * ways into the cluster of a summary.
   */
  readonly ingress?: readonly string[] | undefined
}
export interface ClusterRequestOptions extends RequestOptions, Repeatable {}

export interface EndpointExplanation {
  readonly url: string
  /** Null, like cluster and region, for a seed that no node advertises. */
  readonly nodeId: string | null
  readonly clusterId: string | null
  readonly region: string | null
  readonly connected: boolean
  /** Subscriptions and publications go here. */
  readonly carriesTopics: boolean
  /** Place in the order in which endpoints are tried, from 1; null when it is not tried. */
  readonly rank: number | null
  /** Why it comes before or after others with its score. */
  readonly preference: 'url' | 'region' | 'none'
  /** Why it is not tried. */
  readonly skipped: 'cooling_down' | 'undialable' | null
  /** Until it is tried again, ms. */
  readonly retryInMs: number | null
  readonly score: EndpointScore
  readonly lastError: string | null
}

export interface ClusterClientStats {
  /** Endpoints of the cluster map. */
  readonly endpoints: number
  readonly connections: number
  readonly subscriptions: number
  /** Requests given to a second or further endpoint. */
  readonly failovers: number
  /** Of these, those that were sent before and repeated because they are `idempotent`. */
  readonly repeated: number
  /** Requests that ended in `ResultUnknownError`. */
  readonly resultsUnknown: number
  readonly mapRefreshes: number
  readonly mapFailures: number
  /** How often subscriptions moved to another endpoint. */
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
  | 'send'
  | 'submit'
  | 'job'
  | 'consume'
  | 'consumeBatch'
  | 'queues'
  | 'cache'
  | 'coordination'
  | 'close'
>

export interface ClusterClient<F = Functions> extends SameAsClient<F> {
  /** This client without its function types. */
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
  /** A repeated message keeps its id: subscribers of this package get it once. */
  publish(
    topic: string,
    payload: unknown,
    headers?: MessageHeaders,
    options?: Repeatable,
  ): Promise<void>
  /** Asks for the nodes now. Rejects when no node can be asked, and keeps the old map. */
  refresh(): Promise<void>
  /**
   * Every endpoint with the parts of its score, in the order of trial, and why the others are not
   * tried.
   */
  explainEndpoints(): readonly EndpointExplanation[]
  stats(): ClusterClientStats
  [Symbol.asyncDispose](): Promise<void>
}

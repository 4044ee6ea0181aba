/** The options and states that all clients share, whichever features they have. */
import type { Env, Tracer } from '../base/index.ts'
import type { Connection, DialOptions } from '../transport/browser.ts'
import type { ProgramName, RequestInit, WaitFor } from '../wire/browser.ts'
import type { TokenSource } from './auth-token.ts'
import type { CallTarget } from './call-frame.ts'
import type { Contract } from './contract/contract.ts'

/**
 * A function that opens a connection. The package's Node.js and browser entry points each supply
 * their own.
 */
export type Dial = (url: string, options: DialOptions) => Promise<Connection>

export interface ClientOptions {
  /** The URL of a node, such as `ws://127.0.0.1:10000`. */
  readonly url: string
  /**
   * The bearer token, or a function that returns it. The function is called for each connection
   * attempt, and shortly before the token expires. The connection and its subscriptions then stay
   * as they are.
   */
  readonly authToken?: string | TokenSource | undefined
  /**
   * Whether the token may be sent in the URL, where proxies log it. It is false by default. Only a
   * Python node needs it: for a browser, and for a token that is not one word of Latin-1.
   */
  readonly tokenInUrl?: boolean | undefined
  /** API key (Node.js only). */
  readonly apiKey?: string | undefined
  /** Certificates (Node.js only). */
  readonly tls?: DialOptions['tls'] | undefined
  /**
   * How long to wait for an answer. Defaults to 35,000 ms, so that a node that reaches its own
   * deadline of 30 s can still report that first.
   */
  readonly timeoutMs?: number | undefined
  /** The timeout of one connection attempt. Defaults to 30,000 ms. */
  readonly connectTimeoutMs?: number | undefined
  /**
   * The maximum number of requests that may be waiting for an answer at the same time. Defaults to
   * 10,000.
   */
  readonly pendingMax?: number | undefined
  /** Whether to reconnect when the connection is lost. Defaults to true. */
  readonly reconnect?: boolean | undefined
  /**
   * Whether requests made while disconnected reject immediately with `NotConnectedError` instead of
   * waiting for the connection. Defaults to false.
   */
  readonly failFast?: boolean | undefined
  /**
   * Whether a call rejects if its function failed on another node. If false, the call resolves with
   * `{ error, command, … }` instead. Defaults to true.
   */
  readonly raiseRemoteFailures?: boolean | undefined
  /** Called whenever the state of the connection changes. */
  readonly onState?: ((state: ClientState, cause?: Error) => void) | undefined
  /**
   * Writes the DEBUG lines of these scopes to the console: `client` for all, `client.api` for
   * requests, `client.pubsub` for subscriptions, `cluster` for a cluster client's choice of nodes.
   * Default in Node.js: `MPREG_LOG_DEBUG_SCOPES`. It has no effect together with `env`.
   */
  readonly logDebugScopes?: readonly string[] | undefined
  /**
   * Logs and traces only the class, code and place of an error, like the node's setting of this
   * name. The build for browsers logs whole errors.
   */
  readonly withholdErrorMessages?: boolean | undefined
  /**
   * The clock, random number source and logger. Tests can pass virtual ones. By default, warnings
   * and errors go to the console.
   */
  readonly env?: Env | undefined
  /**
   * Identifies the application that runs this client. Nodes show it as the consumer of their
   * queues. In Node.js it defaults to the application's file, process and host.
   */
  readonly program?: ProgramName | undefined
  /**
   * The release of the application, such as a version or a commit. Nodes measure its work by
   * release, and list a new release as a change. Default in Node.js: `MPREG_RELEASE`.
   */
  readonly release?: string | undefined
  /**
   * Whether the calls, sends and publications of a handler are linked to its queue or topic.
   * Default true.
   */
  readonly callGraph?: boolean | undefined
  /**
   * Records calls and publications as spans. In Node.js it defaults to the OpenTelemetry SDK, if
   * one was registered before connecting.
   */
  readonly tracer?: Tracer | undefined
  /**
   * A contract that gives the client its types and validates its events and queue messages. See
   * `defineContract`.
   */
  readonly contract?: Contract | undefined
  /** Has no effect. Any other value is refused. */
  readonly defaults?: '0.8' | undefined
}

export type ClientState = 'connecting' | 'connected' | 'disconnected' | 'closed'

export interface CallOptions extends CallTarget {
  /**
   * How long to wait for the answer. Defaults to the client's `timeoutMs`. The function may still
   * run to completion after the timeout. A stream, or a call with `waitFor`, may last this long
   * even if the node's limit for requests is lower.
   */
  readonly timeoutMs?: number | undefined
  /** Aborting this signal stops waiting for the answer. */
  readonly signal?: AbortSignal | undefined
  /**
   * The events that must arrive before the function runs. Arguments can refer to an event by the
   * name given here, in the same way as they refer to the results of other commands.
   */
  readonly waitFor?: WaitFor | undefined
  /**
   * An id for the call, which must be a single word. Other callers can use it to wait for the
   * result and to follow the call's progress on topics.
   */
  readonly id?: string | undefined
}

export interface StreamOptions extends CallOptions {
  /** How many parts the function may produce ahead of the loop that reads them. Defaults to 100. */
  readonly partsMax?: number | undefined
  /** Called when the function reports its progress. */
  readonly onProgress?:
    | ((progress: { readonly percent: number | null; readonly step: string | null }) => void)
    | undefined
}

export interface RequestOptions extends RequestInit {
  /** See {@link CallOptions.id}. */
  readonly id?: string | undefined
  /** How long to wait for the answer. Defaults to the client's `timeoutMs`. */
  readonly timeoutMs?: number | undefined
  /** Aborting this signal stops waiting for the answer. */
  readonly signal?: AbortSignal | undefined
}

/** The full response to a request. */
export interface Response {
  /** The results of the dependency graph's last level, by command name. */
  readonly results: Readonly<Record<string, unknown>>
  readonly intermediateResults: readonly Readonly<Record<string, unknown>>[]
  readonly executionSummary: Readonly<Record<string, unknown>> | null
}

export interface ClientStats {
  /**
   * The id of this client. It appears as the `publisher` of its messages and the `subscriber` of
   * its subscriptions.
   */
  readonly clientId: string
  readonly state: ClientState
  readonly pending: number
  readonly subscriptions: number
  readonly requestsSent: number
  readonly messagesReceived: number
  /** The number of received frames that were not JSON or did not match a pending request. */
  readonly framesIgnored: number
  readonly reconnects: number
  /** Messages that a `messages()` loop dropped, because it did not read them in time. */
  readonly messagesDropped: number
  /** Calls that timed out in this client, or that their signal aborted. */
  readonly callsAbandoned: number
}

/** The option that marks a request as safe to run more than once. */
export interface Repeatable {
  /**
   * Whether the request is safe to run twice. If true, it is retried on another node when the
   * connection is lost before the answer arrives. Defaults to false.
   */
  readonly idempotent?: boolean | undefined
}

export interface ClusterCallOptions extends CallOptions, Repeatable {
  /**
   * URLs to try before all others. With `targetCluster`, pass the entry points that `summary_query`
   * lists for that cluster.
   */
  readonly ingress?: readonly string[] | undefined
}

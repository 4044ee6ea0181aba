/**
 * The implementation of the cluster client. It chooses the endpoint for each request and handles
 * failover. Its interface is documented in cluster-api.ts.
 */

import type { CacheOptions } from '../../../cache/client/cache-api.ts'
import {
  type CallEnding,
  consoleLogWith,
  createRealEnv,
  describeThrown,
  detachedContext,
  type Env,
  type LogScope,
  unlessAborted,
  withTimeLimit,
  withTraceId,
} from '../../../core/base/index.ts'
import { ClientLogin } from '../../../core/client/auth-token.ts'
import { withTimeLeft } from '../../../core/client/call-frame.ts'
import {
  checkCommands,
  checkFunctionName,
  checkName,
  checkOptions,
} from '../../../core/client/check-options.ts'
import {
  ClientClosedError,
  CommandNotFoundError,
  ConnectionLostError,
  InvalidAnswerError,
  NotConnectedError,
  OverloadedError,
  RequestTimeoutError,
  ResultUnknownError,
} from '../../../core/client/errors.ts'
import type { PartReceiver } from '../../../core/client/followed-requests.ts'
import type { MessageHeaders } from '../../../core/client/headers.ts'
import { repetitions } from '../../../core/client/machine-session.ts'
import type {
  CallOptions,
  ClusterCallOptions,
  Dial,
  Repeatable,
  RequestOptions,
  Response,
} from '../../../core/client/options.ts'
import type { CacheKind } from '../../../core/client/pending-request.ts'
import type { MessageIdentity } from '../../../core/client/topics/publisher.ts'
import type { Subscription } from '../../../core/client/topics/subscription.ts'
import { SHARED_WARNINGS } from '../../../core/client/value-warnings.ts'
import {
  type ClientLoss,
  type CommandInit,
  copyValue,
  type RawJson,
  RpcError,
} from '../../../core/wire/browser.ts'
import type { Functions } from '../api.ts'
import { type NodeClient, REQUEST_TIMEOUT_MS } from '../client.ts'
import { ClientBase, type SubscribeArguments } from '../client-base.ts'
import { checkClusterOptions } from './check-cluster-options.ts'
import type {
  ClusterClient,
  ClusterClientOptions,
  ClusterClientStats,
  ClusterRequestOptions,
  EndpointExplanation,
  SummaryRedirect,
} from './cluster-api.ts'
import { type Candidate, ClusterEndpoints } from './cluster-endpoints.ts'
import { type ClusterLinks, createClusterLinks } from './cluster-links.ts'
import { clustersIn, endpointsIn, isSeedsOnly } from './cluster-map.ts'
import { ClusterTopics } from './cluster-topics.ts'
import { withoutNestedRefusal } from './nested-refusals.ts'

const REFRESH_INTERVAL_MS = 5_000
const FAILURE_COOLDOWN_MS = 2_000
const LATENCY_WEIGHT = 0.01
const ERROR_WEIGHT = 50
const HEALTH_STALE_MS = 30_000
/** This timeout is short, because there are other nodes to try. */
const CONNECT_TIMEOUT_MS = 5_000
const DISCOVERY_TIMEOUT_MS = 5_000
const ACK_TIMEOUT_MS = 10_000
const INGRESS_LIMIT = 2
/**
 * Every node knows all functions except the newest ones. If this many nodes do not know a function,
 * the others will not know it either.
 */
const NOT_FOUND_ANSWERS_MAX = 3
/** Functions that hand over a message. `close()` lets their calls finish. */
const SENDING: ReadonlySet<string> = new Set([
  'queue_send',
  'queue_send_many',
  'queue_job_submit',
  'queue_job_submit_many',
  'queue_event_send',
])

/** Makes one attempt of a call. */
type SendCall<T> = (
  client: NodeClient,
  options: CallOptions,
  args: readonly unknown[],
) => Promise<T>

/** A request that can be sent to one endpoint after another. */
interface ClusterRequest {
  /** Describes the request in error messages. */
  readonly what: string
  /** The functions that it calls, if the caller named them. */
  readonly funs?: readonly string[]
  readonly timeoutMs: number
  readonly signal?: AbortSignal | undefined
  /** See {@link Repeatable}. */
  readonly idempotent: boolean | undefined
  /** Whether a "command not found" answer (code 1001) proves that nothing has run. */
  readonly notFoundIsHarmless: boolean
  /** URLs that are tried before all others. */
  readonly first?: readonly string[] | undefined
  /**
   * Returns whether the caller has already received part of the result. Such a call is not retried,
   * because another node would start from the beginning.
   */
  readonly hasParts?: (() => boolean) | undefined
}

/** The outcomes of a request on the endpoints tried so far. */
interface Attempts {
  candidates: readonly Candidate[]
  /** The ids of the nodes that do not know the function. */
  withoutFunction: Set<string> | undefined
  /** How many times the request has been sent. */
  sent: number
  last: unknown
  /**
   * The latest "command not found" error. It is kept because an error from a node that was reached
   * is more informative than a connection error.
   */
  notFound: CommandNotFoundError | undefined
  /** Set if the request was sent and the connection was lost before the answer arrived. */
  unknown: ResultUnknownError | undefined
}

/**
 * Connects to the first reachable seed, and asks it for the other nodes.
 * @throws {NotConnectedError} If no seed can be reached.
 */
export async function connectClusterWith<F = Functions>(
  dial: Dial,
  options: ClusterClientOptions,
): Promise<ClusterClient<F>> {
  const client = new ClusterNodesClient(dial, options)
  await client.open()
  return client as unknown as ClusterClient<F>
}

class ClusterNodesClient extends ClientBase {
  readonly #env: Env
  readonly #log: LogScope
  readonly #timeoutMs: number
  readonly #publisher: string
  readonly #endpoints: ClusterEndpoints
  readonly #links: ClusterLinks
  readonly #topics: ClusterTopics
  readonly #refreshIntervalMs: number
  readonly #isAdaptive: boolean
  readonly #redirect: SummaryRedirect | undefined
  #stopRefreshing: (() => void) | undefined
  #refreshing: Promise<void> | undefined
  /** Publications and queue messages without an answer. They may still wait for a connection. */
  readonly #messages = new Set<Promise<unknown>>()
  /** The endpoint that got the latest queue message. */
  #messagesUrl: string | undefined
  #isClosed = false
  #failovers = 0
  #repeated = 0
  #resultsUnknown = 0
  #mapRefreshes = 0
  #mapFailures = 0

  constructor(dial: Dial, options: ClusterClientOptions) {
    checkClusterOptions(options)
    const { apiKey, tls, pendingMax, raiseRemoteFailures, tracer } = options
    const env = options.env ?? createRealEnv({ log: consoleLogWith(options.logDebugScopes) })
    super(env, options)
    this.#env = env
    this.#log = env.log.scope('cluster')
    this.#timeoutMs = options.timeoutMs ?? REQUEST_TIMEOUT_MS
    this.#refreshIntervalMs = options.refreshIntervalMs ?? REFRESH_INTERVAL_MS
    const hasWeights = options.latencyWeight !== undefined || options.errorWeight !== undefined
    this.#isAdaptive =
      options.balancing === undefined ? !hasWeights : options.balancing === 'adaptive'
    this.#redirect = options.summaryRedirect === true ? {} : options.summaryRedirect || undefined
    this.#publisher = `pubsub_client_${env.random.ulid()}`
    const seeds = typeof options.seeds === 'string' ? [options.seeds] : options.seeds
    this.#endpoints = new ClusterEndpoints(env.clock, {
      seeds: [...new Set(seeds)],
      failureCooldownMs: options.failureCooldownMs ?? FAILURE_COOLDOWN_MS,
      latencyWeight: options.latencyWeight ?? LATENCY_WEIGHT,
      errorWeight: options.errorWeight ?? ERROR_WEIGHT,
      healthStaleMs: options.healthStaleMs ?? HEALTH_STALE_MS,
      preferredRegion: options.preferredRegion,
      preferredUrls: options.preferredUrls ?? [],
    })
    // Subscribers run in the context of a connection, and any request may cause a dial.
    const inContext = detachedContext()
    this.#links = createClusterLinks({
      clock: env.clock,
      dial: (...given) => inContext(() => dial(...given)),
      login: new ClientLogin(env, options),
      options: {
        env,
        timeoutMs: this.#timeoutMs,
        connectTimeoutMs: options.connectTimeoutMs ?? CONNECT_TIMEOUT_MS,
        apiKey,
        tls,
        pendingMax,
        raiseRemoteFailures,
        tracer,
        program: options.program,
        release: options.release,
        ...{ [SHARED_WARNINGS]: this.valueWarnings },
      },
      onFailed: (url, error, lost) => {
        this.#endpoints.failed(url, error)
        if (url === this.#messagesUrl) this.#messagesUrl = undefined
        if (this.#log.debugOn)
          this.#log.debug(`node set aside for a while url=${url}: ${describeThrown(error).message}`)
        if (lost !== undefined) this.#topics.lost(lost)
      },
      onUndialable: (url, error) => this.#endpoints.undialable(url, error),
    })
    this.#topics = new ClusterTopics(env, () => this.#connectToBest())
  }

  async open(): Promise<void> {
    try {
      await this.#connectToBest()
    } catch (error) {
      await this.close()
      throw error
    }
    await this.#refreshQuietly()
    if (!this.#isClosed)
      this.#stopRefreshing = this.#env.timers.every(this.#refreshIntervalMs, () =>
        this.#refreshQuietly(),
      )
  }

  get untyped(): ClusterClient {
    return this as unknown as ClusterClient
  }

  /** Tries the endpoints in ranked order, and returns the first one that can be reached. */
  async #connectToBest(): Promise<{ url: string; client: NodeClient }> {
    let last: unknown
    for (const { url } of this.#endpoints.candidates()) {
      try {
        return { url, client: await this.#links.open(url) }
      } catch (error) {
        last = error
      }
    }
    throw this.#unreachable(last)
  }

  #unreachable(last: unknown): NotConnectedError {
    if (last === undefined)
      return new NotConnectedError('no endpoint of the cluster is left to try; nothing was sent')
    const { message } = describeThrown(last)
    return new NotConnectedError(
      `no endpoint of the cluster can be reached, nothing was sent; the last one: ${message}`,
      { cause: last },
    )
  }

  /**
   * Sends a request to one endpoint after another. It moves on only if the previous endpoint cannot
   * have run the request, or if the request is idempotent.
   */
  async #run<T>(
    request: ClusterRequest,
    send: (client: NodeClient, timeoutMs: number) => Promise<T>,
  ): Promise<T> {
    this.flushSends()
    const { clock } = this.#env
    const deadlineMs = clock.monotonic() + request.timeoutMs
    const attempts: Attempts = {
      candidates: this.#order(request),
      withoutFunction: undefined,
      sent: 0,
      last: undefined,
      notFound: undefined,
      unknown: undefined,
    }
    for (let next = 0; next < attempts.candidates.length; next++) {
      const { url, nodeId = url } = attempts.candidates[next] as Candidate
      if (this.#isClosed) throw closedError()
      request.signal?.throwIfAborted()
      if (attempts.withoutFunction?.has(nodeId)) continue
      const ready = this.#links.ready(url)
      const client = ready ?? (await this.#open(url, deadlineMs, request, attempts))
      const startedMs = clock.monotonic()
      if (startedMs >= deadlineMs) break
      if (client === undefined) continue
      this.#countAttempt(attempts)
      const replica = this.#endpoints.sent(request.funs?.[0], url)
      try {
        const result = await send(client, deadlineMs - startedMs)
        const nowMs = clock.monotonic()
        this.#endpoints.answered(url, nowMs - startedMs)
        replica?.ended('answered', nowMs - startedMs, nowMs)
        return result
      } catch (thrown) {
        const nowMs = clock.monotonic()
        replica?.ended(endingOf(request), nowMs - startedMs, nowMs)
        const error = withoutNestedRefusal(thrown, request.funs)
        const repeated = await this.#repeatAtMachine<T>(error, url, deadlineMs, request.signal)
        if (repeated !== undefined) return repeated.result
        attempts.last = error
        this.#noteAnswer(url, error, startedMs)
        const wasReady = ready !== undefined
        if (!this.#mayTryNext(request, attempts, error, { url, nodeId }, wasReady)) break
      }
    }
    throw this.#failureOf(attempts)
  }

  /**
   * Lets another process on the same machine finish a call whose process has died. Returns
   * undefined if that is not possible, in which case the original error applies.
   * @throws The error that the function threw.
   */
  async #repeatAtMachine<T>(
    error: unknown,
    lostUrl: string,
    deadlineMs: number,
    signal: AbortSignal | undefined,
  ): Promise<{ readonly result: T } | undefined> {
    const repetition = repetitions.get(error as object)
    if (repetition === undefined) return undefined
    const other = this.#endpoints
      .candidates()
      .find(({ nodeId = '', url }) => url !== lostUrl && repetition.urls.includes(nodeId))
    if (other === undefined) return undefined
    try {
      const client = await this.#links.open(other.url)
      const leftMs = Math.max(1, deadlineMs - this.#env.clock.monotonic())
      return { result: await client.repeat<T>(repetition, leftMs, signal) }
    } catch (failure) {
      signal?.throwIfAborted()
      if (failure instanceof RpcError && !isStopping(failure)) throw failure
      return undefined
    }
  }

  #countAttempt(attempts: Attempts): void {
    if (++attempts.sent > 1) this.#failovers++
    if (attempts.unknown !== undefined) this.#repeated++
  }

  /**
   * An error sent by a node counts as an answer for the endpoint's score, unless the node refused
   * the request because it is stopping.
   */
  #noteAnswer(url: string, error: unknown, startedMs: number): void {
    if (error instanceof RpcError && !isStopping(error))
      this.#endpoints.answered(url, this.#env.clock.monotonic() - startedMs)
  }

  #failureOf({ last, notFound, unknown }: Attempts): Error {
    if (unknown !== undefined) {
      this.#resultsUnknown++
      return unknown
    }
    return notFound ?? (last instanceof RpcError ? last : this.#unreachable(last))
  }

  /**
   * Opens a connection to an endpoint. Returns undefined if that fails or the deadline passes.
   * @throws The abort reason, if the request's signal is aborted.
   */
  async #open(
    url: string,
    deadlineMs: number,
    { signal }: ClusterRequest,
    attempts: Attempts,
  ): Promise<NodeClient | undefined> {
    const { clock, timers } = this.#env
    const opening = withTimeLimit(
      timers,
      deadlineMs - clock.monotonic(),
      () => this.#links.open(url),
      () => new Error('no connection in time'),
    )
    try {
      return await unlessAborted(opening, signal)
    } catch (error) {
      signal?.throwIfAborted()
      attempts.last = error
      return undefined
    }
  }

  /**
   * Returns whether a request that failed on this endpoint may be sent to another one.
   * @param wasReady Whether the connection was already open before this request.
   * @throws The given error, if it is the final outcome of the request.
   */
  #mayTryNext(
    request: ClusterRequest,
    attempts: Attempts,
    error: unknown,
    { nodeId, url }: Required<Candidate>,
    wasReady: boolean,
  ): boolean {
    const isRepeatable = request.idempotent === true
    if (error instanceof ConnectionLostError) {
      if (!error.mayHaveRun) return true
      attempts.unknown = resultUnknown(request.what, url, error)
      return isRepeatable && request.hasParts?.() !== true
    }
    // The application did not close the client, so the connection must have ended between being
    // opened and being used.
    const hasEnded = error instanceof ClientClosedError && !this.#isClosed
    if (error instanceof NotConnectedError || hasEnded) {
      // The connection had been lost unnoticed, which says nothing about the node's health. Try the
      // node again on a new connection, after the other endpoints.
      if (wasReady) attempts.candidates = [...attempts.candidates, { url, nodeId }]
      return true
    }
    if (isStopping(error)) {
      this.#endpoints.failed(url, error)
      return true
    }
    if (error instanceof RequestTimeoutError) this.#endpoints.timedOut(url)
    const isNotFound = error instanceof CommandNotFoundError
    if (!isNotFound || !(request.notFoundIsHarmless || isRepeatable)) throw error
    attempts.withoutFunction ??= new Set()
    attempts.withoutFunction.add(nodeId as string)
    attempts.notFound = error
    return attempts.withoutFunction.size < NOT_FOUND_ANSWERS_MAX
  }

  #order({ first = [], funs }: ClusterRequest): readonly Candidate[] {
    if (this.#isAdaptive && first.length === 0 && funs?.[0] !== undefined)
      return this.#endpoints.candidatesFor(funs[0])
    const candidates = this.#endpoints.candidates()
    if (first.length === 0) return candidates
    const known = new Map(candidates.map((candidate) => [candidate.url, candidate]))
    return [
      ...first.map((url) => known.get(url) ?? { url, nodeId: undefined }),
      ...candidates.filter(({ url }) => !first.includes(url)),
    ]
  }

  refresh(): Promise<void> {
    this.#refreshing ??= this.#readMap().finally(() => {
      this.#refreshing = undefined
    })
    return this.#refreshing
  }

  async #readMap(): Promise<void> {
    try {
      const map = await this.#query('cluster_map')
      const endpoints = endpointsIn(map)
      if (endpoints.length === 0 && !isSeedsOnly(map))
        throw new InvalidAnswerError('the cluster map names no nodes')
      this.#endpoints.learn(endpoints)
      this.#mapRefreshes++
      if (this.#log.debugOn) this.#log.debug(`cluster map read nodes=${endpoints.length}`)
    } catch (error) {
      this.#mapFailures++
      throw error
    }
    const { homeUrl } = this.#topics
    if (homeUrl !== undefined && this.#endpoints.isLeft(homeUrl)) this.#topics.leave()
    this.#links.tidy(
      (url) => this.#endpoints.knows(url),
      (url) => url === homeUrl,
    )
  }

  /** Calls a discovery function on any node. */
  #query(fun: string, ...args: unknown[]): Promise<unknown> {
    const request = {
      what: `'${fun}'`,
      timeoutMs: DISCOVERY_TIMEOUT_MS,
      idempotent: true,
      notFoundIsHarmless: true,
    }
    return this.#run(request, (client, timeoutMs) => client.callWith({ timeoutMs }, fun, ...args))
  }

  async #refreshQuietly(): Promise<void> {
    try {
      await this.refresh()
    } catch (error) {
      if (this.#log.debugOn) this.#log.debug(`cluster map not refreshed: ${error}`)
    }
  }

  call(fun: string, ...args: unknown[]): Promise<unknown> {
    return this.callWith({}, fun, ...args)
  }

  callWith(options: ClusterCallOptions, fun: string, ...args: unknown[]): Promise<unknown> {
    const send: SendCall<unknown> = (client, given, kept) => client.callWith(given, fun, ...kept)
    if (!SENDING.has(fun)) return this.#call(options, fun, args, send)
    return this.#tracked(
      this.#call({ ingress: this.#ingressForMessages(), ...options }, fun, args, send),
    )
  }

  /** Queue messages go through one endpoint while any is unanswered, which keeps their order. */
  #ingressForMessages(): readonly string[] {
    const last = this.#messagesUrl
    if (last === undefined || this.#messages.size === 0 || this.#endpoints.isLeft(last))
      this.#messagesUrl = this.#endpoints.candidates()[0]?.url
    return this.#messagesUrl === undefined ? [] : [this.#messagesUrl]
  }

  #tracked<T>(message: Promise<T>): Promise<T> {
    this.#messages.add(message)
    return message.finally(() => this.#messages.delete(message))
  }

  callRaw(options: ClusterCallOptions, fun: string, ...args: unknown[]): Promise<RawJson> {
    return this.#call(options, fun, args, (client, given, kept) =>
      client.callRaw(given, fun, ...kept),
    )
  }

  callFollowed(
    options: ClusterCallOptions,
    fun: string,
    args: readonly unknown[],
    receiver: PartReceiver,
  ): Promise<unknown> {
    let hasParts = false
    const noted: PartReceiver = {
      ...receiver,
      received(parts, ...more) {
        hasParts ||= parts.length > 0
        receiver.received(parts, ...more)
      },
    }
    return this.#call(
      options,
      fun,
      args,
      (client, given, kept) => client.callFollowed(given, fun, kept, noted),
      () => hasParts,
    )
  }

  async #call<T>(
    asked: ClusterCallOptions,
    fun: string,
    values: readonly unknown[],
    send: SendCall<T>,
    hasParts?: () => boolean,
  ): Promise<T> {
    checkFunctionName(fun)
    checkOptions('call', asked)
    // Each attempt encodes the call anew, and may first have to wait for a connection.
    const [options, args] = copyValue([asked, values] as const)
    const request = {
      what: `'${fun}'`,
      funs: [fun],
      timeoutMs: options.timeoutMs ?? this.#timeoutMs,
      signal: options.signal,
      idempotent: options.idempotent,
      notFoundIsHarmless: true,
      first: options.ingress,
      hasParts,
    }
    try {
      return await this.#run(request, (client, timeoutMs) =>
        send(client, withTimeLeft(options, timeoutMs), args),
      )
    } catch (error) {
      if (
        this.#redirect === undefined ||
        options.targetCluster !== undefined ||
        !(error instanceof CommandNotFoundError)
      )
        throw error
      for (const { cluster, ingress } of await this.#clustersWith(fun, this.#redirect)) {
        try {
          const target = { ...options, targetCluster: cluster }
          return await this.#run({ ...request, first: ingress }, (client, timeoutMs) =>
            send(client, withTimeLeft(target, timeoutMs), args),
          )
        } catch (other) {
          if (!(other instanceof CommandNotFoundError)) throw other
        }
      }
      throw error
    }
  }

  /**
   * Returns the clusters that advertise a function, each with the URLs of its nodes that accept
   * requests.
   */
  async #clustersWith(
    fun: string,
    redirect: SummaryRedirect,
  ): Promise<{ cluster: string; ingress: readonly string[] }[]> {
    const { ingressLimit = INGRESS_LIMIT, ingressScope, scope = 'global' } = redirect
    const query = {
      service_id: fun,
      scope,
      include_ingress: true,
      ingress_limit: ingressLimit,
      ingress_scope: ingressScope ?? null,
    }
    try {
      return clustersIn(await this.#query('summary_query', query), fun)
    } catch (error) {
      if (error instanceof ClientClosedError) throw error
      return []
    }
  }

  request(
    cmds: readonly CommandInit[],
    options: ClusterRequestOptions = {},
  ): Promise<Readonly<Record<string, unknown>>> {
    return this.#request(cmds, options, (client, kept, given) => client.request(kept, given))
  }

  requestFull(
    cmds: readonly CommandInit[],
    options: ClusterRequestOptions = {},
  ): Promise<Response> {
    return this.#request(cmds, options, (client, kept, given) => client.requestFull(kept, given))
  }

  async #request<T>(
    cmds: readonly CommandInit[],
    options: ClusterRequestOptions,
    send: (client: NodeClient, cmds: readonly CommandInit[], options: RequestOptions) => Promise<T>,
  ): Promise<T> {
    checkCommands(cmds)
    checkOptions('request', options)
    const { idempotent, ...init } = options
    const request = {
      what: `the request for ${cmds.map(({ fun }) => `'${fun}'`).join(', ')}`,
      funs: cmds.map(({ fun }) => fun),
      timeoutMs: options.timeoutMs ?? this.#timeoutMs,
      signal: options.signal,
      idempotent,
      // If one function of a graph is not found, the graph's other functions may already have run.
      notFoundIsHarmless: cmds.length === 1,
    }
    const kept = copyValue(cmds)
    return this.#run(request, (client, timeoutMs) =>
      send(client, kept, withTimeLeft(init, timeoutMs)),
    )
  }

  async askCache<T>(
    kind: CacheKind,
    members: () => string,
    { signal, timeoutMs }: CacheOptions = {},
  ): Promise<T> {
    // Reading, storing or removing a value twice is harmless, but incrementing twice is not.
    const idempotent = kind === 'cached' || kind === 'cachedMany'
    const request = {
      what: 'the request to the cache',
      timeoutMs: timeoutMs ?? this.#timeoutMs,
      signal,
      idempotent,
    }
    const text = members()
    // Prefer the same node for all cache requests, because the node that accepted a write has the
    // value first.
    const first = await this.#topics.home()
    return this.#run({ ...request, notFoundIsHarmless: true, first: [first] }, (client, leftMs) =>
      client.askCache<T>(kind, () => text, { timeoutMs: leftMs, ...(signal && { signal }) }),
    )
  }

  publish(
    topic: string,
    payload: unknown,
    headers: MessageHeaders = {},
    repeatable: Repeatable = {},
  ): Promise<void> {
    return this.#tracked(this.#publish(topic, payload, headers, repeatable))
  }

  async #publish(
    topic: string,
    payload: unknown,
    headers: MessageHeaders,
    { idempotent = false }: Repeatable,
  ): Promise<void> {
    checkName('a topic', topic)
    const { clock, random } = this.#env
    const identity: MessageIdentity = {
      timestamp: clock.wall(),
      messageId: random.ulid(),
      publisher: this.#publisher,
    }
    const request = {
      what: `the message on '${topic}'`,
      timeoutMs: ACK_TIMEOUT_MS,
      idempotent,
      notFoundIsHarmless: false,
    }
    const message = copyValue([payload, headers] as const)
    // All publications go through one endpoint, which preserves their order.
    const first = await this.#topics.home()
    await this.#run({ ...request, first: [first] }, (client) =>
      client.publish(topic, ...message, identity),
    )
  }

  protected addSubscription(...given: SubscribeArguments): Promise<Subscription> {
    return this.#topics.subscribe(...given)
  }

  reportLosses(losses: readonly ClientLoss[]): void {
    this.#links.ready(this.#topics.homeUrl ?? '')?.reportLosses(losses)
  }

  explainEndpoints(): readonly EndpointExplanation[] {
    return this.#endpoints.explain((url) => this.#links.isOpen(url), this.#topics.homeUrl)
  }

  stats(): ClusterClientStats {
    return {
      endpoints: this.#endpoints.size,
      connections: this.#links.size,
      subscriptions: this.#topics.size,
      failovers: this.#failovers,
      repeated: this.#repeated,
      resultsUnknown: this.#resultsUnknown,
      mapRefreshes: this.#mapRefreshes,
      mapFailures: this.#mapFailures,
      topicMoves: this.#topics.moves,
      messagesDropped: this.losses.counts.dropped,
      callsAbandoned: this.#links.callsAbandoned,
    }
  }

  async close(): Promise<void> {
    if (this.#isClosed) return
    const handingOver = this.handOver(() =>
      this.#messages.size === 0 ? undefined : Promise.allSettled(this.#messages),
    )
    if (handingOver !== undefined) await handingOver
    this.#isClosed = true
    this.rejectionLease.close()
    this.#stopRefreshing?.()
    this.#topics.close(closedError())
    await this.#links.close()
  }
}

function endingOf({ signal }: ClusterRequest): CallEnding {
  return signal?.aborted ? 'abandoned' : 'failed'
}

function isStopping(error: unknown): error is OverloadedError {
  return error instanceof OverloadedError && error.isStopping
}

function closedError(): ClientClosedError {
  return new ClientClosedError('the client was closed')
}

function resultUnknown(what: string, url: string, cause: ConnectionLostError): ResultUnknownError {
  const error = new ResultUnknownError(
    `the connection to ${url} was lost after ${what} was sent, so it may have been carried out; repeat it if that is safe, or pass 'idempotent: true'`,
    url,
    { cause },
  )
  return cause.traceId === undefined ? error : withTraceId(error, cause.traceId)
}

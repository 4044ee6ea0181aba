/**
 * One request to an HTTP server of the application, as the scope of the work that it starts.
 *
 * Its name is often known only late, because middleware runs before the router. Until then, nested
 * work gets the name of the route that served such a path before.
 */
import type { IncomingMessage } from 'node:http'
import {
  activeTraceId,
  type Env,
  isOwnTraffic,
  type NestedWork,
  type TraceContext,
  type TraceSpan,
  traceIdOf,
  type WorkScope,
  type WorkSite,
} from '../../../core/base/index.ts'
import { isSampled, traceContextOf } from '../../../core/wire/index.ts'
import { type HttpTracer, serverSpan } from '../edges/http-spans.ts'
import type { Arrival } from '../edges/known-callers.ts'
import { type Ticket, ticketIn, withoutTicket } from '../edges/ticket.ts'
import { GraphqlRequest } from './graphql-request.ts'
import { mountedRoute, routeOnRequest } from './request-patterns.ts'
import { OTHER_PATHS, type RouteNames } from './route-names.ts'
import {
  type FirstChunk,
  headOf,
  mayBeAnswerOf,
  type RpcOutcome,
  rpcOutcome,
} from './rpc-outcome.ts'
import { GRAPHQL, mayCarryOperation } from './rpc-protocols.ts'

/** Finds a request by its `IncomingMessage`. */
export type ServedRequests = Pick<ReadonlyMap<unknown, ServedRequest>, 'get'>

/** The node that records a request. */
export interface RouteRecorder {
  readonly env: Env
  /** Whether the work that requests start is linked to them. */
  readonly callGraph: boolean
  readonly tracer: HttpTracer | undefined
  siteOf(name: string): WorkSite
  /** Returns undefined if the request must be treated like one without a ticket. */
  admit(ticket: Ticket): Arrival | undefined
  /** @param status It is undefined if the client has left before any answer. */
  answered(served: ServedRequest, status: number | undefined): void
  /** Records the failure of a request whose answer has begun well. */
  brokeOff(served: ServedRequest): void
}

export class ServedRequest implements WorkScope {
  readonly recorder: RouteRecorder
  readonly startedMs: number
  /** It is set if the request says which work of another service has sent it. */
  readonly arrival: Arrival | undefined
  readonly addedTraceparent: string | undefined
  /** Whether that header names no span, and carries only the id of the trace. */
  readonly isParentMadeUp: boolean
  readonly span: TraceSpan | undefined
  nested: NestedWork | undefined = undefined
  attributes: WorkScope['attributes'] = undefined
  isFollowed = false
  cell: WorkScope['cell'] = undefined
  /** It is `sending` from the first byte of a successful answer, and `over` after any other. */
  state: 'waiting' | 'sending' | 'over' = 'waiting'
  /** The latest error that the framework has reported. */
  error: unknown = undefined
  /** The latest error that was logged for the request. A reported one takes precedence. */
  logged: unknown = undefined
  /** What the observer of a framework remembers about this request. */
  memo: unknown = undefined
  /** It is set if the answer has a good status, but its protocol says otherwise. */
  outcome: RpcOutcome | undefined = undefined
  readonly #names: RouteNames
  readonly #method: string
  /** Routers rewrite `request.url`. */
  readonly #target: string
  /**
   * It is dropped at the end, because timers and sockets that the request created keep its scope.
   */
  #request: IncomingMessage | undefined
  /** The trace context of the request's client, if it is valid. */
  readonly #context: TraceContext | undefined
  #name: string | undefined
  #guess: string | undefined
  /** Each query reads the site several times. It is kept once the route is certain. */
  #site: WorkSite | undefined
  #onRequest: { readonly route: object; readonly name: string } | undefined
  #graphql: GraphqlRequest | undefined
  #id: string | undefined
  #traceKey: string | undefined

  constructor(recorder: RouteRecorder, names: RouteNames, request: IncomingMessage) {
    this.recorder = recorder
    this.startedMs = recorder.env.clock.monotonic()
    this.#names = names
    this.#request = request
    this.#method = request.method ?? ''
    this.#target = request.url ?? ''
    const { traceparent, tracestate } = request.headers ?? {}
    const ticket = ticketIn(tracestate)
    this.#context =
      traceparent === undefined ? undefined : traceContextOf({ traceparent, tracestate })
    this.arrival = ticket && recorder.admit(ticket)
    // A proxy with a tracer of its own replaces the span id.
    this.isParentMadeUp = ticket?.proof === this.#context?.traceparent.slice(36, 52) && !!ticket
    const isAdded = this.isParentMadeUp || ticket?.parent === 'span'
    this.addedTraceparent = isAdded ? this.#context?.traceparent : undefined
    const tracer = recorder.tracer?.()
    this.span =
      tracer && serverSpan(tracer, this.#method, this.#parent, () => traceIdOf(this.traceKey))
  }

  /** The span of the request's client, if a collector can know it. */
  get #parent(): TraceContext | undefined {
    const context = this.isParentMadeUp ? undefined : this.#context
    return context?.tracestate
      ? { ...context, tracestate: withoutTicket(context.tracestate) }
      : context
  }

  get requestId(): string {
    this.#id ??= this.recorder.env.random.ulid()
    return this.#id
  }

  /**
   * The request joins the trace of its client, or else that of the application's tracer. That
   * tracer does not follow a parent which MPREG has made up, and its id then takes precedence.
   */
  get traceKey(): string {
    if (this.#traceKey !== undefined) return this.#traceKey
    const ofClient = this.#context?.traceparent.slice(3, 35)
    const known = this.isParentMadeUp
      ? (activeTraceId() ?? ofClient)
      : (ofClient ?? activeTraceId())
    this.#traceKey = known ?? this.requestId
    return this.#traceKey
  }

  get isUnsampled(): boolean {
    return this.#context !== undefined && !isSampled(this.#context)
  }

  get site(): WorkSite | undefined {
    if (!this.isOfApplication) return undefined
    if (this.#site !== undefined) return this.#site
    const name = this.#knownName()
    if (name !== undefined && !(this.state === 'waiting' && isWildcard(name))) {
      const site = this.recorder.siteOf(this.#withOperation(name))
      if (this.#name !== undefined && this.#graphql === undefined) this.#site = site
      return site
    }
    this.#guess ??= this.#names.find(this.#method, this.#target)
    return this.recorder.siteOf(this.#withOperation(this.#guess ?? name ?? OTHER_PATHS))
  }

  /** The scope finds its own site, so it can only be closed. */
  set site(_closed: WorkSite | undefined) {
    this.#request = undefined
    this.#graphql = undefined
    this.outcome = undefined
  }

  /** It is false once the request has ended, or the node has taken it for one of its own paths. */
  get isOfApplication(): boolean {
    return this.#request !== undefined && !isOwnTraffic(this.#request)
  }

  now(): number {
    return this.recorder.env.clock.monotonic()
  }

  /** Notes the pattern of the route that the framework has chosen. */
  matched(pattern: string): void {
    if (this.state !== 'waiting') return
    this.#name = this.#names.ofPattern(this.#method, pattern)
    this.#site = undefined
  }

  /** Returns the name of a request that has waited for long, which one without a route does not. */
  nameWhileOpen(): string {
    return this.#withOperation(this.#knownName() ?? this.#nameOfServedPath(true))
  }

  /**
   * Returns the final name, or undefined if the request has matched no route.
   * @param status It is undefined if the client has left before any answer.
   */
  nameAfter(status: number | undefined): string | undefined {
    const known = this.#knownName()
    if (status === 404 && known !== undefined && isWildcard(known)) return undefined
    this.#name = known ?? this.#nameWithoutPattern(status)
    return this.#name && this.#withOperation(this.#name)
  }

  /** Returns the record of the request's GraphQL, if the request can carry an operation. */
  graphql(): GraphqlRequest | undefined {
    if (this.#graphql !== undefined || this.state !== 'waiting') return this.#graphql
    if (this.#request === undefined || !mayCarryOperation(this.#request)) return undefined
    this.#site = undefined
    this.#graphql = new GraphqlRequest(this.#names.operations, this.startedMs)
    return this.#graphql
  }

  get hasOperation(): boolean {
    return this.#graphql?.name !== undefined
  }

  /** Call this with the first bytes of the answer. */
  sending(chunk: FirstChunk): void {
    if (this.#graphql !== undefined) this.#checkGraphqlAnswer(chunk)
    const outcome = rpcOutcome(chunk, this.#graphql)
    this.outcome = outcome
    // The latest error of the log may be that of a field that has only refused.
    if (outcome?.is === 'refused' || (outcome?.is === 'failed' && outcome.hasRefusal))
      this.logged = undefined
  }

  /** A route that answers in another form has only used GraphQL to make its answer. */
  #checkGraphqlAnswer({ chunk, isWhole, response, status }: FirstChunk): void {
    const head = headOf(chunk)
    const isTelling = status < 400 && (isWhole || head !== '')
    if (isTelling && !mayBeAnswerOf(GRAPHQL, head, response)) this.#graphql = undefined
    else this.#graphql?.answering(head)
  }

  #withOperation(route: string): string {
    const operation = this.#graphql?.name
    return operation === undefined || route === OTHER_PATHS ? route : `${route} ${operation}`
  }

  #knownName(): string | undefined {
    if (this.#name !== undefined || this.#request === undefined) return this.#name
    const route = routeOnRequest(this.#request)
    if (route === undefined) return undefined
    if (route === this.#onRequest?.route) return this.#onRequest.name
    const mounted = mountedRoute(route, this.#request, this.#target)
    this.#onRequest = { route, name: this.#names.ofMounted(this.#method, mounted, this) }
    return this.#onRequest.name
  }

  /** Only the status tells a path that the application serves from one that a scanner tries. */
  #nameWithoutPattern(status: number | undefined): string | undefined {
    const [names, method] = [this.#names, this.#method]
    if (status === undefined || status >= 500) return this.#nameOfServedPath(true)
    // A redirect after a form is an answer. Other redirects may be sent for any path.
    const isServed = status < 300 || status === 304 || (status <= 303 && method === 'POST')
    if (isServed) return this.#nameOfServedPath(false)
    return status === 404 && names.hasPatterns ? undefined : names.find(method, this.#target)
  }

  /** @param isDoubtful Middleware may fail or hang for any path, before its router has seen it. */
  #nameOfServedPath(isDoubtful: boolean): string {
    const [names, method] = [this.#names, this.#method]
    // Middleware for CORS answers all paths.
    if (method === 'OPTIONS') return 'OPTIONS /*'
    return isDoubtful && names.hasPatterns
      ? (names.find(method, this.#target) ?? OTHER_PATHS)
      : names.learn(method, this.#target, this)
  }
}

/** Applications and NestJS also use such routes as middleware, and to answer unknown paths. */
function isWildcard(name: string): boolean {
  return name.includes('*')
}

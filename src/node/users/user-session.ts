/**
 * Stands between the connection of one of the application's users and its session. Every frame
 * passes here first, to be counted against the user's limits and to wait for `canSubscribe`. The
 * rights themselves are enforced where those of tokens are, by `Rights`.
 */
import { UserRights } from '../../authorization/index.ts'
import { type Env, patternsOverlap } from '../../base/index.ts'
import type { Subscriber, TopicExchange } from '../../pubsub/index.ts'
import type { Caller, RequestSource } from '../../rpc/index.ts'
import { type AccessRefused, CLOSE_REFUSED, type Connection } from '../../transport/index.ts'
import {
  encodeRpcResponse,
  encodeSubscriptionEnded,
  type Frame,
  parseFrame,
  RPC_CODES,
  RpcError,
  type RpcRequest,
  TOKEN_EXPIRING_FRAME,
} from '../../wire/index.ts'
import type { NodePresence } from '../presence/node-presence.ts'
import type { AdmittedRequests } from '../sessions/admitted-requests.ts'
import type { AdmittedLogin } from './logins.ts'
import type { NodeUsers, UserConnection } from './node-users.ts'
import { patternsReadBy, requestsIn } from './user-frames.ts'
import { decideOnJobs } from './user-jobs.ts'
import { endsLogin, type KeptOrder } from './user-orders.ts'

/** The session that serves the frames which pass. */
interface ServingSession extends Subscriber, RequestSource {
  readonly connection: Connection
  serve(frame: Frame, text: string): void
  refuse(frame: Frame, error: unknown): void
  malformed(error: Error): void
  answer(u: string, text: string): void
  /** Ends a subscription or a presence watch, and sends the notice. */
  endSubscription(id: string, notice: string): void
  disconnect(reason: string, code: number): void
}

export interface UserSessionDeps {
  readonly env: Env
  readonly users: NodeUsers
  readonly exchange: Pick<TopicExchange, 'heldBy'>
  readonly presence: Pick<NodePresence, 'watchesOf'>
  readonly requests: Pick<AdmittedRequests, 'execute'>
}

/** A client is asked for a new token this long before the expiry, or halfway if that is later. */
const RENEWAL_SECONDS = 60
/** The limit on the frames that wait behind a call of `canSubscribe`. */
const HELD_CHARACTERS_MAX = 8 * 1024 * 1024
/** Beyond this number of distinct patterns, a connection is assumed to wait for every topic. */
const WAITED_FOR_MAX = 100
const NOTHING: Readonly<Record<string, never>> = Object.freeze({})
const NO_PATTERNS: readonly string[] = []

export class UserSession implements UserConnection {
  login: AdmittedLogin
  caller: Caller
  readonly #session: ServingSession
  readonly #deps: UserSessionDeps
  /** When the first login of this connection began. A renewal does not escape an earlier order. */
  readonly #startedMs: number
  /** When to ask the client for a new token, in Unix seconds. */
  #renewAt = 0
  #isRenewing = false
  #isEnded = false
  /** The frames that wait for `canSubscribe`, in order. It is undefined if no answer is awaited. */
  #held: { readonly texts: string[]; characters: number } | undefined
  /** Counts changes of the rights, so that an answer of `canSubscribe` from before is not used. */
  #rightsVersion = 0
  /** The patterns that calls have waited for since the connection last had no running request. */
  #waitedFor = NO_PATTERNS

  constructor(session: ServingSession, login: AdmittedLogin, deps: UserSessionDeps) {
    this.#session = session
    this.#deps = deps
    this.#startedMs = login.startedMs
    this.login = login
    this.caller = this.#callerWith(login)
    this.#planRenewal(deps.env.clock.wall())
  }

  get subscriptionCount(): number {
    return this.#reads().reduce((sum, [, patterns]) => sum + Math.max(1, patterns.length), 0)
  }

  /** Handshakes that ran at the same time have all passed the limit, so it is checked again. */
  open(): void {
    const refusal = this.#deps.users.connectionRefusal(this.login)
    if (refusal === undefined) this.#deps.users.opened(this)
    else this.#end(refusal)
  }

  closed(): void {
    this.#isEnded = true
    this.#deps.users.closed(this)
  }

  receive(text: string): void {
    if (this.#isEnded) return
    if (this.#held !== undefined) {
      this.#held.texts.push(text)
      this.#held.characters += text.length
      if (this.#held.characters > HELD_CHARACTERS_MAX)
        this.#end({ status: 429, reason: 'too many requests wait behind a subscription' })
      return
    }
    let frame: Frame
    try {
      frame = parseFrame(text)
    } catch (error) {
      return this.#session.malformed(error as Error)
    }
    try {
      this.#admit(frame, text)
    } catch (error) {
      this.#session.refuse(frame, error)
    }
  }

  /**
   * Handles the requests that the user's `call` list does not decide. Returns false for all others.
   * @throws {RpcError} With code 403 if the user may not make the request.
   */
  execute(request: RpcRequest): boolean {
    const { env, requests } = this.#deps
    const { inFlight, origin } = this.#session
    const respond = (text: string): void => this.#session.answer(request.u, text)
    const [first] = request.cmds
    // Clients of every release call `echo` to keep an idle connection alive.
    if (first?.fun === 'echo' && request.u.startsWith('heartbeat-')) {
      respond(encodeRpcResponse(request.u, new Map([[first.name, 'null']]), [], null))
      return true
    }
    const decision = decideOnJobs(request, this.login, () => env.random.ulid())
    if (decision === undefined) return false
    if ('answer' in decision) respond(decision.answer)
    else {
      const rights = new UserRights({ call: [decision.fun] })
      const caller = this.#callerWith({ user: { ...this.login.user }, rights })
      requests.execute(decision.request, { caller, inFlight, origin }, respond)
    }
    return true
  }

  obey(kept: KeptOrder): void {
    const { pattern, reason } = kept.order
    if (endsLogin(kept, { issuedAt: this.login.issuedAt, startedMs: this.#startedMs }))
      this.#end({ status: 401, reason })
    else if (pattern !== undefined && this.#startedMs <= kept.givenMs) {
      this.#rightsVersion++
      this.#endReads((read) => patternsOverlap(read, pattern), reason)
    }
  }

  checkExpiry(now: number): void {
    const { expiresAt, hasToken } = this.login
    if (expiresAt === undefined || now < this.#renewAt) return
    if (now >= expiresAt) return this.#end({ status: 401, reason: 'the login has expired' })
    this.#planRenewal(now)
    if (hasToken) this.#session.connection.send(TOKEN_EXPIRING_FRAME)
  }

  #admit(frame: Frame, text: string): void {
    const { users } = this.#deps
    if (frame.role === 'auth-renew') return void this.#renew(frame.token)
    demandRoom(users.rateRefusal(this.login, requestsIn(frame)))
    const patterns = patternsReadBy(frame, text)
    const undecided = this.#undecided(patterns)
    if (undecided.length === 0) return this.#serve(frame, text, patterns, NO_PATTERNS)
    // Each further topic costs the application a call of its hook.
    demandRoom(users.rateRefusal(this.login, undecided.length - 1))
    demandRoom(users.subscriptionRefusal(this.login, patterns.length))
    void this.#serveIfApproved(frame, text, patterns)
  }

  /** @param approved The topics that `canSubscribe` has allowed for this frame. */
  #serve(
    frame: Frame,
    text: string,
    patterns: readonly string[],
    approved: readonly string[],
  ): void {
    if (frame.role === 'rpc-follow') this.#noteWaits(patterns)
    else if (patterns.length > 0 || frame.subscription !== undefined)
      demandRoom(this.#deps.users.subscriptionRefusal(this.login, Math.max(1, patterns.length)))
    const { rights } = this.login
    rights.approved = approved
    try {
      this.#session.serve(frame, text)
    } finally {
      rights.approved = NO_PATTERNS
    }
  }

  /** Later frames wait, because a client expects its subscription to precede its next call. */
  async #serveIfApproved(frame: Frame, text: string, patterns: readonly string[]): Promise<void> {
    const held = { texts: [], characters: 0 }
    this.#held = held
    let approved: readonly string[]
    let version: number
    do {
      version = this.#rightsVersion
      approved = await this.login.source.approved(this.login.user, this.#undecided(patterns))
      if (this.#isEnded) return
    } while (version !== this.#rightsVersion)
    this.#held = undefined
    try {
      this.#serve(frame, text, patterns, approved)
    } catch (error) {
      this.#session.refuse(frame, error)
    }
    for (const next of held.texts) this.receive(next)
  }

  /** Returns the patterns that the grant does not cover and that `canSubscribe` may allow. */
  #undecided(patterns: readonly string[]): readonly string[] {
    const { rights, source } = this.login
    if (patterns.length === 0) return NO_PATTERNS
    return patterns.filter((pattern) => source.decidesOn(pattern) && !rights.mayRead(pattern))
  }

  #noteWaits(patterns: readonly string[]): void {
    if (patterns.length === 0) return
    const earlier = this.#session.inFlight.size === 0 ? NO_PATTERNS : this.#waitedFor
    const all = new Set([...earlier, ...patterns])
    this.#waitedFor = all.size > WAITED_FOR_MAX ? ['#'] : [...all]
  }

  /** A refused token changes nothing, because the current login is valid until it expires. */
  async #renew(token: unknown): Promise<void> {
    const { env, users } = this.#deps
    const current = this.login
    if (typeof token !== 'string' || this.#isRenewing) return
    if (users.rateRefusal(current, 1) !== undefined) return
    this.#isRenewing = true
    const address = this.#session.connection.remote.replace(/^\[|\]?:\d+$/g, '')
    const presented = { token, cookies: NOTHING, headers: NOTHING, address }
    const login = await users.logIn(current.source, presented)
    if (!('status' in login) && !this.#isEnded) {
      if (login.user.id === current.user.id) await this.#replaceLogin(login)
      else this.#end({ status: 401, reason: 'the new token belongs to another user' })
      this.#planRenewal(env.clock.wall())
    }
    this.#isRenewing = false
  }

  /** The new login may grant less. Subscriptions that it does not allow end. */
  async #replaceLogin(login: AdmittedLogin): Promise<void> {
    this.login = login
    this.caller = this.#callerWith(login)
    this.#rightsVersion++
    const reads = [...this.#reads().flatMap(([, patterns]) => patterns), ...this.#waits()]
    const uncovered = reads.filter((pattern) => !login.rights.mayRead(pattern))
    const approved = await login.source.approved(login.user, this.#undecided(uncovered))
    const isLost = (pattern: string) => uncovered.includes(pattern) && !approved.includes(pattern)
    this.#endReads(isLost, 'the renewed login does not grant it')
  }

  #planRenewal(now: number): void {
    const { expiresAt = Number.POSITIVE_INFINITY } = this.login
    this.#renewAt = expiresAt - Math.max(0, Math.min(RENEWAL_SECONDS, (expiresAt - now) / 2))
  }

  #endReads(isLost: (pattern: string) => boolean, reason: string): void {
    for (const [id, patterns] of this.#reads())
      if (patterns.some(isLost))
        this.#session.endSubscription(id, encodeSubscriptionEnded(id, reason))
    // A waiting call has no id that its client could not reuse, so only closing ends it for
    // certain.
    if (this.#waits().some(isLost)) this.#end({ status: 401, reason })
  }

  /** Returns the id and the patterns of each subscription and presence watch. */
  #reads(): (readonly [id: string, patterns: readonly string[]])[] {
    const { exchange, presence } = this.#deps
    const subscriptions = exchange
      .heldBy(this.#session)
      .map((one) => [one.subscriptionId, one.patterns.map(({ pattern }) => pattern)] as const)
    const watches = presence.watchesOf(this.#session).map(([id, topic]) => [id, [topic]] as const)
    return [...subscriptions, ...watches]
  }

  #waits(): readonly string[] {
    return this.#session.inFlight.size === 0 ? NO_PATTERNS : this.#waitedFor
  }

  #callerWith({ rights, user }: Pick<AdmittedLogin, 'rights' | 'user'>): Caller {
    const { id, remote } = this.#session.connection
    return this.#deps.users.callerOf(user, rights, id, remote)
  }

  #end({ reason, status }: AccessRefused): void {
    this.closed()
    this.#session.disconnect(reason, CLOSE_REFUSED + status)
  }
}

/** @throws {RpcError} With code 429 if a limit gives a reason. */
function demandRoom(refusal: string | undefined): void {
  if (refusal === undefined) return
  throw new RpcError({ code: RPC_CODES.rateLimited, message: refusal, details: refusal })
}

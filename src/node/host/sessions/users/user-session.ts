/**
 * Stands between the connection of one of the application's users and its session. Every frame
 * passes here first, to be counted against the user's limits and to wait for `canSubscribe`. The
 * rights themselves are enforced where those of tokens are, by `Rights`.
 */

import type { NodePresence } from '../../../../cluster/presence/index.ts'
import type { AdmittedLogin, HookAnswers, UserConnection } from '../../../../cluster/users/index.ts'
import { endsLogin, type KeptOrder } from '../../../../cluster/users/index.ts'
import { patternsOverlap } from '../../../../core/base/index.ts'
import type { Subscriber, TopicExchange } from '../../../../core/pubsub/index.ts'
import type { Caller, RequestSource } from '../../../../core/rpc/index.ts'
import {
  type AccessRefused,
  CLOSE_REFUSED,
  type Connection,
} from '../../../../core/transport/index.ts'
import {
  asTemporary,
  encodeSubscriptionEnded,
  type Frame,
  parseFrame,
  RPC_CODES,
  RpcError,
  type RpcRequest,
  TOKEN_EXPIRING_FRAME,
} from '../../../../core/wire/index.ts'
import { UnansweredTopics } from './unanswered-topics.ts'
import { patternsReadBy, readsOutput, requestsIn, subscriptionIdIn } from './user-frames.ts'
import { serveUserRequest, type UserRequestDeps } from './user-requests.ts'
import { type UserFrame, WaitingFrames } from './waiting-frames.ts'

/** The session that serves the frames which pass. */
interface ServingSession extends Subscriber, RequestSource {
  readonly connection: Connection
  serve(frame: Frame, text: string): void
  refuse(frame: Frame, error: unknown): void
  malformed(error: Error): void
  answer(request: RpcRequest, text: string): void
  /** Ends a subscription or a presence watch, and sends the notice. */
  endSubscription(id: string, notice: string): void
  disconnect(reason: string, code: number): void
}

export interface UserSessionDeps extends UserRequestDeps {
  readonly exchange: Pick<TopicExchange, 'heldBy'>
  readonly presence: Pick<NodePresence, 'watchesOf'>
}

/** A client is asked for a new token this long before the expiry, or halfway if that is later. */
const RENEWAL_SECONDS = 60
/** Beyond this number of distinct patterns, a connection is assumed to wait for every topic. */
const WAITED_FOR_MAX = 100
const NOTHING: Readonly<Record<string, never>> = Object.freeze({})
const NO_PATTERNS: readonly string[] = []
const NO_ANSWERS: HookAnswers = { allowed: NO_PATTERNS, unanswered: NO_PATTERNS }
const EXPIRED: AccessRefused = { status: 401, reason: 'the login has expired' }
const NOT_RENEWED: AccessRefused = {
  status: 503,
  reason: 'the login has expired, and the new token cannot be checked right now',
}
const NOT_GRANTED: AccessRefused = { status: 401, reason: 'the renewed login does not grant it' }
const NOT_CONFIRMED: AccessRefused = {
  status: 503,
  reason: 'the right to read it cannot be checked right now',
}

/** The same request may succeed later, so a client repeats it to restore a subscription. */
export class TemporaryRefusal extends RpcError {}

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
  /** Whether the latest token that the client has offered is still without a verdict. */
  #isRenewalOpen = false
  #isEnded = false
  /** These two exist only when they are needed, because most connections are idle. */
  #waiting: WaitingFrames | undefined
  #unanswered: UnansweredTopics | undefined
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
    return serveUserRequest(this.#deps, request, {
      login: this.login,
      source: this.#session,
      hasEnded: () => this.#isEnded,
      respond: (text) => this.#session.answer(request, text),
    })
  }

  obey(kept: KeptOrder): void {
    const { pattern, reason } = kept.order
    if (endsLogin(kept, { issuedAt: this.login.issuedAt, startedMs: this.#startedMs }))
      this.#end({ status: 401, reason })
    else if (pattern !== undefined && this.#startedMs <= kept.givenMs) {
      this.#rightsVersion++
      this.#endReads((read) => patternsOverlap(read, pattern), { status: 401, reason })
    }
  }

  checkDeadlines(now: number): void {
    if (this.#unanswered !== undefined) this.#reviewUnanswered(this.#unanswered, now)
    const { expiresAt, hasToken } = this.login
    if (expiresAt === undefined || now < this.#renewAt || this.#isEnded) return
    if (now >= expiresAt) return this.#end(this.#isRenewalOpen ? NOT_RENEWED : EXPIRED)
    this.#planRenewal(now)
    if (hasToken) this.#session.connection.send(TOKEN_EXPIRING_FRAME)
  }

  #admit(frame: Frame, text: string): void {
    const { users } = this.#deps
    if (frame.role === 'auth-renew') return void this.#renew(frame.token)
    const delayMs = readsOutput(frame, text) ? users.readDelayMs(this.login) : undefined
    if (delayMs !== undefined) return this.#serveAfter(delayMs, frame, text)
    demandRate(users.rateRefusal(this.login, requestsIn(frame)))
    const patterns = patternsReadBy(frame, text)
    const undecided = this.#undecided(patterns)
    if (undecided.length > 0) {
      // Each further topic costs the application a call of its hook.
      demandRate(users.rateRefusal(this.login, undecided.length - 1))
      // A frame that waits may be about to make room.
      if (this.#waiting === undefined)
        demandRoom(users.subscriptionRefusal(this.login, patterns.length))
    } else if (this.#waiting === undefined) return this.#serve(frame, text, patterns, NO_ANSWERS)
    this.#serveOrKeep({
      frame,
      text,
      patterns,
      subscriptionId: subscriptionIdIn(frame),
      answers: NO_ANSWERS,
      rightsVersion: -1,
      isRepetition: false,
    })
  }

  #serveAfter(delayMs: number, frame: Frame, text: string): void {
    if (delayMs === 0) return this.#session.serve(frame, text)
    this.#deps.env.timers.after(delayMs, () => {
      try {
        if (!this.#isEnded) this.#session.serve(frame, text)
      } catch (error) {
        this.#session.refuse(frame, error)
      }
    })
  }

  /** The frame's topics are checked at once, even if the frame then has to wait for others. */
  #serveOrKeep(next: UserFrame): void {
    if (this.#isEnded) return
    if (next.answers !== undefined && next.rightsVersion !== this.#rightsVersion) this.#check(next)
    const { answers, frame, patterns, text } = next
    if (answers === undefined || this.#waiting?.holdsUp(next)) {
      this.#waiting ??= new WaitingFrames()
      this.#waiting.add(next)
      if (this.#waiting.isOverfull)
        this.#end({ status: 429, reason: 'too many requests wait behind a subscription' })
      return
    }
    try {
      this.#serve(frame, text, patterns, answers)
    } catch (error) {
      this.#session.refuse(frame, error)
    }
  }

  #check(next: UserFrame): void {
    const { source, user } = this.login
    const topics = this.#undecided(next.patterns)
    next.rightsVersion = this.#rightsVersion
    next.answers = topics.length === 0 ? NO_ANSWERS : undefined
    if (topics.length === 0) return
    next.isRepetition = topics.every((topic) => this.#unanswered?.wasRefused(topic))
    void source.ask(user, topics).then((answers) => {
      next.answers = answers
      const frames = this.#waiting?.frames ?? []
      this.#waiting = undefined
      for (const one of frames) this.#serveOrKeep(one)
    })
  }

  /** @throws {RpcError} If the frame exceeds a limit, or if its topics could not be checked. */
  #serve(frame: Frame, text: string, patterns: readonly string[], answers: HookAnswers): void {
    if (answers !== NO_ANSWERS) this.#demandAnswers(patterns, answers)
    if (frame.role === 'rpc-follow') this.#noteWaits(patterns)
    else if (patterns.length > 0 || frame.subscription !== undefined)
      demandRoom(this.#deps.users.subscriptionRefusal(this.login, Math.max(1, patterns.length)))
    const { rights } = this.login
    rights.approved = answers.allowed
    try {
      this.#session.serve(frame, text)
    } finally {
      rights.approved = NO_PATTERNS
    }
  }

  /**
   * A frame with a topic that is denied passes, because `Rights` then refuses it for good.
   * @throws {TemporaryRefusal} If only the missing answers stand against the frame.
   */
  #demandAnswers(patterns: readonly string[], { allowed, unanswered }: HookAnswers): void {
    for (const topic of allowed) this.#unanswered?.confirm(topic)
    const isDenied = (pattern: string): boolean =>
      !allowed.includes(pattern) &&
      !unanswered.includes(pattern) &&
      !this.login.rights.mayRead(pattern)
    if (unanswered.length === 0 || patterns.some(isDenied)) return
    this.#unanswered ??= new UnansweredTopics()
    for (const topic of unanswered) this.#unanswered.refuse(topic)
    const message = `the right to read ${unanswered[0]} cannot be checked right now: try again later`
    throw new TemporaryRefusal({ code: RPC_CODES.overloaded, message, details: message })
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
    this.#isRenewalOpen = true
    const address = this.#session.connection.remote.replace(/^\[|\]?:\d+$/g, '')
    const presented = { token, cookies: NOTHING, headers: NOTHING, address }
    const login = await users.logIn(current.source, presented)
    this.#isRenewalOpen = 'status' in login && login.status !== 401
    if (!('status' in login) && !this.#isEnded) {
      if (login.user.id === current.user.id) await this.#replaceLogin(login)
      else this.#end({ status: 401, reason: 'the new token belongs to another user' })
      this.#planRenewal(env.clock.wall())
    }
    this.#isRenewing = false
  }

  /** The new login may grant less. Subscriptions that it does not allow end. */
  async #replaceLogin(login: AdmittedLogin): Promise<void> {
    const { rights: former } = this.login
    this.login = login
    this.caller = this.#callerWith(login)
    this.#rightsVersion++
    const uncovered = this.#uncoveredReads()
    this.#unanswered?.keepOnly(uncovered)
    // A topic that only the former grant allowed has no earlier answer on which it could stay.
    await this.#review([...uncovered], (topic) => !former.mayRead(topic))
  }

  #reviewUnanswered(unanswered: UnansweredTopics, now: number): void {
    const overdue = unanswered.takeOverdue(now)
    if (overdue.length > 0) this.#endReads((read) => overdue.includes(read), NOT_CONFIRMED)
    const due = unanswered.takeDue(now)
    if (due.length === 0) return
    const uncovered = this.#uncoveredReads()
    unanswered.keepOnly(uncovered)
    void this.#review(due.filter((topic) => uncovered.has(topic)))
  }

  /**
   * Asks again about patterns that the user reads, and ends those that are no longer allowed.
   * @param mayStay Whether a topic stays for a while if the hook gives no answer.
   */
  async #review(
    patterns: readonly string[],
    mayStay: (topic: string) => boolean = () => true,
  ): Promise<void> {
    const { login } = this
    const { allowed, unanswered } = await login.source.ask(login.user, this.#undecided(patterns))
    // A later login has its own review.
    if (this.#isEnded || this.login !== login) return
    const denied = new Set(patterns).difference(new Set([...allowed, ...unanswered]))
    this.#endReads((read) => denied.has(read), NOT_GRANTED)
    for (const topic of allowed) this.#unanswered?.confirm(topic)
    if (unanswered.length === 0) return
    this.#endReads((read) => unanswered.includes(read) && !mayStay(read), NOT_CONFIRMED)
    this.#unanswered ??= new UnansweredTopics()
    const now = this.#deps.env.clock.wall()
    for (const topic of unanswered.filter(mayStay)) this.#unanswered.keep(topic, now)
  }

  /** Returns the patterns that the user reads, and that their grant does not cover. */
  #uncoveredReads(): Set<string> {
    const reads = [...this.#reads().flatMap(([, patterns]) => patterns), ...this.#waits()]
    return new Set(reads.filter((pattern) => !this.login.rights.mayRead(pattern)))
  }

  #planRenewal(now: number): void {
    const { expiresAt = Number.POSITIVE_INFINITY } = this.login
    this.#renewAt = expiresAt - Math.max(0, Math.min(RENEWAL_SECONDS, (expiresAt - now) / 2))
  }

  #endReads(isLost: (pattern: string) => boolean, refusal: AccessRefused): void {
    for (const [id, patterns] of this.#reads()) {
      if (!patterns.some(isLost)) continue
      const notice = encodeSubscriptionEnded(id, refusal.reason)
      this.#session.endSubscription(id, refusal.status === 503 ? asTemporary(notice) : notice)
    }
    // A waiting call has no id that its client could not reuse, so only closing ends it for
    // certain.
    if (this.#waits().some(isLost)) this.#end(refusal)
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

/** @throws {TemporaryRefusal} With code 429 if the rate limit gives a reason. */
function demandRate(refusal: string | undefined): void {
  if (refusal === undefined) return
  throw new TemporaryRefusal({ code: RPC_CODES.rateLimited, message: refusal, details: refusal })
}

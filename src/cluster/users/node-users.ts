/**
 * Tracks the application's users on one node: their connections, their limits, the expiry of their
 * logins, and the orders about them, which it shares with the other nodes of the cluster.
 */

import {
  type Cancel,
  type Env,
  optionRules as is,
  type OptionRule,
  optionProblem,
  TokenBucket,
  USER_IDENTITY,
  type User,
} from '../../core/base/index.ts'
import type { Caller } from '../../core/rpc/index.ts'
import type { PolledStorage, Storage } from '../../core/storage/index.ts'
import { logOncePer, type OncePer } from '../../core/telemetry/index.ts'
import type { AccessRefused } from '../../core/transport/index.ts'
import {
  encodeJson,
  InvalidOptionError,
  MpregError,
  NoStorageError,
  readUserOrders,
  USER_ORDER_PATTERN_MAX,
  USER_ORDER_REASON_MAX,
  type UserOrder,
  userOrdersFrame,
} from '../../core/wire/index.ts'
import type { Rights, UserRights } from '../authorization/index.ts'
import type { FabricHost, FabricPart, SystemHost } from '../contract/index.ts'
import { RecordExchange } from '../records/index.ts'
import { userIdRule } from './check-users.ts'
import { FollowedJobs } from './followed-jobs.ts'
import { hiddenJobs } from './hidden-jobs.ts'
import type { LoginRefusal } from './hook-failures.ts'
import { tagReader } from './job-tags.ts'
import { CLOCK_SKEW_SECONDS } from './jwt-logins.ts'
import type { AdmittedLogin, Limits, Logins } from './logins.ts'
import { RunVerdicts } from './run-verdicts.ts'
import { REVOCATIONS, StoredRevocations } from './stored-revocations.ts'
import { UserErrors } from './user-errors.ts'
import { ENDLESS_MAX, ENDLESS_MS, type KeptOrder, ORDERS_MAX, UserOrders } from './user-orders.ts'
import type { Login, RevokeOptions, UserOrderOptions, Users } from './users-api.ts'

/** One connection of a user. */
export interface UserConnection {
  readonly login: AdmittedLogin
  /** The number of its subscribed patterns and presence watches. */
  readonly subscriptionCount: number
  obey(order: KeptOrder): void
  /** Called each second, to renew or end the login and the subscriptions whose time has come. */
  checkDeadlines(now: number): void
}

/** What all connections and gateway requests of one user share. */
interface Account {
  connections: readonly UserConnection[]
  limits: Limits
  requests: TokenBucket
  /** When the user's reads of output will have been paid for, in monotonic milliseconds. */
  readsPaidMs?: number
  /** The answers of `canFollow` hold only for the hooks and the data that it was asked with. */
  followed?: FollowAnswers
}

interface FollowAnswers {
  readonly source: Logins
  readonly data: string
  readonly jobs: FollowedJobs
  listed?: RunVerdicts
}

class TooManyRevocationsError extends MpregError {
  override readonly name = 'TooManyRevocationsError'
  readonly code = 'too_many_revocations'
}

const SWEEP_MS = 1_000
/** A user may read this far ahead of their rate, and a read waits at most as long again. */
const READS_AHEAD_MS = 3_000
/** A node that is cut off for up to this time still gets an order when its link returns. */
const ORDER_LIFETIME_MS = 300_000
/** How long a revocation without an end lasts if there is no room for another endless one. */
const OVERFLOW_LIFETIME_MS = 86_400_000
const FULL_ADVICE = {
  endless: `their tokens are refused for only a day: ${ENDLESS_MAX} revocations without an end are in force. Give the lifetime of your tokens as the option 'seconds'`,
  all: `their tokens are not refused: ${ORDERS_MAX} revocations are in force. Use shorter-lived tokens and the option 'seconds'`,
} as const
/** How often a replica reads the revocations of replicas that it may be unable to reach. */
const REREAD_MS = 10_000
/** A timer may fire slightly before the wall clock has reached its time. */
const TIMER_MARGIN_MS = 5
const SKEW_SECONDS_MAX = 60
const LOG_INTERVAL_MS = 60_000
const NO_CONNECTIONS: readonly UserConnection[] = []
const patternRule: OptionRule = {
  holds: (value) => is.text.holds(value) && (value as string).length <= USER_ORDER_PATTERN_MAX,
  wanted: `a topic or a pattern of up to ${USER_ORDER_PATTERN_MAX} characters`,
}
const skewRule: OptionRule = {
  holds: (value) => typeof value === 'number' && value >= 0 && value <= SKEW_SECONDS_MAX,
  wanted: `a number of seconds from 0 to ${SKEW_SECONDS_MAX}`,
}

export class NodeUsers implements Users {
  readonly errors: UserErrors
  readonly #env: Env
  readonly #host: Pick<SystemHost, 'call' | 'refusesQueues'>
  readonly #clusterId: string
  readonly #isReplica: boolean
  readonly #rights: Rights
  readonly #accounts = new Map<string, Account>()
  readonly #orders: UserOrders
  readonly #once: OncePer
  /** The workflows that have had runs for a list. */
  readonly #listedWorkflows = new Set<string>()
  readonly #admissions: SystemHost['admissions']
  readonly #storage: SystemHost['storage']
  /** Undefined if the node has no storage, and while it reads the stored revocations. */
  #stored: StoredRevocations | undefined
  #exchange: RecordExchange<UserOrder> | undefined
  /** The timer runs only while there are accounts. */
  #stopSweeping: Cancel | undefined
  #stopRereading: Cancel | undefined
  #isStopped = false
  #connections = 0
  #loginsRefused = 0
  #limited = 0

  constructor(host: SystemHost) {
    const { admissions, env, settings, storage, visibility } = host
    this.#host = host
    this.#admissions = admissions
    this.#storage = storage
    this.errors = new UserErrors(env)
    this.#env = env
    this.#clusterId = settings.clusterId
    this.#isReplica = settings.databaseUrl !== null
    this.#rights = visibility.rights
    this.#orders = new UserOrders(env.clock)
    this.#once = logOncePer({ clock: env.clock, intervalMs: LOG_INTERVAL_MS })
  }

  disconnect(userId: string, options: UserOrderOptions = {}): void {
    check('disconnect', { userId }, options, {})
    void this.#give(userId, options.reason ?? 'the application has disconnected this user', {})
  }

  revoke(userId: string, options: RevokeOptions = {}): Promise<void> {
    check('revoke', { userId }, options, { seconds: is.count, clockSkewSeconds: skewRule })
    const { clock, timers } = this.#env
    const { clockSkewSeconds = 0, seconds } = options
    const now = clock.wall()
    const issuedUntil = this.#latestIssue(userId, now + clockSkewSeconds, clock.monotonic())
    const stored = this.#give(userId, options.reason ?? 'the login was revoked', {
      issued_until: issuedUntil,
      lifetime_ms: seconds === undefined ? ENDLESS_MS : (seconds + clockSkewSeconds) * 1000,
    })
    // Issuers round `iat` down to whole seconds, so a token counts as newer only in the next one.
    const waitMs = (Math.floor(issuedUntil) + 1 - now) * 1000 + TIMER_MARGIN_MS
    const waited = new Promise<void>((resolve) => timers.after(waitMs, resolve))
    const done = Promise.all([this.#refuseUnstored() ?? stored, waited]).then(() => {})
    // Callers need not await the result, and a lost write is logged.
    done.catch(() => {})
    return done
  }

  endSubscriptions(userId: string, pattern: string, options: UserOrderOptions = {}): void {
    check('endSubscriptions', { userId, pattern: pattern ?? null }, options, {})
    void this.#give(userId, options.reason ?? 'the application has withdrawn the right', {
      pattern,
    })
  }

  /** Asks the application about a login, and applies the expiry, the orders and the rate limit. */
  async logIn(logins: Logins, presented: Login): Promise<AdmittedLogin | AccessRefused> {
    const login = await logins.admit(presented)
    const refusal = 'status' in login ? login : this.#loginRefusal(login)
    if (refusal === undefined) {
      this.#admissions?.admitted('logins', USER_IDENTITY)
      return login
    }
    this.#admissions?.refused('logins', USER_IDENTITY, refusal.code, refusal.reason)
    this.#loginsRefused++
    this.#once.log('login', (more) =>
      this.#env.log
        .scope('server')
        .info(`login refused remote=${presented.address}: ${refusal.reason}${more}`),
    )
    return { status: refusal.status, reason: refusal.reason }
  }

  /** Returns why a login may not open a further connection, or undefined if it may. */
  connectionRefusal(login: AdmittedLogin): AccessRefused | undefined {
    const reason = this.#orders.reasonAgainst(login)
    if (reason !== undefined) return { status: 401, reason }
    const { connectionsMax } = login.limits
    if (this.#accountOf(login).connections.length < connectionsMax) return undefined
    const limited = this.#limit(`${connectionsMax} connections`, 'connectionsMax')
    this.#admissions?.refused('connections', USER_IDENTITY, 'limit', limited)
    return { status: 429, reason: limited }
  }

  /** Counts requests against the user's rate. Returns the reason if they exceed it. */
  rateRefusal(login: AdmittedLogin, requests: number): string | undefined {
    if (this.#accountOf(login).requests.tryTake(requests)) return undefined
    return this.#limit(`${login.limits.requestsPerSecond} requests a second`, 'requestsPerSecond')
  }

  /**
   * Returns how long a read of output must wait, or undefined if too many are waiting. A fast
   * stream causes many reads, so they have a rate of their own, and a later read just gets more.
   */
  readDelayMs(login: AdmittedLogin): number | undefined {
    const account = this.#accountOf(login)
    const nowMs = this.#env.clock.monotonic()
    const aheadMs = Math.max(0, (account.readsPaidMs ?? 0) - nowMs)
    if (aheadMs > 2 * READS_AHEAD_MS) return undefined
    account.readsPaidMs = nowMs + aheadMs + 1000 / login.limits.requestsPerSecond
    return Math.max(0, aheadMs - READS_AHEAD_MS)
  }

  /** Returns why the user may not have this many further subscriptions, if they may not. */
  subscriptionRefusal(login: AdmittedLogin, added: number): string | undefined {
    const { connections } = this.#accountOf(login)
    const { subscriptionsMax } = login.limits
    const total = connections.reduce((sum, one) => sum + one.subscriptionCount, added)
    if (total <= subscriptionsMax) return undefined
    return this.#limit(`${subscriptionsMax} subscriptions`, 'subscriptionsMax')
  }

  /**
   * Returns an empty list if a user may follow all these jobs, and otherwise some that they may
   * not. It returns a promise only if `canFollow` must be asked, which rejects with an `RpcError`
   * if that is not possible now.
   * @throws {RpcError} With code 403 if the grant does not name the queue.
   */
  hiddenJobs(
    login: AdmittedLogin,
    queue: string,
    ids: readonly string[],
  ): readonly string[] | Promise<readonly string[]> {
    const followed = () => this.#followedBy(login).jobs
    const tagsOf = tagReader(this.#host, queue)
    return hiddenJobs(
      { login, followed, tagsOf, rateRefusal: () => this.rateRefusal(login, 1) },
      queue,
      ids,
    )
  }

  /** Returns what `canFollow` has said about the runs in a user's lists. */
  runVerdicts(login: AdmittedLogin): RunVerdicts {
    const answers = this.#followedBy(login)
    answers.listed ??= new RunVerdicts(this.#env.clock, login, answers.jobs)
    return answers.listed
  }

  /**
   * Call it for a list that had runs to choose from. The user must not learn of hidden runs, so the
   * log explains an empty list. It does so only for the first, because a new user's is empty too.
   */
  noteList(workflow: string, shownCount: number): void {
    if (this.#listedWorkflows.has(workflow)) return
    this.#listedWorkflows.add(workflow)
    if (shownCount > 0) return
    this.#env.log
      .scope('server')
      .info(
        `a user's list of workflow '${workflow}' is empty, because canFollow has allowed none of its runs. If the user should see some, return true for them, or start them with the option user`,
      )
  }

  /** Over HTTP, each request has a login of its own, so the answers belong to the account. */
  #followedBy(login: AdmittedLogin): FollowAnswers {
    const account = this.#accountOf(login)
    const { source, user } = login
    const data = encodeJson(user.data ?? null)
    if (account.followed?.source !== source || account.followed.data !== data)
      account.followed = { source, data, jobs: new FollowedJobs(this.#env.clock) }
    return account.followed
  }

  /** Returns why a login that was admitted a while ago has ended since, if it has. */
  endOf(login: AdmittedLogin): LoginRefusal | undefined {
    const isExpired = login.expiresAt !== undefined && login.expiresAt <= this.#env.clock.wall()
    if (isExpired) return { status: 401, code: 'expired', reason: 'the login has expired' }
    const reason = this.#orders.reasonAgainst(login)
    return reason === undefined ? undefined : { status: 401, code: 'revoked', reason }
  }

  /** Returns a caller that acts for the user with these rights. */
  callerOf(user: User, rights: UserRights, connectionId: string, remote: string): Caller {
    this.#rights.grant(user, rights)
    return {
      connectionId,
      remote,
      viewerCluster: this.#clusterId,
      viewerTenant: null,
      credential: USER_IDENTITY,
      identity: USER_IDENTITY,
      isAdmin: false,
      user,
    }
  }

  opened(connection: UserConnection): void {
    const account = this.#accountOf(connection.login)
    account.connections = account.connections.concat(connection)
    this.#connections++
  }

  closed(connection: UserConnection): void {
    const account = this.#accounts.get(connection.login.user.id)
    if (account?.connections.includes(connection) !== true) return
    account.connections = account.connections.filter((other) => other !== connection)
    this.#connections--
  }

  restore(): Promise<void> | undefined {
    const storage = this.#storage()
    if (storage === undefined) return undefined
    const stored = new StoredRevocations(this.#env, (storage.cluster ?? storage).keys)
    const storeAll = () => {
      for (const order of this.#orders.all()) void stored.write(order)
    }
    storage.onRestored?.(storeAll)
    return stored.read().then((orders) => {
      // The application may have given orders before it started the node.
      storeAll()
      for (const order of orders) this.#carryOut(order)
      this.#stored = stored
    })
  }

  join({ links }: Pick<FabricHost, 'links'>): FabricPart {
    const isSibling = (nodeId: string): boolean => links.clusterOf(nodeId) === this.#clusterId
    const exchange = new RecordExchange<UserOrder>({
      timers: this.#env.timers,
      links: {
        connectedWith: (extension) => [...links.connectedWith(extension)].filter(isSibling),
        has: (nodeId, extension) => isSibling(nodeId) && links.has(nodeId, extension),
        send: (nodeId, frame) => links.send(nodeId, frame),
      },
      extension: 'users/1',
      known: () => this.#orders.all(),
      // An order that cannot be kept is not passed on, because it would circulate for ever.
      learn: (orders) => orders.filter((order) => this.#receive(order)),
      audienceOf: () => 'all',
      frameFor: (_nodeId, orders) => userOrdersFrame(orders),
    })
    this.#exchange = exchange
    if (this.#isReplica) this.#stopRereading = this.#keepRereading()
    return {
      frames: {
        'fabric-users': (from, { payload }) => {
          if (isSibling(from)) exchange.receive(from, readUserOrders(payload))
        },
      },
      linked: (nodeId, isUp) => {
        if (!isUp || !this.#orders.isEmpty) exchange.linked(nodeId, isUp)
      },
    }
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.#stopSweeping?.()
    this.#stopRereading?.()
    this.#exchange?.stop()
    await this.#stored?.stop()
  }

  snapshot() {
    return {
      connections: this.#connections,
      logins_refused: this.#loginsRefused,
      limited: this.#limited,
    }
  }

  #keepRereading(): Cancel {
    const storage = this.#storage() as Storage | PolledStorage | undefined
    if (storage === undefined || !('watches' in storage))
      return this.#env.timers.every(REREAD_MS, () => this.#reread().catch(() => {}))
    const changes = storage.changesOfKeys(REVOCATIONS)
    return storage.watches.add(REREAD_MS, changes, (isDue) => isDue && this.#reread())
  }

  /** Carries out the revocations that other replicas have stored. Rejects with `StorageError`. */
  async #reread(): Promise<void> {
    for (const order of (await this.#stored?.read()) ?? []) this.#receive(order)
  }

  #loginRefusal(login: AdmittedLogin): LoginRefusal | undefined {
    const ended = this.endOf(login)
    if (ended?.code === 'revoked' && login.issuedAt === undefined)
      this.#once.log('undated', (more) =>
        this.#env.log
          .scope('server')
          .warn(
            `a revoked user cannot log in again, because the login does not say when it was issued: return issuedAt from authenticate, or let the issuer of your tokens add the claim "iat"${more}`,
          ),
      )
    if (ended !== undefined) return ended
    const account = this.#accountOf(login)
    // The latest login decides the limits, for example after the user has changed their plan.
    if (burstOf(account.limits) !== burstOf(login.limits)) account.requests = this.#bucket(login)
    account.limits = login.limits
    const limited = this.rateRefusal(login, 1)
    return limited === undefined ? undefined : { status: 429, code: 'limit', reason: limited }
  }

  /** @returns A promise for the stored order, if it is a revocation and the node has storage. */
  #give(user: string, reason: string, more: Partial<UserOrder>): Promise<void> | undefined {
    const order: UserOrder = {
      id: this.#env.random.ulid(),
      user,
      reason: reason.slice(0, USER_ORDER_REASON_MAX).toWellFormed(),
      age_ms: 0,
      lifetime_ms: ORDER_LIFETIME_MS,
      ...more,
    }
    const limit = order.issued_until === undefined ? undefined : this.#orders.limitAgainst(order)
    if (limit !== undefined) {
      const instead = limit === 'endless' ? { ...more, lifetime_ms: OVERFLOW_LIFETIME_MS } : {}
      void this.#give(user, reason, instead)
      throw new TooManyRevocationsError(`the user was disconnected, but ${FULL_ADVICE[limit]}`)
    }
    const replaced = this.#orders.replacedBy(order)
    this.#carryOut(order)
    this.#exchange?.spread([order])
    return this.#stored?.write(order, replaced)
  }

  /** A node in production without a storage carries a revocation out, but cannot confirm it. */
  #refuseUnstored(): Promise<never> | undefined {
    if (!this.#host.refusesQueues) return undefined
    const error = new NoStorageError('the revocation of a user')
    this.#once.log('unstored', (more) => this.#env.log.scope('server').error(error.message + more))
    return Promise.reject(error)
  }

  /** Carries out the order of another node. Returns whether it is new and has been kept. */
  #receive(order: UserOrder): boolean {
    const { age_ms: ageMs, id, issued_until: issuedUntil, user } = order
    if (this.#orders.has(id)) return false
    const givenMs = this.#env.clock.monotonic() - ageMs
    const latest = issuedUntil && this.#latestIssue(user, issuedUntil, givenMs)
    const replaced = this.#orders.replacedBy(order)
    if (!this.#carryOut(order)) return false
    void this.#stored?.write(order, replaced)
    // The other node did not know the tokens that are in use here.
    if (latest === undefined || latest === issuedUntil) return true
    const wider = { ...order, id: this.#env.random.ulid(), issued_until: latest }
    if (this.#receive(wider)) this.#exchange?.spread([wider])
    return true
  }

  /** Returns false if the order cannot be kept. */
  #carryOut(order: UserOrder): boolean {
    const kept = { order, givenMs: this.#env.clock.monotonic() - order.age_ms }
    const account = this.#accounts.get(order.user)
    delete account?.followed
    for (const connection of account?.connections ?? []) connection.obey(kept)
    return this.#orders.add(kept)
  }

  /**
   * Returns the time up to which a revocation has to refuse tokens. A token that was in use when it
   * was given is older, even if an issuer whose clock is ahead has dated it later.
   */
  #latestIssue(user: string, issuedUntil: number, givenMs: number): number {
    let latest = issuedUntil
    for (const { login } of this.#accounts.get(user)?.connections ?? []) {
      const { issuedAt = 0, startedMs } = login
      if (startedMs <= givenMs && issuedAt <= issuedUntil + CLOCK_SKEW_SECONDS)
        latest = Math.max(latest, issuedAt)
    }
    return latest
  }

  #accountOf(login: AdmittedLogin): Account {
    let account = this.#accounts.get(login.user.id)
    if (account === undefined) {
      account = { connections: NO_CONNECTIONS, limits: login.limits, requests: this.#bucket(login) }
      this.#accounts.set(login.user.id, account)
      if (!this.#isStopped)
        this.#stopSweeping ??= this.#env.timers.every(SWEEP_MS, () => this.#sweep())
    }
    return account
  }

  #bucket({ limits }: AdmittedLogin): TokenBucket {
    const rate = { ratePerSecond: limits.requestsPerSecond, burst: burstOf(limits) }
    return new TokenBucket(this.#env.clock, rate)
  }

  /** An account outlives its connections until its bucket is full, so a reconnect gains nothing. */
  #sweep(): void {
    const now = this.#env.clock.wall()
    for (const [id, { connections, followed, requests }] of this.#accounts) {
      for (const connection of connections) connection.checkDeadlines(now)
      if (followed?.listed?.isUnused) delete followed.listed
      // A list over HTTP has no connection between its requests.
      if (connections.length === 0 && requests.full && followed?.listed === undefined)
        this.#accounts.delete(id)
    }
    if (this.#accounts.size > 0) return
    this.#stopSweeping?.()
    this.#stopSweeping = undefined
  }

  /** Counts a refusal by a limit, and returns its reason. */
  #limit(what: string, option: keyof Limits): string {
    const reason = `a user may have at most ${what} on one node (userLimits.${option})`
    this.#limited++
    this.#once.log(option, (more) =>
      this.#env.log.scope('server').warn(`request refused: ${reason}${more}`),
    )
    return reason
  }
}

/** After a reconnect, a client restores all its subscriptions at once. */
function burstOf({ requestsPerSecond, subscriptionsMax }: Limits): number {
  return 2 * requestsPerSecond + subscriptionsMax
}

/** @throws {InvalidOptionError} If an argument or an option is invalid. */
function check(
  method: string,
  { userId = null, ...rest }: Readonly<Record<string, unknown>>,
  options: object,
  moreRules: Readonly<Record<string, OptionRule>>,
): void {
  const where = `users.${method}`
  const problem =
    optionProblem(where, { userId, ...rest }, { userId: userIdRule, pattern: patternRule }) ??
    optionProblem(where, options, { reason: is.text, ...moreRules })
  if (problem !== undefined) throw new InvalidOptionError(problem)
}

/** Runs the application's hooks, and turns their answers into admitted logins or refusals. */
import { UserRights } from '../../authorization/index.ts'
import { describeThrown, type Env, printable, type User, withTimeLimit } from '../../base/index.ts'
import { logOncePer, type OncePer } from '../../telemetry/index.ts'
import type { AccessRefused } from '../../transport/index.ts'
import { encodeJson } from '../../wire/index.ts'
import { grantProblem } from './check-users.ts'
import { JwtLogins, LoginUnavailableError } from './jwt-logins.ts'
import type { Login, UserGrant, UserLimits, UserOptions } from './users-api.ts'

export type Limits = { readonly [Name in keyof UserLimits]-?: number }

/** A login that the application has accepted. */
export interface AdmittedLogin {
  readonly user: User
  readonly rights: UserRights
  readonly limits: Limits
  /** These two times are in Unix seconds. */
  readonly expiresAt: number | undefined
  readonly issuedAt: number | undefined
  /** When the hook was called, in monotonic milliseconds. Later orders apply to this login. */
  readonly startedMs: number
  /** A client that logged in with a cookie cannot renew its login on the open connection. */
  readonly hasToken: boolean
  /** The hooks that admitted the login. They also decide about its renewal and its topics. */
  readonly source: Logins
}

const DEFAULT_LIMITS: Limits = { connectionsMax: 32, subscriptionsMax: 256, requestsPerSecond: 100 }
/** This is shorter than the 10 s that a client waits for the acknowledgement of a subscription. */
const HOOK_TIMEOUT_MS = 8_000
/** The maximum number of logins whose hook is running. Each holds an open socket. */
const PENDING_MAX = 10_000
const LOG_INTERVAL_MS = 60_000
const REASON_CHARACTERS_MAX = 300
const NOT_ACCEPTED: AccessRefused = { status: 401, reason: 'the login was not accepted' }
const UNAVAILABLE: AccessRefused = { status: 503, reason: 'the login cannot be checked right now' }

export class Logins {
  readonly #env: Env
  readonly #authenticate: NonNullable<UserOptions['authenticate']>
  readonly #canSubscribe: UserOptions['canSubscribe']
  readonly #limits: Limits
  readonly #once: OncePer
  #pending = 0

  /** @param options They must contain either `authenticate` or `jwt`. */
  constructor(env: Env, { authenticate, canSubscribe, jwt, userLimits }: UserOptions) {
    const tokens = jwt && new JwtLogins(env.clock, jwt)
    this.#env = env
    this.#authenticate = authenticate ?? ((login) => tokens?.authenticate(login))
    this.#canSubscribe = canSubscribe
    this.#limits = withLimits(DEFAULT_LIMITS, userLimits)
    this.#once = logOncePer({ clock: env.clock, intervalMs: LOG_INTERVAL_MS })
  }

  /** Asks the application about a login. Never rejects. */
  async admit(login: Login): Promise<AdmittedLogin | AccessRefused> {
    if (this.#pending >= PENDING_MAX) return UNAVAILABLE
    const startedMs = this.#env.clock.monotonic()
    this.#pending++
    try {
      const grant = await this.#inTime('authenticate', () => this.#authenticate(login))
      if (!grant) return NOT_ACCEPTED
      const problem = grantProblem(grant)
      if (problem === undefined) return this.#admitted(grant, startedMs, login.token !== undefined)
      this.#warn('grant', `a login is refused because its grant is invalid: ${problem}`)
      return NOT_ACCEPTED
    } catch (error) {
      return this.#refusalFor(error)
    } finally {
      this.#pending--
    }
  }

  /** Returns whether `canSubscribe` is responsible for a pattern that the grant does not cover. */
  decidesOn(pattern: string): boolean {
    return this.#canSubscribe !== undefined && !/[*#]|^mpreg\./.test(pattern)
  }

  /** Returns the topics that `canSubscribe` allows. If it fails, it allows none. Never rejects. */
  async approved(user: User, topics: readonly string[]): Promise<string[]> {
    try {
      const answers = await this.#inTime('canSubscribe', () =>
        Promise.all(topics.map(async (topic) => this.#canSubscribe?.(user, topic))),
      )
      return topics.filter((_, at) => answers[at] === true)
    } catch (error) {
      this.#warn('topic', `a subscription is refused: ${failureText('canSubscribe', error)}`)
      return []
    }
  }

  #admitted(grant: UserGrant, startedMs: number, hasToken: boolean): AdmittedLogin {
    const { data, id } = grant
    // The data passes through JSON, so that functions see the same value on every node.
    const user = data === undefined ? { id } : { id, data: JSON.parse(encodeJson(data)) }
    return {
      user: Object.freeze(user),
      rights: new UserRights(grant),
      limits: withLimits(this.#limits, grant.limits),
      expiresAt: secondsOf(grant.expiresAt),
      issuedAt: secondsOf(grant.issuedAt),
      startedMs,
      hasToken,
      source: this,
    }
  }

  #refusalFor(error: unknown): AccessRefused {
    // The code is compared, because a bundler may load the error's class twice.
    if ((error as { code?: unknown } | undefined)?.code === 'login_refused')
      return {
        status: 401,
        reason: printable(describeThrown(error).message, REASON_CHARACTERS_MAX),
      }
    this.#warn('login', `a login is refused: ${failureText('authenticate', error)}`)
    return error instanceof LoginUnavailableError ? UNAVAILABLE : NOT_ACCEPTED
  }

  #inTime<T>(hook: string, run: () => T): Promise<Awaited<T>> {
    const tooLate = () =>
      new LoginUnavailableError(`${hook} did not return within ${HOOK_TIMEOUT_MS / 1000} s`)
    return withTimeLimit(this.#env.timers, HOOK_TIMEOUT_MS, run, tooLate)
  }

  #warn(kind: string, line: string): void {
    this.#once.log(kind, (more) => this.#env.log.scope('server').warn(`${line}${more}`))
  }
}

function failureText(hook: string, error: unknown): string {
  const text = printable(describeThrown(error).message, REASON_CHARACTERS_MAX)
  return error instanceof LoginUnavailableError ? text : `${hook} threw: ${text}`
}

function withLimits(base: Limits, given: UserLimits | undefined): Limits {
  if (given === undefined) return base
  return {
    connectionsMax: given.connectionsMax ?? base.connectionsMax,
    subscriptionsMax: given.subscriptionsMax ?? base.subscriptionsMax,
    requestsPerSecond: given.requestsPerSecond ?? base.requestsPerSecond,
  }
}

function secondsOf(time: number | Date | undefined): number | undefined {
  return time instanceof Date ? time.getTime() / 1000 : time
}

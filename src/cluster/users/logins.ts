/** Runs the application's hooks, and turns their answers into admitted logins or refusals. */

import { type Env, type User, withTimeLimit } from '../../core/base/index.ts'
import { logOncePer, type OncePer } from '../../core/telemetry/index.ts'
import {
  applicationTags,
  encodeJson,
  eventKeyOf,
  ownerOfJob,
  workflowOfQueue,
} from '../../core/wire/index.ts'
import { UserRights } from '../authorization/index.ts'
import { grantProblem } from './check-users.ts'
import type { FollowedJobs } from './followed-jobs.ts'
import {
  ExpiredTokenError,
  type HookFailure,
  hookFailureOf,
  type LoginRefusal,
  MissingTokenError,
  NoAnswerError,
} from './hook-failures.ts'
import type { TagReader } from './job-tags.ts'
import { JwtLogins } from './jwt-logins.ts'
import type { Login, UserGrant, UserLimits, UserOptions } from './users-api.ts'

export type Limits = { readonly [Name in keyof UserLimits]-?: number }

interface AskedJobs {
  readonly queue: string
  readonly ids: readonly string[]
  readonly tagsOf: TagReader
}

/** The hooks, with what each of them checks. */
const SUBJECTS = {
  authenticate: 'a login',
  canSubscribe: 'a subscription',
  canFollow: 'the right to follow a job',
} as const

type Hook = keyof typeof SUBJECTS

/** A login that the application has accepted. */
export interface AdmittedLogin {
  readonly user: User
  readonly rights: UserRights
  readonly tags?: UserGrant['tags']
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

/** What a hook has said about some topics or jobs. It has denied those that are in neither list. */
export interface HookAnswers {
  readonly allowed: readonly string[]
  /** Those for which the hook threw or did not return in time. */
  readonly unanswered: readonly string[]
}

const DEFAULT_LIMITS: Limits = { connectionsMax: 32, subscriptionsMax: 256, requestsPerSecond: 100 }
/** This is shorter than the 10 s that a client waits for the acknowledgement of a subscription. */
const HOOK_TIMEOUT_MS = 8_000
/** The maximum number of logins whose hook is running. Each holds an open socket. */
const PENDING_MAX = 10_000
const LOG_INTERVAL_MS = 60_000
const NOT_ACCEPTED: LoginRefusal = {
  status: 401,
  code: 'invalid',
  reason: 'the login was not accepted',
}
const UNAVAILABLE: LoginRefusal = {
  status: 503,
  code: 'unavailable',
  reason: 'the login cannot be checked right now',
}

export class Logins {
  readonly #env: Env
  readonly #authenticate: NonNullable<UserOptions['authenticate']>
  readonly #canSubscribe: UserOptions['canSubscribe']
  readonly #canFollow: UserOptions['canFollow']
  readonly #limits: Limits
  readonly #once: OncePer
  #pending = 0

  /** @param options They must contain either `authenticate` or `jwt`. */
  constructor(env: Env, options: UserOptions) {
    const { authenticate, canFollow, canSubscribe, jwt, userLimits } = options
    const tokens = jwt && new JwtLogins(env, jwt)
    this.#env = env
    this.#authenticate = authenticate ?? ((login) => tokens?.authenticate(login))
    this.#canSubscribe = canSubscribe
    this.#canFollow = canFollow
    this.#limits = withLimits(DEFAULT_LIMITS, userLimits)
    this.#once = logOncePer({ clock: env.clock, intervalMs: LOG_INTERVAL_MS })
  }

  /** Asks the application about a login. Never rejects. */
  async admit(login: Login): Promise<AdmittedLogin | LoginRefusal> {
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
      if (error instanceof MissingTokenError)
        return { status: 401, code: 'missing', reason: error.message }
      if (error instanceof ExpiredTokenError)
        return { status: 401, code: 'expired', reason: error.message }
      const { isRefusal, reason } = this.#failed('authenticate', error)
      const refusal = isRefusal ? NOT_ACCEPTED : UNAVAILABLE
      return reason === undefined ? refusal : { ...refusal, reason }
    } finally {
      this.#pending--
    }
  }

  /** Returns whether `canSubscribe` is responsible for a pattern that the grant does not cover. */
  decidesOn(pattern: string): boolean {
    return this.#canSubscribe !== undefined && !/[*#]|^mpreg\./.test(pattern)
  }

  /** Asks `canSubscribe` about all topics at once. Each fails on its own. Never rejects. */
  ask(user: User, topics: readonly string[]): Promise<HookAnswers> {
    return this.#askAll('canSubscribe', topics, (topic) => this.#canSubscribe?.(user, topic))
  }

  get decidesOnJobs(): boolean {
    return this.#canFollow !== undefined
  }

  /** Asks `canFollow` like {@link ask}, and notes what it has allowed. */
  async askAboutJobs(
    user: User,
    { ids, queue, tagsOf }: AskedJobs,
    followed: FollowedJobs,
  ): Promise<HookAnswers> {
    const askedMs = this.#env.clock.monotonic()
    const workflow = workflowOfQueue(queue)
    const answers = await this.#askAll('canFollow', ids, async (id) => {
      const tags = await tagsOf(id)
      const stored = tags && { tags: applicationTags(tags), eventKey: eventKeyOf(tags) }
      return this.#canFollow?.(user, { queue, workflow, id, owner: ownerOfJob(id)?.id, ...stored })
    })
    for (const id of answers.allowed) followed.add(queue, id, askedMs)
    return answers
  }

  async #askAll(
    hook: Hook,
    names: readonly string[],
    ask: (name: string) => unknown,
  ): Promise<HookAnswers> {
    const answers = await Promise.all(
      names.map((name) =>
        this.#inTime(hook, () => ask(name)).then(
          (answer) => answer === true,
          (error) => (this.#failed(hook, error).isRefusal ? false : undefined),
        ),
      ),
    )
    return {
      allowed: names.filter((_, at) => answers[at] === true),
      unanswered: names.filter((_, at) => answers[at] === undefined),
    }
  }

  #admitted(grant: UserGrant, startedMs: number, hasToken: boolean): AdmittedLogin {
    const { data, id } = grant
    // The data passes through JSON, so that functions see the same value on every node.
    const user = data === undefined ? { id } : { id, data: JSON.parse(encodeJson(data)) }
    return {
      user: Object.freeze(user),
      rights: new UserRights(grant),
      tags: grant.tags && { ...grant.tags },
      limits: withLimits(this.#limits, grant.limits),
      expiresAt: secondsOf(grant.expiresAt),
      issuedAt: secondsOf(grant.issuedAt),
      startedMs,
      hasToken,
      source: this,
    }
  }

  /** Classifies the error of a hook, and logs it unless it is a refusal that the client is told. */
  #failed(hook: Hook, error: unknown): HookFailure {
    const failure = hookFailureOf(error)
    const { isRefusal, message, reason } = failure
    const subject = SUBJECTS[hook]
    if (isRefusal) {
      if (reason === undefined)
        this.#warn(
          `${hook} refused`,
          `${subject} is refused: ${hook} threw: ${message}. If that means an outage, throw a LoginUnavailableError instead`,
        )
      return failure
    }
    const isExpected = reason !== undefined || error instanceof NoAnswerError
    const why = isExpected
      ? message
      : `${hook} threw: ${message}. If that means no, throw a LoginRefusedError instead`
    this.#warn(hook, `${subject} cannot be checked, and will be tried again: ${why}`)
    return failure
  }

  #inTime<T>(hook: Hook, run: () => T): Promise<Awaited<T>> {
    const tooLate = () =>
      new NoAnswerError(`${hook} did not return within ${HOOK_TIMEOUT_MS / 1000} s`)
    return withTimeLimit(this.#env.timers, HOOK_TIMEOUT_MS, run, tooLate)
  }

  #warn(kind: string, line: string): void {
    this.#once.log(kind, (more) => this.#env.log.scope('server').warn(`${line}${more}`))
  }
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

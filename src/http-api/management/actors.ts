/**
 * Who asks, and what they may.
 *
 * Programs of this machine read and acknowledge without a token, as long as the service listens for
 * this machine only and the operator allows it. Elsewhere `monitoring_token` is an admin's and
 * `monitoring_read_token` a reader's; persons and programs have tokens of their own (holders.ts). A
 * browser turns its token into a session (sessions.ts): a cookie, which other pages can make it
 * send, and a second secret, which they can not.
 */

import { isLoopbackHost, KeyedRateLimiter } from '../../base/index.ts'
import type { ManagementRole } from '../../wire/index.ts'
import { isAllowedOrigin, LOCAL_ACTOR, refuseForeignPage, whyNotLocal } from '../access.ts'
import { RequestRefusal } from '../errors.ts'
import { type FindHolder, type FoundHolder, hasRole, type TokenHolder } from '../holders.ts'
import { bearerOf, type Secret, secretOf } from '../secret.ts'
import type { Actor, Credentials } from './actor.ts'
import { TooManyRequests } from './rates.ts'
import { createSessions, type SessionDeps, type Sessions } from './sessions.ts'
import { createSignInCodes, type SignInCodes } from './sign-in-codes.ts'

export interface ActorOptions extends SessionDeps {
  /** The address that is listened on. */
  readonly host: string
  readonly token: string | null
  readonly readToken: string | null
  readonly tokenRequired: boolean
  readonly allowedOrigins: readonly string[]
  /** Programs of this machine read and acknowledge without a token. Default: true. */
  readonly localAccess?: boolean
  /** Undefined: nobody has a token of his own. */
  readonly findHolder?: FindHolder | undefined
  /**
   * What operators may change of nodes, besides acknowledging. {@link ADMINISTER} among it is for
   * admins.
   */
  readonly operatorPermissions: readonly string[]
}

const OPERATORS: TokenHolder = { name: 'monitoring_token', role: 'admin', isValid: () => true }
const READERS: TokenHolder = { name: 'monitoring_read_token', role: 'reader', isValid: () => true }
const READER_PERMISSIONS = ['read'] as const
/** What only admins may. */
const ADMINISTER = 'administer'
/** Of operators, and of programs of this machine. */
const OPERATOR_PERMISSIONS = ['read', 'read_changes', 'acknowledge'] as const
/** Wrong tokens that one address can show in a minute. */
const FAILURES_PER_MINUTE = 10
const ADDRESSES_MAX = 10_000
/**
 * A token this long can not be found by trying, so that limit does not hold for it. Signed tokens
 * are longer.
 */
const UNGUESSABLE_CHARACTERS = 32

export class Actors {
  /** Whether there is a token to sign in with. */
  readonly canSignIn: boolean
  readonly #allowedOrigins: readonly string[]
  readonly #host: string
  readonly #tokenRequired: boolean
  /** Only programs of this machine can connect. */
  readonly #loopback: boolean
  readonly #localAccess: boolean
  readonly #findHolder: FindHolder | undefined
  readonly #operators: Secret
  readonly #readers: Secret
  readonly #sessions: Sessions
  readonly #codes: SignInCodes
  /**
   * Pages that may change something or use a session: not all of them where `*` lets all pages
   * read.
   */
  readonly #trustedOrigins: readonly string[]
  readonly #failures: KeyedRateLimiter
  readonly #permissions: Readonly<Record<ManagementRole, readonly string[]>>

  constructor(options: ActorOptions) {
    const { allowedOrigins, clock, findHolder, host, operatorPermissions, readToken, token } =
      options
    this.#allowedOrigins = allowedOrigins
    this.#host = host
    this.#tokenRequired = options.tokenRequired
    this.#loopback = isLoopbackHost(host)
    this.#localAccess = options.localAccess !== false
    this.#findHolder = findHolder
    this.canSignIn = token !== null || readToken !== null || findHolder !== undefined
    this.#operators = secretOf(token)
    this.#readers = secretOf(readToken)
    this.#sessions = createSessions(options)
    this.#codes = createSignInCodes(clock)
    this.#trustedOrigins = allowedOrigins.filter((one) => one !== '*')
    this.#failures = new KeyedRateLimiter(clock, {
      ratePerSecond: FAILURES_PER_MINUTE / 60,
      burst: FAILURES_PER_MINUTE,
      keysMax: ADDRESSES_MAX,
    })
    const administrator = [...OPERATOR_PERMISSIONS, ...operatorPermissions]
    this.#permissions = {
      reader: READER_PERMISSIONS,
      operator: administrator.filter((permission) => permission !== ADMINISTER),
      admin: administrator,
    }
  }

  /** @throws RequestRefusal 401, 403 or 429 */
  identify(credentials: Credentials): Actor {
    const { apiKey, authorization, csrfToken, isChange } = credentials
    const isKeyShown = apiKey !== undefined && this.#findHolder !== undefined
    // Where there is nothing to compare it with, a token is as good as none.
    if (isKeyShown || (authorization !== undefined && this.canSignIn))
      return this.#holderOf(bearerOf(authorization), credentials)
    const session = this.#sessions.of(credentials)
    if (session !== undefined) {
      this.#refuseOtherPage(credentials)
      if (isChange && csrfToken !== session.csrfToken) {
        throw new RequestRefusal(
          403,
          'a change needs the csrf_token of GET /mgmt/v1/whoami as X-CSRF-Token',
        )
      }
      return session
    }
    // By a certificate.
    if (credentials.holder !== undefined) return this.#holderOf(undefined, credentials)
    return this.#anonymous(credentials)
  }

  /** @throws RequestRefusal 401 or 403 unless the request may be answered without a token */
  #anonymous(credentials: Credentials): Actor {
    const notLocal = whyNotLocal(credentials, this.#host)
    const isClosed = this.#tokenRequired && !this.#localAccess
    const needsToken = isClosed || (this.#tokenRequired && credentials.isProxied)
    if (this.#loopback && !needsToken)
      refuseForeignPage(
        credentials,
        this.#host,
        credentials.isChange ? this.#trustedOrigins : this.#allowedOrigins,
      )
    if (isClosed || (this.#tokenRequired && notLocal !== undefined))
      throw this.#unidentified(credentials, notLocal ?? 'monitoring_local_access is off')
    return {
      name: notLocal === undefined ? LOCAL_ACTOR : 'anybody',
      role: 'operator',
      permissions: OPERATOR_PERMISSIONS,
      csrfToken: null,
      key: '',
    }
  }

  /**
   * Turns a token into a session.
   * @returns the actor, and the cookie to set.
   * @throws RequestRefusal
   */
  async signIn(
    shown: string,
    credentials: Credentials,
  ): Promise<{ readonly actor: Actor; readonly cookie: string }> {
    this.#refuseOtherPage(credentials)
    this.#refuseWithoutToken()
    const holder = await this.#findHolder?.({ authorization: `Bearer ${shown}` })
    return this.#sessions.open(
      this.#holderOf(shown, { ...credentials, holder }),
      credentials,
      shown,
    )
  }

  /** Called before {@link identify}, where several processes serve the port. */
  followSession(credentials: Pick<Credentials, 'address' | 'cookie'>): Promise<void> {
    return this.#sessions.follow(credentials, async (token) => {
      const found = await this.#findHolder?.({ authorization: `Bearer ${token}` })
      const holder = this.#matching(token, found)
      return hasRole(holder, 'reader') ? this.#actorOf(holder, credentials.address) : undefined
    })
  }

  /**
   * A code for the token shown, with which a browser can sign in once.
   * @throws RequestRefusal
   */
  codeFor(credentials: Credentials): ReturnType<SignInCodes['issue']> {
    this.#refuseWithoutToken()
    return this.#codes.issue(this.#holderOf(bearerOf(credentials.authorization), credentials))
  }

  /**
   * Turns a code into a session. Undefined: it was used, or is too old.
   * @throws RequestRefusal
   */
  enter(
    code: string,
    credentials: Credentials,
  ): { readonly actor: Actor; readonly cookie: string } | undefined {
    const holder = this.#codes.take(code)
    return holder && this.#sessions.open(holder, credentials)
  }

  /**
   * Ends the session, if there is one.
   * @returns the cookie to set
   */
  signOut(credentials: Credentials): string {
    return this.#sessions.end(credentials)
  }

  /** The tokens of the service are as good as a holder's. */
  #matching(shown: string | undefined, holder: FoundHolder): FoundHolder {
    if (this.#operators.matches(shown)) return OPERATORS
    return this.#readers.matches(shown) ? READERS : holder
  }

  /**
   * After too many wrong tokens, an address gets the same answer for a right one, so that nobody
   * can try many. Behind a proxy all visitors have one address: a long token is therefore admitted
   * even then, or any visitor could lock the operators out.
   */
  #holderOf(
    shown: string | undefined,
    { address, apiKey, holder: named }: Pick<Credentials, 'address' | 'apiKey' | 'holder'>,
  ): Actor {
    const holder = this.#matching(shown, named)
    const isExempt = holder !== undefined && isUnguessable(shown, apiKey)
    const waitMs = isExempt ? 0 : this.#failures.waitMs(address)
    if (waitMs > 0) {
      throw new TooManyRequests(
        `${address} has shown too many wrong tokens, so only those of at least ${UNGUESSABLE_CHARACTERS} characters are admitted`,
        waitMs,
      )
    }
    if (holder !== undefined && 'role' in holder) return this.#actorOf(holder, address)
    // Nobody guesses a token that was valid once: it must not keep out others who come through the
    // same proxy.
    if (holder !== undefined) throw new RequestRefusal(401, holder.refusal)
    this.#failures.tryTake(address)
    throw new RequestRefusal(
      401,
      `this is not the token of this node: it is the setting monitoring_token, or monitoring_read_token to read only`,
    )
  }

  #actorOf(holder: TokenHolder, address: string): Actor {
    const { isValid, name, role } = holder
    return {
      name,
      // As in release 0.2.0, whose programs may ask for this word. The permissions say that it may
      // do more.
      role: holder === OPERATORS ? 'operator' : role,
      permissions: this.#permissions[role],
      csrfToken: null,
      key: `${name} ${address}`,
      isValid,
    }
  }

  /**
   * Browsers name the page's origin with every change, and with whatever pages of other origins
   * ask.
   */
  #refuseOtherPage({ host: asked, origin }: Credentials): void {
    if (
      origin === undefined ||
      URL.parse(origin)?.host === URL.parse(`http://${asked}`)?.host ||
      isAllowedOrigin(origin, this.#trustedOrigins)
    )
      return
    throw new RequestRefusal(
      403,
      `pages of ${origin} have no session here, where the Host header names ${asked}: if they come through a proxy, let it pass the Host header on, or add the origin to allowed_origins`,
    )
  }

  /** @throws RequestRefusal 409 */
  #refuseWithoutToken(): void {
    if (!this.canSignIn)
      throw new RequestRefusal(409, 'this node has no token to sign in with: set monitoring_token')
  }

  #unidentified(credentials: Credentials, reason: string): RequestRefusal {
    if (!this.canSignIn) {
      return new RequestRefusal(
        403,
        `this node answers other machines only with a token, and has none: set monitoring_token (${reason})`,
      )
    }
    const why = this.#sessions.wasShown(credentials) ? 'the session has ended' : reason
    const which = credentials.isChange
      ? 'monitoring_token'
      : 'monitoring_token or monitoring_read_token'
    return new RequestRefusal(401, `this needs the node's ${which} (${why})`)
  }
}

/**
 * Spaces are no part of a token. Beside an API key its length says nothing: the holder may be that
 * of the key.
 */
function isUnguessable(token: string | undefined, apiKey: string | undefined): boolean {
  if (token === undefined || apiKey !== undefined) return false
  return token.length >= UNGUESSABLE_CHARACTERS && !/\s/.test(token)
}

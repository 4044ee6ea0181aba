/**
 * Authenticates callers and determines their permissions.
 *
 * Local applications may read and acknowledge without a token, provided that the service listens
 * only on loopback and the operator allows it. Otherwise `monitoring_token` grants admin access and
 * `monitoring_read_token` grants read access. Users and applications can also have their own tokens
 * (holders.ts). A browser exchanges its token for a session (sessions.ts). The session consists of
 * a cookie, which other websites can make the browser send, and a CSRF token, which they cannot.
 */

import { isLoopbackHost, KeyedRateLimiter } from '../../../core/base/index.ts'
import type { ManagementRole } from '../../../core/wire/index.ts'
import { isAllowedOrigin, LOCAL_ACTOR, refuseForeignPage, whyNotLocal } from '../access.ts'
import { RequestRefusal } from '../errors.ts'
import { type FindHolder, type FoundHolder, hasRole, type TokenHolder } from '../holders.ts'
import { bearerOf, type Secret, secretOf } from '../secret.ts'
import type { Actor, Credentials, TokenProof } from './actor.ts'
import { TooManyRequests } from './rates.ts'
import { createSessions, type SessionDeps, type Sessions } from './sessions.ts'
import { createSignInCodes, type SignInCodes } from './sign-in-codes.ts'

export interface ActorOptions extends SessionDeps {
  /** The address that the service listens on. */
  readonly host: string
  readonly token: string | null
  readonly readToken: string | null
  readonly tokenRequired: boolean
  readonly allowedOrigins: readonly string[]
  /** Whether local applications may read and acknowledge alerts without a token. Default: true. */
  readonly localAccess?: boolean
  /** Whether the service is mounted on the application's web server, where no caller is local. */
  readonly isAttached?: boolean
  /** Whether local applications have all permissions of an operator, as in development. */
  readonly trustsLocal?: boolean
  /** Looks up named credentials. It is absent if the node has none. */
  readonly findHolder?: FindHolder | undefined
  /** Makes the proof with which a session reads other nodes. */
  readonly proofOfToken?: ((token: string) => Promise<TokenProof> | undefined) | undefined
  /**
   * The permissions that the node's settings give operators, in addition to acknowledging. If the
   * list contains {@link ADMINISTER}, only admins get that permission.
   */
  readonly operatorPermissions: readonly string[]
}

const OPERATORS: TokenHolder = { name: 'monitoring_token', role: 'admin', isValid: () => true }
const READERS: TokenHolder = { name: 'monitoring_read_token', role: 'reader', isValid: () => true }
const READER_PERMISSIONS = ['read'] as const
/** The permission that only admins have. */
const ADMINISTER = 'administer'
/** The base permissions of operators and of local applications. */
const OPERATOR_PERMISSIONS = ['read', 'read_changes', 'acknowledge'] as const
/** The number of wrong tokens that one address may present per minute. */
const FAILURES_PER_MINUTE = 10
const ADDRESSES_MAX = 10_000
/**
 * A token of this length cannot be guessed, so `FAILURES_PER_MINUTE` does not apply to it. Signed
 * tokens are longer than this.
 */
const UNGUESSABLE_CHARACTERS = 32

export class Actors {
  /** Whether the node has any token that users can sign in with. */
  readonly canSignIn: boolean
  readonly #allowedOrigins: readonly string[]
  readonly #host: string
  readonly #tokenRequired: boolean
  /** Whether the service listens only on loopback, so that only local applications can connect. */
  readonly #loopback: boolean
  readonly #localAccess: boolean
  readonly #isAttached: boolean
  readonly #trustsLocal: boolean
  readonly #findHolder: FindHolder | undefined
  readonly #proofOfToken: ActorOptions['proofOfToken']
  readonly #operators: Secret
  readonly #readers: Secret
  readonly #sessions: Sessions
  readonly #codes: SignInCodes
  /**
   * The origins that may make changes or use a session. `*` is excluded, because it allows only
   * reads.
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
    this.#isAttached = options.isAttached === true
    this.#trustsLocal = options.trustsLocal === true
    this.#findHolder = findHolder
    this.#proofOfToken = options.proofOfToken
    this.canSignIn = token !== null || readToken !== null || findHolder !== undefined
    this.#operators = secretOf(token)
    this.#readers = secretOf(readToken)
    this.#sessions = createSessions(options)
    this.#codes = createSignInCodes(clock, options.sharedSessions)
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

  /**
   * Authenticates a request and returns its actor.
   * @throws {RequestRefusal} With status 401, 403 or 429 if the request is not admitted.
   */
  identify(credentials: Credentials): Actor {
    const { apiKey, authorization, csrfToken, isChange } = credentials
    const isKeyShown = apiKey !== undefined && this.#findHolder !== undefined
    // If the node has no tokens to compare against, a presented token is ignored.
    if (isKeyShown || (authorization !== undefined && this.canSignIn))
      return this.#holderOf(bearerOf(authorization), credentials)
    const session = this.#sessions.of(credentials)
    if (session !== undefined) {
      this.#refuseUntrustedOrigin(credentials)
      if (isChange && csrfToken !== session.csrfToken) {
        throw new RequestRefusal(
          403,
          'a change needs the csrf_token of GET /mgmt/v1/whoami as X-CSRF-Token',
        )
      }
      return session
    }
    // A holder at this point was identified by a client certificate.
    if (credentials.holder !== undefined) return this.#holderOf(undefined, credentials)
    // A session whose token was revoked must not go on with the rights of a local application.
    if (this.canSignIn && this.#hasEnded(credentials))
      throw this.#unidentified(credentials, 'the session has ended')
    return this.#anonymous(credentials)
  }

  #hasEnded(credentials: Credentials): boolean {
    return this.#sessions.wasShown(credentials) && this.#sessions.of(credentials) === undefined
  }

  /** @throws RequestRefusal 401 or 403 unless the request may be answered without a token */
  #anonymous(credentials: Credentials): Actor {
    if (this.#isAttached)
      throw this.#unidentified(credentials, 'an attached dashboard always needs a token')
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
    const isTrusted = this.#trustsLocal && notLocal === undefined
    return {
      name: notLocal === undefined ? LOCAL_ACTOR : 'anybody',
      role: 'operator',
      permissions: isTrusted ? this.#permissions.operator : OPERATOR_PERMISSIONS,
      csrfToken: null,
      key: '',
    }
  }

  /**
   * Exchanges a token for a session.
   * @returns The actor and the cookie to set.
   * @throws {RequestRefusal} If the token or the origin is not accepted.
   */
  async signIn(
    shown: string,
    credentials: Credentials,
  ): Promise<{ readonly actor: Actor; readonly cookie: string }> {
    this.#refuseUntrustedOrigin(credentials)
    this.#refuseWithoutToken()
    const holder = await this.#findHolder?.({ authorization: `Bearer ${shown}` })
    const actor = await this.#withProof(this.#holderOf(shown, { ...credentials, holder }), shown)
    return this.#sessions.open(actor, credentials, shown)
  }

  /**
   * Picks up a session that another process opened or ended, when several processes serve the same
   * address. Call it before {@link identify}.
   */
  followSession(credentials: Credentials): Promise<void> {
    return this.#sessions.follow(credentials, (token) => this.#ofSharedToken(token, credentials))
  }

  async #ofSharedToken(token: string, { address }: Credentials): Promise<Actor | undefined> {
    const found = await this.#findHolder?.({ authorization: `Bearer ${token}` })
    const holder = this.#matching(token, found)
    if (!hasRole(holder, 'reader')) return undefined
    return this.#withProof(this.#actorOf(holder, address), token)
  }

  /**
   * The proof is made while the token is at hand, and by the process that has verified it. So it
   * never names a key of another replica, or one that this node has been given later.
   */
  async #withProof(actor: Actor, shown = ''): Promise<Actor> {
    // Spaces around a short token must not make it pass for one that cannot be guessed.
    const token = bearerOf(`Bearer ${shown}`)
    return token === undefined ? actor : { ...actor, proof: await this.#proofOfToken?.(token) }
  }

  /**
   * Issues a one-time sign-in code for the presented token, for use by a browser.
   * @throws {RequestRefusal} If the token is not accepted, or the node has no tokens.
   */
  async codeFor(credentials: Credentials): ReturnType<SignInCodes['issue']> {
    this.#refuseWithoutToken()
    const token = bearerOf(credentials.authorization)
    const actor = this.#holderOf(token, credentials)
    const holder = await this.#withProof(actor, token ?? credentials.apiKey)
    // Another replica sees only the token, and not a key or a certificate that came with it.
    const ofToken = token === undefined ? undefined : await this.#ofSharedToken(token, credentials)
    return this.#codes.issue(holder, ofToken?.name === holder.name ? token : undefined)
  }

  /**
   * Exchanges a sign-in code for a session. Returns undefined if the code is unknown, already used
   * or expired.
   * @throws {RequestRefusal} If the session cannot be opened.
   */
  async enter(
    code: string,
    credentials: Credentials,
  ): Promise<{ readonly actor: Actor; readonly cookie: string } | undefined> {
    const own = this.#codes.take(code)
    if (own !== undefined) return this.#sessions.open(own, credentials)
    const shared = await this.#codes.takeShared(code, (token) =>
      this.#ofSharedToken(token, credentials),
    )
    return shared && this.#sessions.open(shared.holder, credentials, shared.token)
  }

  /**
   * Ends the session, if there is one. A browser can also get rid of a session that has ended.
   * @returns The cookie to set.
   * @throws {RequestRefusal} If another website tries to sign the user out.
   */
  signOut(credentials: Credentials): Promise<string> {
    if (this.#hasEnded(credentials)) this.#refuseUntrustedOrigin(credentials)
    else this.identify(credentials)
    return this.#sessions.end(credentials)
  }

  /**
   * Returns the built-in holder if the token is `monitoring_token` or `monitoring_read_token`, and
   * `holder` otherwise.
   */
  #matching(shown: string | undefined, holder: FoundHolder): FoundHolder {
    if (this.#operators.matches(shown)) return OPERATORS
    return this.#readers.matches(shown) ? READERS : holder
  }

  /**
   * Returns the actor for a presented token. After too many wrong tokens, an address is refused
   * even for a correct one, which prevents brute-force guessing. Long tokens are exempt: behind a
   * proxy all visitors share one address, so any visitor could otherwise lock the operators out.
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
        `${address} has sent too many wrong tokens, so only tokens of at least ${UNGUESSABLE_CHARACTERS} characters are accepted from it`,
        waitMs,
      )
    }
    if (holder !== undefined && 'role' in holder) return this.#actorOf(holder, address)
    // A token that was once valid is not a guess, so it does not count as a failure. Otherwise it
    // could lock out other users behind the same proxy.
    if (holder !== undefined) throw new RequestRefusal(401, holder.refusal)
    this.#failures.tryTake(address)
    throw new RequestRefusal(
      401,
      `this is not the token of this node: use the value of monitoring_token, or of monitoring_read_token for read-only access`,
    )
  }

  #actorOf(holder: TokenHolder, address: string): Actor {
    const { isValid, name, role } = holder
    return {
      name,
      role,
      permissions: this.#permissions[role],
      csrfToken: null,
      key: `${name} ${address}`,
      isValid,
    }
  }

  /**
   * Refuses requests from untrusted origins. Browsers send `Origin` with every change and with
   * every cross-origin request.
   */
  #refuseUntrustedOrigin({ host: asked, origin, usesTls }: Credentials): void {
    if (origin === undefined || isAllowedOrigin(origin, this.#trustedOrigins)) return
    if (URL.parse(origin)?.host === URL.parse(`http://${asked}`)?.host) {
      if (!usesTls || origin.startsWith('https:')) return
      // An origin includes its scheme (RFC 6454), and anyone on the network can forge such a page.
      throw new RequestRefusal(
        403,
        `web pages from ${origin} cannot use a session, because this request used TLS and the page did not: open the page over HTTPS, or add the origin to allowed_origins`,
      )
    }
    throw new RequestRefusal(
      403,
      `web pages from ${origin} cannot use a session, because the Host header names ${asked}: if there is a proxy, make it forward the Host header, or add the origin to allowed_origins`,
    )
  }

  /**
   * Checks that the node has a token to sign in with.
   * @throws {RequestRefusal} With status 409 if it has none.
   */
  #refuseWithoutToken(): void {
    if (!this.canSignIn)
      throw new RequestRefusal(409, 'this node has no token to sign in with: set monitoring_token')
  }

  #unidentified(credentials: Credentials, reason: string): RequestRefusal {
    if (!this.canSignIn) {
      return new RequestRefusal(
        403,
        `this needs a token and the node has none: set monitoring_token (${reason})`,
      )
    }
    const which = credentials.isChange
      ? 'monitoring_token'
      : 'monitoring_token or monitoring_read_token'
    return new RequestRefusal(401, `this needs the node's ${which} (${reason})`)
  }
}

/**
 * Returns whether a token is too long to guess. A value that contains whitespace does not count as
 * a token. If an API key is also present, the token's length is irrelevant, because the holder may
 * have been found through the key.
 */
function isUnguessable(token: string | undefined, apiKey: string | undefined): boolean {
  if (token === undefined || apiKey !== undefined) return false
  return token.length >= UNGUESSABLE_CHARACTERS && !/\s/.test(token)
}

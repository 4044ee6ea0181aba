/** The `authenticate` hook behind the option `jwt`. It follows RFC 7519 and RFC 8725. */
import type { JWTVerifyGetKey, JWTVerifyResult } from 'jose'
import { describeThrown, type Env } from '../../core/base/index.ts'
import { ExpiredTokenError, MissingTokenError, NoAnswerError } from './hook-failures.ts'
import { ProviderKeys } from './provider-keys.ts'
import { type JwtOptions, type Login, LoginRefusedError, type UserGrant } from './users-api.ts'

type Jose = typeof import('jose')

/** The algorithms are fixed by the kind of key, so that a token cannot choose another kind. */
const HMAC = ['HS256', 'HS384', 'HS512']
const PUBLIC_KEY = [
  ...['RS', 'PS', 'ES'].flatMap((kind) => [`${kind}256`, `${kind}384`, `${kind}512`]),
  'EdDSA',
  'Ed25519',
]
/** This tolerates an issuer whose clock is ahead. The node checks the expiry without tolerance. */
export const CLOCK_SKEW_SECONDS = 5
/** Providers sign these notices with the keys of their logins (RFC 8725, 3.11, and RFC 8417). */
const EVENT_TYPE = /^(?:application\/)?(?:logout|secevent)\+jwt$/i
/** A logout token need not have a type, but it has this event (OpenID Back-Channel Logout, 2.4). */
const LOGOUT_EVENT = 'http://schemas.openid.net/event/backchannel-logout'
/** The claims that name the application in the tokens of providers that write no audience. */
const CLIENT_CLAIMS = ['azp', 'client_id']

export class JwtLogins {
  readonly #env: Env
  readonly #options: JwtOptions
  /** The library is loaded at the first login, so that it does not delay the node's start. */
  #loaded: Promise<{ readonly jose: Jose; readonly keys: JWTVerifyGetKey }> | undefined

  constructor(env: Env, options: JwtOptions) {
    this.#env = env
    this.#options = options
  }

  /** Rejects with `LoginRefusedError` or `NoAnswerError`. */
  async authenticate({ cookies, token }: Login): Promise<UserGrant | undefined> {
    const { cookie, grant } = this.#options
    const text = token ?? (cookie === undefined ? undefined : cookies[cookie])
    if (text === undefined) throw new MissingTokenError('a token is required')
    const verified = await this.#verify(text)
    const problem = this.#purposeProblem(verified)
    if (problem !== undefined) throw new LoginRefusedError(problem)
    const { payload: claims } = verified
    const { exp, iat, sub: id } = claims
    if (typeof id !== 'string') throw new LoginRefusedError('the "sub" claim must be a string')
    const rights = await grant({ id, claims })
    return rights ? { ...rights, id, expiresAt: exp, issuedAt: iat } : undefined
  }

  /** Returns why a genuine token is not a login for this application, if it is not. */
  #purposeProblem({ payload, protectedHeader }: JWTVerifyResult): string | undefined {
    const { audience, claims, jwksUrl } = this.#options
    if (EVENT_TYPE.test(String(protectedHeader.typ)) || LOGOUT_EVENT in Object(payload.events))
      return 'the token announces an event, such as a logout, and is not a login'
    if (payload.aud !== undefined && audience === undefined)
      return "the token names an audience, and the option 'audience' is not set"
    // A provider signs the tokens of all its applications with the same keys.
    const client = CLIENT_CLAIMS.find((name) => name in payload)
    if (client !== undefined && jwksUrl !== undefined && (audience ?? claims) === undefined)
      return `the token names an application in "${client}", and the option 'claims' does not list yours`
    const [wrong] =
      Object.entries(claims ?? {}).find(
        ([name, allowed]) => ![allowed].flat().some((value) => value === payload[name]),
      ) ?? []
    return wrong && `the token is not valid: unexpected "${wrong}" claim value`
  }

  async #verify(text: string): Promise<JWTVerifyResult> {
    const { audience, issuer, secret } = this.#options
    this.#loaded ??= import('jose').then((jose) => ({ jose, keys: this.#keys(jose) }))
    const { jose, keys } = await this.#loaded
    try {
      return await jose.jwtVerify(text, keys, {
        algorithms: secret === undefined ? PUBLIC_KEY : HMAC,
        clockTolerance: CLOCK_SKEW_SECONDS,
        currentDate: new Date(this.#env.clock.wall() * 1000),
        requiredClaims: ['sub', 'exp'],
        ...(issuer !== undefined && { issuer: [issuer].flat() }),
        ...(audience !== undefined && { audience: [audience].flat() }),
      })
    } catch (error) {
      if (error instanceof jose.errors.JWTExpired)
        throw new ExpiredTokenError('the login has expired', { cause: error })
      if (!(error instanceof jose.errors.JOSEError))
        throw new NoAnswerError(describeThrown(error).message, { cause: error })
      throw new LoginRefusedError(`the token is not valid: ${error.message}`, { cause: error })
    }
  }

  #keys(jose: Jose): JWTVerifyGetKey {
    const { jwksUrl, secret } = this.#options
    if (secret !== undefined) {
      const key = Buffer.from(secret)
      return () => key
    }
    const provider = new ProviderKeys(this.#env, jose, jwksUrl as string)
    return (header, token) => provider.keyFor(header, token)
  }
}

/**
 * The client's side of a login: it gets a token for each connection attempt, and renews the token
 * when the node asks for that.
 */
import { describeThrown, type Env, loggedMessage, withTimeLimit } from '../base/index.ts'
import {
  AccessDeniedError,
  CLOSE_POLICY_VIOLATION,
  CLOSE_REFUSED,
  type CloseInfo,
  type Connection,
  type DialOptions,
  TransportError,
} from '../transport/browser.ts'
import { encodeTokenRenewal } from '../wire/browser.ts'

/**
 * Returns the current token, or nothing to connect without one. `needsNew` is true if the previous
 * token was refused or is about to expire, so that a cached token will not do.
 */
export type TokenSource = (request: {
  readonly needsNew: boolean
}) => string | null | undefined | PromiseLike<string | null | undefined>

interface TokenOptions {
  readonly authToken?: string | TokenSource | undefined
  readonly tokenInUrl?: boolean | undefined
}

type Dial = (url: string, options: DialOptions) => Promise<Connection>

/** A function that hangs must not stop the client from ever connecting again. */
const TOKEN_TIMEOUT_MS = 30_000

/** Holds the state of a login. All connections of a cluster client share one. */
export class ClientLogin {
  readonly #env: Pick<Env, 'log' | 'timers'>
  readonly #source: TokenOptions['authToken']
  readonly #tokenInUrl: boolean
  #needsNew = false

  constructor(env: Pick<Env, 'log' | 'timers'>, { authToken, tokenInUrl }: TokenOptions) {
    this.#env = env
    this.#source = authToken
    this.#tokenInUrl = tokenInUrl === true
  }

  /** Connects with the current token. If the node refuses it, a new token is tried at once. */
  async dial(dial: Dial, url: string, options: DialOptions): Promise<Connection> {
    const source = this.#source
    if (typeof source !== 'function') return this.#dialWith(source, dial, url, options)
    const token = await this.#fetch(source, this.#needsNew)
    try {
      return await this.#dialWith(token, dial, url, options)
    } catch (error) {
      if (!isRefusedLogin(error) || this.#needsNew) throw error
      this.#needsNew = true
      const next = await this.#fetch(source, true)
      if (next === token) throw error
      return this.#dialWith(next, dial, url, options)
    }
  }

  /** Sends a new token on the open connection. Never rejects. */
  async renew(connection: Connection | undefined): Promise<void> {
    if (typeof this.#source !== 'function') return
    try {
      const token = await this.#fetch(this.#source, true)
      if (token !== undefined) connection?.send(encodeTokenRenewal(token), true)
    } catch (error) {
      this.#env.log
        .scope('client')
        .warn(`token not renewed: ${loggedMessage(this.#env.log, error)}`)
    }
  }

  /**
   * Notes the end of a connection. Returns true if the node closed it because of the login, and the
   * client can expect to be admitted again.
   */
  closed({ code }: CloseInfo): boolean {
    // Signed tokens end with the general code.
    const isRefused =
      code === CLOSE_REFUSED + 401 ||
      (code === CLOSE_POLICY_VIOLATION && typeof this.#source === 'function')
    this.#needsNew ||= isRefused
    // With 503, the node could not check the token that the client had just renewed.
    return isRefused || code === CLOSE_REFUSED + 503
  }

  async #dialWith(authToken: string | undefined, dial: Dial, url: string, options: DialOptions) {
    const renews = typeof this.#source === 'function'
    const tokenInUrl = this.#tokenInUrl
    const connection = await dial(url, { ...options, authToken, renews, tokenInUrl })
    this.#needsNew = false
    return connection
  }

  async #fetch(source: TokenSource, needsNew: boolean): Promise<string | undefined> {
    try {
      const token = await withTimeLimit(
        this.#env.timers,
        TOKEN_TIMEOUT_MS,
        () => source({ needsNew }),
        () => new Error(`it did not return within ${TOKEN_TIMEOUT_MS / 1000} s`),
      )
      if (typeof (token ?? '') !== 'string') throw new Error('it must return a string or undefined')
      return token || undefined
    } catch (cause) {
      const message = `the function authToken failed: ${describeThrown(cause).message}`
      throw new TransportError(message, { code: 'AUTH_TOKEN', cause })
    }
  }
}

export function isRefusedLogin(error: unknown): boolean {
  return error instanceof AccessDeniedError && error.status === 401
}

/** Returns the error for a connection that the node has closed with a refusal, if it has. */
export function refusalIn({ code, reason }: CloseInfo): AccessDeniedError | undefined {
  const status = code - CLOSE_REFUSED
  if (status < 400 || status >= 600) return undefined
  return new AccessDeniedError(`the node closed the connection: ${reason}`, status, reason)
}

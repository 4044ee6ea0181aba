/**
 * The public keys of a login provider (RFC 7517). The remote key set of `jose` is not used, because
 * it forgets its keys during an outage, and refuses a new key for 30 s after each fetch.
 */
import type { JWTVerifyGetKey } from 'jose'
import { asOwnRequest, describeThrown, type Env, withTimeLimit } from '../../core/base/index.ts'
import { NoAnswerError } from './hook-failures.ts'

type Jose = Pick<typeof import('jose'), 'createLocalJWKSet' | 'errors'>
type Token = Parameters<JWTVerifyGetKey>
type Key = Awaited<ReturnType<JWTVerifyGetKey>>

/** A key that the provider has withdrawn is accepted for at most this long. */
const FRESH_MS = 600_000
/** While the provider is down, its keys are accepted for this long after the last fetch. */
const USABLE_MS = 86_400_000
/** Anyone can cause a fetch by naming an unknown key, so fetches begin at least this far apart. */
const PAUSE_MS = 2_000
/** The pause and this time together are less than the time limit of a login. */
const TIMEOUT_MS = 5_000
/** For this long after a failed fetch, a login with a known key does not wait for the next one. */
const OUTAGE_MS = 60_000
const REDIRECTS_MAX = 3
const BYTES_MAX = 1024 * 1024

export class ProviderKeys {
  readonly #env: Pick<Env, 'clock' | 'log' | 'timers'>
  readonly #jose: Jose
  readonly #url: string
  #keys: JWTVerifyGetKey | undefined
  /** When the keys were last fetched, and when that was last tried, by the monotonic clock. */
  #fetchedMs = Number.NEGATIVE_INFINITY
  #triedMs = Number.NEGATIVE_INFINITY
  /** Why the latest fetch has failed. It is undefined after a success. */
  #failure: string | undefined
  /** All logins share the fetch that is running or waiting for its turn. */
  #refreshing: Promise<void> | undefined

  constructor(env: Pick<Env, 'clock' | 'log' | 'timers'>, jose: Jose, url: string) {
    this.#env = env
    this.#jose = jose
    this.#url = url
  }

  /**
   * Finds the key of a token. Rejects with an error of `jose` if the provider has no such key, and
   * with `NoAnswerError` if that cannot be found out.
   */
  async keyFor(...token: Token): Promise<Key> {
    const known = await this.#known(token)
    if (known !== undefined && this.#ageMs < FRESH_MS) return known
    const isDown =
      this.#failure !== undefined && this.#env.clock.monotonic() - this.#triedMs < OUTAGE_MS
    const refreshed = this.#refresh()
    if (known !== undefined && isDown) return known
    await refreshed
    const key = await this.#known(token)
    if (key !== undefined) return key
    if (this.#failure === undefined) throw new this.#jose.errors.JWKSNoMatchingKey()
    throw new NoAnswerError(this.#failure)
  }

  get #ageMs(): number {
    return this.#env.clock.monotonic() - this.#fetchedMs
  }

  async #known(token: Token): Promise<Key | undefined> {
    try {
      return this.#ageMs < USABLE_MS ? await this.#keys?.(...token) : undefined
    } catch (error) {
      if (error instanceof this.#jose.errors.JWKSNoMatchingKey) return undefined
      throw error
    }
  }

  /** Never rejects. */
  #refresh(): Promise<void> {
    this.#refreshing ??= this.#fetchInTurn().finally(() => {
      this.#refreshing = undefined
    })
    return this.#refreshing
  }

  async #fetchInTurn(): Promise<void> {
    const { clock, log, timers } = this.#env
    const waitMs = this.#triedMs + PAUSE_MS - clock.monotonic()
    if (waitMs > 0) await new Promise<void>((resolve) => timers.after(waitMs, resolve))
    this.#triedMs = clock.monotonic()
    const stop = new AbortController()
    try {
      const text = await withTimeLimit(
        timers,
        TIMEOUT_MS,
        () => download(new URL(this.#url), stop.signal),
        () => new Error(`there was no answer within ${TIMEOUT_MS / 1000} s`),
      )
      this.#keys = this.#jose.createLocalJWKSet(JSON.parse(text))
      this.#fetchedMs = clock.monotonic()
      this.#failure = undefined
    } catch (error) {
      // The message of `fetch` is always "fetch failed", and its cause has the reason.
      const { message } = describeThrown((error as Error).cause ?? error)
      const failure = `the keys at ${this.#url} cannot be read: ${message}`
      if (this.#failure === undefined && this.#ageMs < USABLE_MS)
        log.scope('server').warn(`${failure}. The known keys stay in use for up to 24 hours`)
      this.#failure = failure
    } finally {
      stop.abort()
    }
  }
}

/** Follows redirects, except those from HTTPS to HTTP, where the keys could be replaced. */
async function download(url: URL, signal: AbortSignal, redirects = 0): Promise<string> {
  const headers = { accept: 'application/json, application/jwk-set+json' }
  const response = await asOwnRequest(url, () =>
    fetch(url, { headers, redirect: 'manual', signal }),
  )
  const location = response.headers.get('location')
  if (response.status !== 200) {
    if (location === null || redirects === REDIRECTS_MAX)
      throw new Error(`the answer has the status ${response.status}`)
    const next = new URL(location, url)
    if (next.protocol !== 'https:' && next.protocol !== url.protocol)
      throw new Error(`it redirects to ${next.origin}, which does not use HTTPS`)
    return download(next, signal, redirects + 1)
  }
  const chunks: Uint8Array[] = []
  let bytes = 0
  for await (const chunk of response.body ?? []) {
    bytes += chunk.length
    if (bytes > BYTES_MAX) throw new Error(`the answer has more than ${BYTES_MAX} bytes`)
    chunks.push(chunk)
  }
  return new TextDecoder().decode(Buffer.concat(chunks))
}

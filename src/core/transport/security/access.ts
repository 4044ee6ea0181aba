/**
 * Access control decides during the handshake whether a connection is allowed.
 *
 * There are two independent checks. The first is the *origin*. Any website can open a WebSocket to
 * a node on the visitor's machine or network, so browsers are admitted only from loopback origins
 * and from origins that the operator lists. Other clients send no `Origin` header and pass this
 * check.
 *
 * The second is the *credential*. If tokens, keys or client certificates are configured, a
 * connection must present one of them, unless an {@link AnonymousRule} admits it. A verified client
 * certificate is as good as a token. The credential also determines whether the remote side may act
 * as a node (see {@link RemoteIdentity.role}).
 *
 * ```ts
 * const access = createAccess(env, { tokenFile: '/etc/mpreg/tokens',
 *   allowedOrigins: ['https://console.example.org'] })
 * await network.listen({ protocol: 'ws', host: '0.0.0.0', port: 10000, access }, accept)
 * ```
 *
 * A presented secret is compared with every entry, as a digest and in constant time. Secrets are
 * stored nowhere else and are never logged.
 */

import { createHash, timingSafeEqual } from 'node:crypto'
import { type Env, type LogScope, normalOrigin, originMatches } from '../../base/index.ts'
import { FileError, readTextFile, readTextFileSync } from '../../files/index.ts'
import { firstLine } from '../errors.ts'
import type { AccessPolicy, AccessRefused, AccessRequest, RemoteIdentity } from '../transport.ts'
import { TrustedProxies } from './proxies.ts'
import { AccessSettingsError, parseTokenFile } from './token-file.ts'

export interface AccessOptions {
  /**
   * The browser origins that are admitted in addition to loopback origins, in the form
   * `https://host[:port]`. `*` admits every origin.
   */
  readonly allowedOrigins?: readonly string[]
  /** Bearer tokens by name. If any credential is configured, every connection must present one. */
  readonly tokens?: Readonly<Record<string, string>>
  /** Keys for the `X-API-Key` header, by name. */
  readonly apiKeys?: Readonly<Record<string, string>>
  /**
   * The path of a file with one `name:token` entry per line, in which `#` starts a comment. Changes
   * take effect without a restart, and the file may be emptied while it is in use.
   */
  readonly tokenFile?: string
  /** The tokens and API keys for other nodes, by name. No other token or key admits a node. */
  readonly peerTokens?: Readonly<Record<string, string>>
  readonly peerApiKeys?: Readonly<Record<string, string>>
  /** The names in certificates that admit only clients, never nodes. */
  readonly clientNames?: readonly string[]
  /**
   * Verifies a signed token. Resolves with the identity of its holder, with the reason for
   * rejecting it, or with undefined if it is not a signed token known to this node.
   */
  readonly readSigned?: (
    token: string,
  ) => Promise<RemoteIdentity | Pick<AccessRefused, 'reason'> | undefined>
  /**
   * Returns why a name that is added to the token file must be left out, or undefined if it is
   * accepted.
   * @param names All the tokens' names after the change.
   */
  readonly problemOfName?: (name: string, names: readonly string[]) => string | undefined
  /** Called with the names of the tokens that the token file has lost or changed. */
  readonly onWithdrawn?: (names: readonly string[]) => void
  /** Called for every connection that is refused. */
  readonly onRefused?: (refused: AccessRefused, request: AccessRequest) => void
  /** If true, a verified client certificate is the only accepted credential. */
  readonly requireClientCertificate?: boolean
  /** Addresses and CIDR ranges of the reverse proxies whose headers are believed. */
  readonly trustedProxies?: readonly string[]
  /** By default, a connection without a credential is admitted only if none is configured. */
  readonly anonymous?: AnonymousRule
}

/**
 * Decides about a request that has none of the listener's credentials. If the listener has any, it
 * is never asked about one that has failed.
 */
export type AnonymousRule = (request: AccessRequest) => RemoteIdentity | AccessRefused

export interface AccessSnapshot {
  readonly credentialsRequired: boolean
  readonly allowedOrigins: readonly string[]
  /** The names of the tokens. The secrets are never included. */
  readonly tokens: readonly string[]
  readonly apiKeys: readonly string[]
  readonly admitted: number
  readonly refusedOrigin: number
  readonly refusedCredential: number
}

export interface Access extends AccessPolicy {
  readonly credentialsRequired: boolean
  /** @param anonymous Replaces the option of that name, for a request that came to another port. */
  check(request: AccessRequest, anonymous?: AnonymousRule): RemoteIdentity | AccessRefused
  /**
   * Returns the identity for the client token or API key in the headers. It does not check peer
   * credentials or signed tokens.
   */
  holderOf(headers: AccessRequest['headers']): RemoteIdentity | undefined
  /**
   * Reloads the token file now. Resolves with true if its entries are in use, or with false if the
   * file is unusable and the old entries are kept.
   */
  reload(): Promise<boolean>
  snapshot(): AccessSnapshot
  /** Stops watching the token file. */
  close(): void
}

/** How often the token file is reloaded, in ms. A revoked token stops working within this time. */
const TOKEN_FILE_POLL_MS = 5_000

/**
 * Matches anything that has the form of a signed token (a JWT, RFC 7519), regardless of who signed
 * it.
 */
const SIGNED = /^eyJ[\w-]+\.[\w-]+\.[\w-]+$/

const ANONYMOUS: RemoteIdentity = Object.freeze({ method: 'none' })
const REFUSED_ORIGIN: AccessRefused = { status: 403, reason: 'Origin not allowed' }
const UNCHECKED: AccessRefused = { status: 503, reason: 'the token cannot be checked right now' }
/** The refusal for a request with a missing or unknown credential. */
export const REFUSED_CREDENTIAL: AccessRefused = { status: 401, reason: 'Credential required' }

/**
 * The default policy of a listener. It requires no credential and admits browsers only from
 * loopback origins.
 */
export const DEFAULT_ACCESS: AccessPolicy = {
  credentialsRequired: false,
  check: (request) => (originAllowed(request.headers.origin, []) ? ANONYMOUS : REFUSED_ORIGIN),
}

/** @throws {AccessSettingsError} If the token file cannot be read or an entry is malformed. */
export function createAccess(env: Env, options: AccessOptions): Access {
  return new AccessList(env, options)
}

class AccessList implements Access {
  readonly credentialsRequired: boolean
  readonly proxies: TrustedProxies
  readonly #log: LogScope
  readonly #options: AccessOptions
  readonly #origins: readonly string[]
  readonly #peerTokens: readonly Credential[]
  readonly #peerApiKeys: readonly Credential[]
  readonly #clientNames: ReadonlySet<string>
  readonly #apiKeys: readonly Credential[]
  /** The tokens from both the settings and the token file. */
  #tokens: readonly Credential[]
  /** The content of the token file when it was last loaded. */
  #fileText: string
  /**
   * The error from the last check of the token file. It is kept so that the error is logged once
   * instead of every few seconds.
   */
  #fileFault = ''
  readonly #stopWatching: () => void
  #admitted = 0
  #refusedOrigin = 0
  #refusedCredential = 0

  constructor(env: Env, options: AccessOptions) {
    const { apiKeys = {}, peerApiKeys = {}, peerTokens = {}, tokenFile } = options
    this.#log = env.log.scope('core.transport')
    this.#options = options
    this.proxies = new TrustedProxies(options.trustedProxies)
    this.#origins = (options.allowedOrigins ?? []).map(normalizeOrigin)
    this.#peerTokens = credentials('bearer', Object.entries(peerTokens), 'node')
    this.#peerApiKeys = credentials('api-key', Object.entries(peerApiKeys), 'node')
    this.#clientNames = new Set(options.clientNames)
    this.#apiKeys = this.#ofClients('api-key', Object.entries(apiKeys))
    this.#fileText = tokenFile === undefined ? '' : readTokenFile(tokenFile)
    this.#tokens = this.#tokensWith(this.#fileText)
    // A configured token file makes credentials mandatory even while it is empty, so that emptying
    // the file does not disable authentication.
    this.credentialsRequired =
      options.requireClientCertificate === true ||
      this.#hasPeerCredentials ||
      this.#tokens.length > 0 ||
      this.#apiKeys.length > 0 ||
      tokenFile !== undefined
    this.#stopWatching =
      tokenFile === undefined ? () => {} : env.timers.every(TOKEN_FILE_POLL_MS, () => this.reload())
  }

  check(
    request: AccessRequest,
    anonymous = this.#options.anonymous,
  ): RemoteIdentity | AccessRefused {
    return this.#decide(
      request,
      () => this.#identify(request) ?? this.#unidentified(request, anonymous),
    )
  }

  checkSigned(request: AccessRequest): Promise<RemoteIdentity | AccessRefused> | undefined {
    const { readSigned, requireClientCertificate = false } = this.#options
    const needsCertificate = requireClientCertificate || request.clientCertificate !== undefined
    if (readSigned === undefined || needsCertificate) return undefined
    const token = presentedToken(request)
    // A static token may look like a signed one, so the static tokens are checked first.
    if (token === undefined || !SIGNED.test(token) || lookUp(this.#tokens, token) !== undefined)
      return undefined
    return readSigned(token).then(
      (found) => {
        // The key that has signed the token may have been withdrawn, so it is not ignored.
        if (found === undefined) return this.check(request, () => REFUSED_CREDENTIAL)
        const answer = 'reason' in found ? { ...REFUSED_CREDENTIAL, reason: found.reason } : found
        return this.#decide(request, () => answer)
      },
      (error) => {
        this.#log.error('a signed token could not be checked', error)
        // A token that is not known to be an operator's may still be that of a user.
        return this.#decide(request, () => (request.mayBeUser ? REFUSED_CREDENTIAL : UNCHECKED))
      },
    )
  }

  holderOf(headers: AccessRequest['headers']): RemoteIdentity | undefined {
    return (
      lookUp(this.#tokens, bearerOf(headers.authorization)) ??
      lookUp(this.#apiKeys, headers['x-api-key']?.trim())
    )
  }

  async reload(): Promise<boolean> {
    const { tokenFile } = this.#options
    if (tokenFile === undefined) return false
    const before = this.#fileFault
    this.#fileFault = ''
    try {
      const text = await readTextFile(tokenFile, { isReadAgain: true })
      if (text === this.#fileText) return true
      const tokens = this.#withoutMisnamed(this.#tokensWith(text))
      const withdrawn = this.#tokens.filter((old) => !tokens.some((one) => isSame(one, old)))
      this.#tokens = tokens
      this.#fileText = text
      this.#options.onWithdrawn?.(withdrawn.map(nameOf))
      this.#log.info(`Tokens reloaded from ${tokenFile}: ${this.#tokens.length} in use`)
      return true
    } catch (error) {
      const fault = firstLine(error)
      this.#fileFault = fault
      if (fault !== before)
        this.#log.error(`Tokens not reloaded, the old ones stay in use: ${fault}`)
      return false
    }
  }

  close(): void {
    this.#stopWatching()
  }

  snapshot(): AccessSnapshot {
    return {
      credentialsRequired: this.credentialsRequired,
      allowedOrigins: this.#origins,
      tokens: this.#tokens.map(nameOf),
      apiKeys: this.#apiKeys.map(nameOf),
      admitted: this.#admitted,
      refusedOrigin: this.#refusedOrigin,
      refusedCredential: this.#refusedCredential,
    }
  }

  get #hasPeerCredentials(): boolean {
    return this.#peerTokens.length + this.#peerApiKeys.length > 0
  }

  /** @throws {AccessSettingsError} If a secret is empty, or is also that of the nodes. */
  #ofClients(method: SecretMethod, entries: readonly Entry[]): readonly Credential[] {
    const ofNodes = [...this.#peerTokens, ...this.#peerApiKeys]
    const [shared] = entries.find(([, secret]) => match(ofNodes, secret) !== undefined) ?? []
    if (shared === undefined) return credentials(method, entries, 'client')
    throw new AccessSettingsError(
      `The credential of the client ${shared} is also that of the nodes, so the client could join as a node: use another secret`,
    )
  }

  #tokensWith(fileText: string): readonly Credential[] {
    const { tokenFile = '', tokens = {} } = this.#options
    const entries = [...Object.entries(tokens), ...parseTokenFile(fileText, tokenFile)]
    return this.#ofClients('bearer', entries)
  }

  /** Only new names are left out. The rest of the file applies, because it may withdraw a token. */
  #withoutMisnamed(tokens: readonly Credential[]): readonly Credential[] {
    const inUse = new Set(this.#tokens.map(nameOf))
    const names = tokens.map(nameOf)
    return tokens.filter((token) => {
      const name = nameOf(token)
      const problem = inUse.has(name) ? undefined : this.#options.problemOfName?.(name, names)
      if (problem !== undefined) this.#log.error(`The token ${name} is not in use: ${problem}`)
      return problem === undefined
    })
  }

  /**
   * Admits or refuses a request, and counts the outcome.
   * @param identify Checks the credential. It is called only if the origin is allowed.
   */
  #decide(
    request: AccessRequest,
    identify: () => RemoteIdentity | AccessRefused,
  ): RemoteIdentity | AccessRefused {
    const isOriginAllowed = originAllowed(request.headers.origin, this.#origins)
    const answer = isOriginAllowed ? identify() : REFUSED_ORIGIN
    if (answer === REFUSED_CREDENTIAL && request.mayBeUser === true) return answer
    if (!('status' in answer)) {
      this.#admitted++
      return answer
    }
    if (isOriginAllowed) this.#refusedCredential++
    else this.#refusedOrigin++
    this.#options.onRefused?.(answer, request)
    return answer
  }

  /** Returns the identity of the remote side, or undefined if it presented no valid credential. */
  #identify(request: AccessRequest): RemoteIdentity | undefined {
    const token = bearerOf(request.headers.authorization)
    const apiKey = request.headers['x-api-key']?.trim()
    const node = this.#hasPeerCredentials
      ? (lookUp(this.#peerTokens, token) ?? lookUp(this.#peerApiKeys, apiKey))
      : undefined
    const { clientCertificate: name } = request
    if (name !== undefined) {
      const isClient =
        this.#clientNames.has(name) || (this.#hasPeerCredentials && node === undefined)
      const role = isClient ? 'client' : node?.role
      return { method: 'client-cert', name, ...(role !== undefined && { role }) }
    }
    if (!this.credentialsRequired || this.#options.requireClientCertificate === true)
      return undefined
    return (
      node ??
      lookUp(this.#tokens, token) ??
      lookUp(this.#apiKeys, apiKey) ??
      lookUp(this.#tokens, queryToken(request.path))
    )
  }

  /** A listener that has no credentials to compare ignores those that are presented. */
  #unidentified(
    request: AccessRequest,
    anonymous: AnonymousRule | undefined,
  ): RemoteIdentity | AccessRefused {
    const hasFailed = this.credentialsRequired && presentsSecret(request)
    if (hasFailed || request.mayBeUser || this.#options.requireClientCertificate)
      return REFUSED_CREDENTIAL
    if (anonymous !== undefined) return anonymous(request)
    return this.credentialsRequired ? REFUSED_CREDENTIAL : ANONYMOUS
  }
}

/**
 * Returns true for a missing `Origin` header (the client is not a browser), a loopback origin on
 * any port, or a listed origin. The origin `null`, which sandboxed frames and local files send, is
 * refused.
 */
export function originAllowed(origin: string | undefined, allowed: readonly string[]): boolean {
  if (origin === undefined || allowed.includes('*')) return true
  if (!URL.canParse(origin)) return false
  const url = new URL(origin)
  if (allowed.some((entry) => originMatches(entry, url.origin))) return true
  if (url.protocol !== 'http:' && url.protocol !== 'https:') return false
  return (
    url.hostname === 'localhost' ||
    url.hostname === '[::1]' ||
    /^127(\.\d{1,3}){3}$/.test(url.hostname)
  )
}

function normalizeOrigin(entry: string): string {
  const origin = entry === '*' ? entry : normalOrigin(entry)
  if (origin !== undefined) return origin
  throw new AccessSettingsError(
    `Not an origin: ${entry} (write https://host, https://host:port, https://*.domain or *)`,
  )
}

interface Credential {
  readonly digest: Buffer
  readonly identity: RemoteIdentity
}

function nameOf({ identity }: Credential): string {
  return identity.name ?? ''
}

function isSame(one: Credential, other: Credential): boolean {
  return one.identity.name === other.identity.name && one.digest.equals(other.digest)
}

type SecretMethod = 'bearer' | 'api-key'
type Entry = readonly [name: string, secret: string]

function credentials(
  method: SecretMethod,
  entries: readonly Entry[],
  role: 'client' | 'node',
): Credential[] {
  return entries.map(([name, secret]) => {
    if (secret === '') throw new AccessSettingsError(`The credential ${name} is empty`)
    return { digest: digestOf(secret), identity: Object.freeze({ method, name, role }) }
  })
}

/**
 * Finds the identity for a secret. It always compares every entry, so that the timing reveals
 * nothing.
 * @param secret The secret as presented. Some clients encode headers as Latin-1 and others as
 *   UTF-8, so both are tried.
 */
function lookUp(
  entries: readonly Credential[],
  secret: string | undefined,
): RemoteIdentity | undefined {
  if (secret === undefined || secret === '') return undefined
  const bytes = /[\u0080-\u00ff]/.test(secret) ? Buffer.from(secret, 'latin1').toString() : secret
  return match(entries, secret) ?? (bytes === secret ? undefined : match(entries, bytes))
}

function match(entries: readonly Credential[], secret: string): RemoteIdentity | undefined {
  const digest = digestOf(secret)
  let found: RemoteIdentity | undefined
  for (const entry of entries) {
    if (timingSafeEqual(entry.digest, digest)) found ??= entry.identity
  }
  return found
}

function digestOf(secret: string): Buffer {
  return createHash('sha256').update(secret).digest()
}

/** Returns the bearer token of a request, from its header or its query string. */
export function presentedToken({ headers, path }: AccessRequest): string | undefined {
  return bearerOf(headers.authorization) ?? queryToken(path)
}

/** Returns the headers of a request, with its bearer token in them even if it came in the URL. */
export function headersWithToken(request: AccessRequest): AccessRequest['headers'] {
  const token = presentedToken(request)
  return token ? { ...request.headers, authorization: `Bearer ${token}` } : request.headers
}

/** Returns whether a request has a token or an API key, whether or not it is valid. */
export function presentsSecret(request: AccessRequest): boolean {
  return Boolean(presentedToken(request) || request.headers['x-api-key'])
}

function bearerOf(header: string | undefined): string | undefined {
  return header === undefined ? undefined : /^bearer\s+(\S.*)$/i.exec(header)?.[1]?.trimEnd()
}

/**
 * Reads the token from the `access_token` query parameter (RFC 6750 §2.3), which browsers use
 * because they cannot set headers on a WebSocket.
 */
function queryToken(path: string): string | undefined {
  const query = path.indexOf('?')
  return query < 0
    ? undefined
    : (new URLSearchParams(path.slice(query + 1)).get('access_token') ?? undefined)
}

function readTokenFile(file: string): string {
  try {
    return readTextFileSync(file, { isReadAgain: true })
  } catch (error) {
    throw new AccessSettingsError(`Cannot read the token file ${file}: it ${reasonOf(error)}`, {
      cause: error,
    })
  }
}

function reasonOf(error: unknown): string {
  return error instanceof FileError ? error.reason : firstLine(error)
}

/** Repeats the reason of a refusal, percent-encoded, so that a client need not read the body. */
export const REASON_HEADER = 'x-mpreg-reason'

const PHRASES = {
  401: 'Unauthorized',
  403: 'Forbidden',
  429: 'Too Many Requests',
  503: 'Service Unavailable',
} as const

/** Returns the complete HTTP response for a refused upgrade. */
export function refusalResponse(status: AccessRefused['status'], reason: string): string {
  const phrase = PHRASES[status]
  const challenge = status === 401 ? 'WWW-Authenticate: Bearer realm="mpreg"\r\n' : ''
  const retry = status === 503 || status === 429 ? 'Retry-After: 5\r\n' : ''
  const why = `${REASON_HEADER}: ${encodeURIComponent(reason.toWellFormed())}\r\n`
  return (
    `HTTP/1.1 ${status} ${phrase}\r\nConnection: close\r\n${challenge}${retry}${why}` +
    `Content-Type: text/plain\r\nContent-Length: ${Buffer.byteLength(reason) + 1}\r\n\r\n${reason}\n`
  )
}

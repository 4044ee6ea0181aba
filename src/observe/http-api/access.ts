/**
 * Who may ask.
 *
 * Reading is free on a loopback listener, unless `monitoring_local_access` is off. Beyond loopback
 * it needs a token, as every change does everywhere; `monitoring_require_token` switches both off.
 * `monitoring_token` allows everything, `monitoring_read_token` reading, and a token with a name
 * what its role allows. Acknowledging an alert is free on loopback as long as the node has no
 * `monitoring_token`. Whether the process lives and is ready may always be asked: load balancers
 * have no token, and learn no more than that. Pictures of the process, which hold it up and show
 * every secret in it, are for admins alone, whatever the operator has switched off.
 *
 * A loopback listener trusts its machine, not the web pages that somebody looks at on it. A page of
 * another origin says so in `Origin`, and is answered only with the token or when the operator
 * allows its origin. A page can also ask by a name of its own that resolves to 127.0.0.1 (DNS
 * rebinding); the browser then sends that name as `Host`, so only names that cannot be somebody
 * else's are answered without the token.
 *
 * A token that the node does not accept is refused, even where the request needs none.
 *
 * A reverse proxy on this machine connects from a loopback address on behalf of anyone. A request
 * that shows signs of a proxy is therefore treated like one from another machine.
 */

import { isIP } from 'node:net'
import { isLoopbackHost, normalOrigin, originMatches } from '../../core/base/index.ts'
import type { ManagementRole } from '../../core/wire/index.ts'
import { RequestRefusal } from './errors.ts'
import { type FoundHolder, hasRole } from './holders.ts'
import { PROBE_PATHS } from './route.ts'
import { bearerOf, secretOf } from './secret.ts'

export interface AccessOptions {
  /** The address that the service listens on. */
  readonly host: string
  readonly token: string | null
  /** The read-only token, or null if there is none. */
  readonly readToken?: string | null
  /** Whether tokens are required. False disables the requirement. */
  readonly tokenRequired: boolean
  /** The web origins that get the same access as local applications. `*` allows all origins. */
  readonly allowedOrigins: readonly string[]
  /** Whether local applications may read and acknowledge alerts without a token. Default: true. */
  readonly localAccess?: boolean
  /** Whether users and applications have named tokens of their own. */
  readonly hasHolders?: boolean
}

export interface AccessRequest {
  readonly method: string
  /** The request path without the query string. */
  readonly path: string
  readonly host: string | undefined
  /** The request has passed a reverse proxy. */
  readonly isProxied?: boolean
  readonly authorization: string | undefined
  /** Whether the request has an `X-API-Key` header. */
  readonly hasApiKey?: boolean
  /** The holder of the presented token, if it is a named token. */
  readonly holder?: FoundHolder
  /** The `Origin` header, which browsers send with cross-origin requests. */
  readonly origin?: string | undefined
  /**
   * Whether the route always requires an admin token, regardless of the listen address and the
   * settings.
   */
  readonly needsToken?: boolean
  /**
   * Whether the request changes only what is displayed. Local applications may make such a request
   * without a token if the node has none.
   */
  readonly isHarmless?: boolean
}

export type Access = ReturnType<typeof createAccess>

/** The actor name for local requests that carry no token. */
export const LOCAL_ACTOR = 'this machine'
/** The HTTP methods that change nothing. */
const READ_METHODS: ReadonlySet<string> = new Set(['GET', 'HEAD'])

export function createAccess({
  allowedOrigins,
  hasHolders = false,
  host,
  localAccess = true,
  readToken = null,
  token,
  tokenRequired,
}: AccessOptions) {
  const loopback = isLoopbackHost(host)
  const usesToken = token !== null || readToken !== null || hasHolders
  const operators = secretOf(token)
  const readers = secretOf(readToken)
  // The `*` origin allows reads only, so it is not trusted for changes.
  const trustedOrigins = allowedOrigins.filter((one) => one !== '*')

  /**
   * Returns whether the request carries a token that grants the role `needed`.
   * @param needed The minimum role that the holder of a named token must have.
   */
  function isAuthorized({ authorization, holder }: AccessRequest, needed: ManagementRole): boolean {
    const shown = bearerOf(authorization)
    return (
      operators.matches(shown) ||
      (needed === 'reader' && readers.matches(shown)) ||
      hasRole(holder, needed)
    )
  }

  /**
   * Refuses a credential that is not valid. A node that has no token to compare with ignores it.
   */
  function refuseFailed(request: AccessRequest, needed: ManagementRole): void {
    const { authorization, hasApiKey = false, holder } = request
    const isShown = (bearerOf(authorization) ?? holder) !== undefined || (hasApiKey && hasHolders)
    if (!usesToken || !isShown || isAuthorized(request, 'reader')) return
    throw holder === undefined
      ? new RequestRefusal(401, 'this is not a token of this node: send a valid one, or none')
      : refusalOfHolder(holder, needed)
  }

  function isFree(request: AccessRequest, reads: boolean): boolean {
    const isHarmless = request.isHarmless === true && token === null
    return loopback && localAccess && request.isProxied !== true && (reads || isHarmless)
  }

  function refusalOf(request: AccessRequest, needed: ManagementRole): RequestRefusal {
    const { holder } = request
    if (holder !== undefined) return refusalOfHolder(holder, needed)
    const isOwn = token !== null || (needed === 'reader' && readToken !== null)
    const ofHolder = hasHolders ? `a token with the role ${needed}` : undefined
    return withoutToken(
      isOwn ? "the node's monitoring_token" : ofHolder,
      needed,
      whyNotLocal(request, host),
    )
  }

  return {
    /** Whether any request may need a token. */
    usesToken,
    /** Returns the caller's name for the audit log. */
    nameOf(
      request: Pick<AccessRequest, 'authorization' | 'holder' | 'host' | 'isProxied'>,
    ): string {
      const { authorization, holder } = request
      if (operators.matches(bearerOf(authorization))) return 'monitoring_token'
      if (hasRole(holder, 'reader')) return holder.name
      return whyNotLocal(request, host) === undefined ? LOCAL_ACTOR : 'anybody'
    },
    /**
     * Checks that a request is allowed.
     * @throws {RequestRefusal} With status 401 or 403 if it is not.
     */
    admit(request: AccessRequest) {
      const { method, path } = request
      // A CORS preflight carries no credentials, and its response only lists what may be requested.
      if (method === 'OPTIONS' || PROBE_PATHS.has(path)) return
      const needed = roleFor(request)
      if (isAuthorized(request, needed)) return
      const reads = READ_METHODS.has(method)
      if (needed === 'admin' || (tokenRequired && !isFree(request, reads)))
        throw refusalOf(request, needed)
      refuseFailed(request, needed)
      const origins = reads || !tokenRequired ? allowedOrigins : trustedOrigins
      if (loopback) refuseForeignPage(request, host, origins)
      if (tokenRequired && !isLoopbackName(request.host)) throw refusalOf(request, needed)
    },
  }
}

/**
 * Says why a request does not count as coming from this machine, or returns undefined if it does.
 * @param own the address that the service listens on
 */
export function whyNotLocal(
  { host, isProxied }: Pick<AccessRequest, 'host' | 'isProxied'>,
  own: string,
): string | undefined {
  if (!isLoopbackHost(own)) return 'the service listens beyond this machine'
  if (isProxied === true) return 'the request came through a proxy'
  // A proxy that passes the header on sends none if its visitor sent none.
  return isLoopbackName(host)
    ? undefined
    : `the Host header names ${JSON.stringify(host ?? '')}, not this machine`
}

/** Whether a `Host` header is one that only a client on this machine would normally send. */
export function isLoopbackName(host: string | undefined): boolean {
  const name = URL.parse(`http://${host ?? ''}`)?.hostname ?? ''
  return isLoopbackHost(name) || name.endsWith('.localhost')
}

/** Returns the role that the holder of a named token needs for a request. */
function roleFor({ method, needsToken }: AccessRequest): ManagementRole {
  if (needsToken === true) return 'admin'
  return READ_METHODS.has(method) ? 'reader' : 'operator'
}

function refusalOfHolder(holder: NonNullable<FoundHolder>, needed: ManagementRole): RequestRefusal {
  return 'refusal' in holder
    ? new RequestRefusal(401, holder.refusal)
    : new RequestRefusal(
        403,
        `${holder.name} has the role ${holder.role}, but this request needs the role ${needed}`,
      )
}

/**
 * Builds the refusal for a request that has no valid token.
 * @param wanted A description of a token that would be accepted, or undefined if the node has none.
 */
function withoutToken(
  wanted: string | undefined,
  needed: ManagementRole,
  notLocal: string | undefined,
): RequestRefusal {
  const reasons: Record<ManagementRole, string> = {
    reader: 'monitoring_local_access is off',
    operator: 'it changes the node',
    admin: 'it exposes the memory of the process',
  }
  const why = needed === 'admin' ? reasons.admin : (notLocal ?? reasons[needed])
  if (wanted !== undefined) {
    return new RequestRefusal(
      401,
      `this needs ${wanted} as "Authorization: Bearer <token>" (${why})`,
    )
  }
  const orElse = needed === 'admin' ? '' : ', or switch monitoring_require_token off'
  return new RequestRefusal(
    403,
    `this needs a token and the node has none: set monitoring_token${orElse} (${why})`,
  )
}

/**
 * Returns a warning if the service is reachable from other machines and is either open to everyone
 * or, for lack of a token, readable by no one.
 */
export function opennessWarning(
  { hasHolders = false, host, readToken = null, token, tokenRequired }: AccessOptions,
  port: number,
): string | undefined {
  if (isLoopbackHost(host)) return undefined
  if (!tokenRequired)
    return `monitoring is open to anyone who can reach ${host}:${port}: tokens are switched off`
  return token === null && readToken === null && !hasHolders
    ? 'monitoring listens beyond this machine and has no token: set monitoring_token, or no client can read it'
    : undefined
}

/**
 * Refuses a browser request whose origin is not trusted, or whose `Host` header does not name this
 * machine.
 * @param own The loopback address that the service listens on.
 * @throws {RequestRefusal} With status 403.
 */
export function refuseForeignPage(
  { host, origin }: Pick<AccessRequest, 'host' | 'origin'>,
  own: string,
  allowed: readonly string[],
): void {
  if (!isAllowedOrigin(origin, allowed)) {
    throw new RequestRefusal(
      403,
      `web pages from ${origin} may not access this node: send the monitoring_token, or add the origin to allowed_origins`,
    )
  }
  if (!isLocalName(host, own)) {
    throw new RequestRefusal(
      403,
      `the Host header names ${JSON.stringify(host ?? '')}, not this machine`,
      ['localhost', '127.0.0.1', own],
    )
  }
}

/**
 * Returns whether an origin is trusted like a local application. A request without an origin is
 * assumed to come from an application.
 */
export function isAllowedOrigin(origin: string | undefined, allowed: readonly string[]): boolean {
  if (origin === undefined || allowed.includes('*')) return true
  if (!URL.canParse(origin)) return false
  const { hostname, origin: normal } = new URL(origin)
  return (
    isLoopbackHost(hostname) ||
    hostname.endsWith('.localhost') ||
    allowed.some((one) => originMatches(normalOrigin(one) ?? '', normal))
  )
}

/**
 * Returns whether a `Host` header is safe from DNS rebinding. An IP address cannot be rebound, and
 * the only names accepted are those of this machine.
 */
function isLocalName(asked: string | undefined, own: string): boolean {
  if (asked === undefined) return true
  const name = asked
    .replace(/:\d*$/, '')
    .replace(/^\[(.*)\]$/, '$1')
    .toLowerCase()
  return (
    isIP(name) !== 0 ||
    name === 'localhost' ||
    name.endsWith('.localhost') ||
    name === own.toLowerCase()
  )
}

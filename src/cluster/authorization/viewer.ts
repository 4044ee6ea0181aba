/**
 * The party on whose behalf a discovery request is made: a cluster, and optionally one of its
 * tenants.
 *
 * The cluster is the one that the request is bound to. Any cluster named in the request itself is
 * ignored. A credential binds a tenant to a connection. A request may name its own tenant only if
 * the connection has none and the operator allows it.
 */
import type { Caller } from '../../core/rpc/index.ts'
import type { Settings } from '../../core/settings/index.ts'
import { type QueryFields, queryName } from '../../core/wire/index.ts'

export interface Viewer {
  readonly clusterId: string
  /** The tenant, or null if there is none or it is unknown. */
  readonly tenantId: string | null
}

export interface TenantOptions {
  readonly enabled: boolean
  readonly allowRequestOverride: boolean
  readonly defaultId: string | null
  /**
   * The lower-case name of the header in which a trusted proxy passes the tenant. It is used only
   * if no credentials are configured.
   */
  readonly header: string | null
  readonly credentials: Settings['discoveryTenantCredentials']
  readonly adminToken: string | null
}

export class Viewers {
  readonly #options: TenantOptions
  readonly #sameSecret: (a: string, b: string) => boolean

  /** @param sameSecret Compares two secrets in constant time. */
  constructor(options: TenantOptions, sameSecret: (a: string, b: string) => boolean) {
    this.#options = options
    this.#sameSecret = sameSecret
  }

  /**
   * Returns the tenant of a connection, and whether the connection presented the admin token that
   * changes to discovery require.
   * @param headers The headers of the upgrade request, with lower-case names.
   */
  identify(headers: Readonly<Record<string, string>>) {
    const shown = credentialsIn(headers)
    const { adminToken } = this.#options
    const isAdmin =
      adminToken !== null &&
      [shown.bearer, shown.apiKey].some(
        (token) => token !== undefined && this.#sameSecret(adminToken, token),
      )
    return { tenantId: this.#tenantOf(shown, headers), isAdmin }
  }

  /**
   * Checks the credential in the headers against those of the tenants and the admin token. The
   * result is `none` if the headers have no credential, or if there is none to compare it with.
   */
  checkCredential(headers: Readonly<Record<string, string>>): 'none' | 'valid' | 'wrong' {
    const { adminToken, credentials, enabled } = this.#options
    const hasTenants = enabled && credentials.length > 0
    const { apiKey, bearer } = credentialsIn(headers)
    if ((!hasTenants && adminToken === null) || (bearer ?? apiKey) === undefined) return 'none'
    const { isAdmin, tenantId } = this.identify(headers)
    return isAdmin || (hasTenants && tenantId !== null) ? 'valid' : 'wrong'
  }

  /**
   * Returns the viewer of a request.
   * @throws {QueryError} If the request names a tenant and that name is too long.
   */
  of(
    { viewerCluster, viewerTenant }: Pick<Caller, 'viewerCluster' | 'viewerTenant'>,
    request: QueryFields,
  ): Viewer {
    if (viewerTenant !== null || !this.#options.enabled)
      return { clusterId: viewerCluster, tenantId: viewerTenant }
    const named = this.#options.allowRequestOverride
      ? queryName(request, 'viewer_tenant_id').trim()
      : ''
    return { clusterId: viewerCluster, tenantId: named || this.#options.defaultId }
  }

  /** Compares every credential, even after a match, so that the time taken reveals nothing. */
  #tenantWith(scheme: string, token: string): string | null {
    let found: string | null = null
    for (const credential of this.#options.credentials) {
      const isSame = this.#sameSecret(credential.token, token)
      if (isSame && credential.scheme.toLowerCase() === scheme) found ??= credential.tenantId
    }
    return found
  }

  #tenantOf(shown: PresentedCredentials, headers: Readonly<Record<string, string>>): string | null {
    if (!this.#options.enabled) return null
    if (this.#options.credentials.length === 0)
      return (
        (this.#options.header !== null && headers[this.#options.header]?.split(',')[0]?.trim()) ||
        null
      )
    return (
      (shown.bearer === undefined ? null : this.#tenantWith('bearer', shown.bearer)) ??
      (shown.apiKey === undefined ? null : this.#tenantWith('api-key', shown.apiKey))
    )
  }
}

interface PresentedCredentials {
  readonly bearer: string | undefined
  readonly apiKey: string | undefined
}

/**
 * Extracts the credentials from the headers. `Authorization` is split into scheme and token at the
 * first space. A value without a space is treated as a bearer token.
 */
function credentialsIn(headers: Readonly<Record<string, string>>): PresentedCredentials {
  const authorization = headers.authorization?.trim() ?? ''
  const blank = authorization.indexOf(' ')
  const scheme = blank < 0 ? 'bearer' : authorization.slice(0, blank).toLowerCase()
  const token = blank < 0 ? authorization : authorization.slice(blank + 1).trim()
  return {
    bearer: scheme === 'bearer' && token !== '' ? token : undefined,
    apiKey: headers['x-api-key']?.trim() || undefined,
  }
}

/** Returns the label that identifies a viewer in rate limits and messages. */
export function viewerLabel({ clusterId, tenantId }: Viewer): string {
  return tenantId === null ? `cluster:${clusterId}` : `tenant:${tenantId}`
}

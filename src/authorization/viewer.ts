/**
 * On whose behalf discovery is asked: a cluster, and maybe a tenant of it.
 *
 * The cluster is the one the request is bound to; what a request says of it does not count. A
 * tenant is bound to a connection by a credential; only where that is missing, and the operator
 * allows it, may a request name one.
 */
import type { Caller } from '../rpc/index.ts'
import type { Settings } from '../settings/index.ts'
import { type QueryFields, queryName } from '../wire/index.ts'

export interface Viewer {
  readonly clusterId: string
  /** Null: none, or not known. */
  readonly tenantId: string | null
}

export interface TenantOptions {
  readonly enabled: boolean
  readonly allowRequestOverride: boolean
  readonly defaultId: string | null
  /**
   * Header a trusted proxy sets, in lower case; consulted only while no credentials are configured.
   */
  readonly header: string | null
  readonly credentials: Settings['discoveryTenantCredentials']
  readonly adminToken: string | null
}

export class Viewers {
  readonly #options: TenantOptions
  readonly #sameSecret: (a: string, b: string) => boolean

  /** @param sameSecret compares in constant time */
  constructor(options: TenantOptions, sameSecret: (a: string, b: string) => boolean) {
    this.#options = options
    this.#sameSecret = sameSecret
  }

  /**
   * Who is behind a connection: a tenant, and whether it showed the token that changing discovery
   * demands.
   * @param headers of the upgrade request, names in lower case
   */
  identify(headers: Readonly<Record<string, string>>) {
    const shown = shownIn(headers)
    const { adminToken } = this.#options
    const isAdmin =
      adminToken !== null &&
      [shown.bearer, shown.apiKey].some(
        (token) => token !== undefined && this.#sameSecret(adminToken, token),
      )
    return { tenantId: this.#tenantOf(shown, headers), isAdmin }
  }

  /**
   * The viewer of a request.
   * @throws QueryError for the name of a tenant that is too long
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

  /** Looks at every credential whatever the outcome, so that the time taken reveals nothing. */
  #tenantWith(scheme: string, token: string): string | null {
    let found: string | null = null
    for (const credential of this.#options.credentials) {
      const isSame = this.#sameSecret(credential.token, token)
      if (isSame && credential.scheme.toLowerCase() === scheme) found ??= credential.tenantId
    }
    return found
  }

  #tenantOf(shown: Shown, headers: Readonly<Record<string, string>>): string | null {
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

interface Shown {
  readonly bearer: string | undefined
  readonly apiKey: string | undefined
}

/**
 * `Authorization` falls into scheme and token at the first blank; without one it is a token of the
 * scheme `bearer`.
 */
function shownIn(headers: Readonly<Record<string, string>>): Shown {
  const authorization = headers.authorization?.trim() ?? ''
  const blank = authorization.indexOf(' ')
  const scheme = blank < 0 ? 'bearer' : authorization.slice(0, blank).toLowerCase()
  const token = blank < 0 ? authorization : authorization.slice(blank + 1).trim()
  return {
    bearer: scheme === 'bearer' && token !== '' ? token : undefined,
    apiKey: headers['x-api-key']?.trim() || undefined,
  }
}

/** Under which name a viewer is counted and named. */
export function viewerLabel({ clusterId, tenantId }: Viewer): string {
  return tenantId === null ? `cluster:${clusterId}` : `tenant:${tenantId}`
}

/**
 * Access control for connections through a web server. It applies the rules of the node's own port,
 * but admits only clients.
 */

import {
  anonymousRule,
  hasTokens,
  isAnonymousGranted,
} from '../../../cluster/authorization/index.ts'
import { isOwnPage } from '../../../cluster/users/index.ts'
import type { Settings } from '../../../core/settings/index.ts'
import {
  type Access,
  type AccessPolicy,
  type AccessRefused,
  type AccessRequest,
  type AnonymousRule,
  originAllowed,
  presentsSecret,
  type RemoteIdentity,
} from '../../../core/transport/index.ts'

const REFUSED_NODE: AccessRefused = {
  status: 401,
  reason: 'This is the credential of a node, and this port admits clients only',
}

export class WebAccess implements AccessPolicy {
  readonly credentialsRequired: boolean
  readonly proxies: AccessPolicy['proxies']
  readonly origins: readonly string[]
  readonly #own: Access
  readonly #anonymous: AnonymousRule

  /**
   * @param own The access policy of the node's own port.
   * @param hasUsers Whether clients without a credential must log in as users.
   */
  constructor(own: Access, settings: Settings, hasUsers = false) {
    this.#own = own
    this.proxies = own.proxies
    this.origins = own.snapshot().allowedOrigins
    this.#anonymous = anonymousRule(settings, 'web')
    const trustsLocal = settings.development && !hasTokens(settings)
    this.credentialsRequired = hasUsers || !(trustsLocal || isAnonymousGranted(settings, 'web'))
  }

  check(request: AccessRequest): RemoteIdentity | AccessRefused {
    return this.#asClient(this.#own.check(this.#forOwnPort(request), this.#anonymous))
  }

  checkSigned(request: AccessRequest): Promise<RemoteIdentity | AccessRefused> | undefined {
    return this.#own
      .checkSigned?.(this.#forOwnPort(request))
      ?.then((found) => this.#asClient(found))
  }

  allowsOrigin(request: AccessRequest): boolean {
    return originAllowed(this.#forOwnPort(request).headers.origin, this.origins)
  }

  /**
   * Drops any client certificate, because it was verified against the web server's authorities
   * rather than the node's.
   *
   * Pages from the server's own origin need no entry in `allowed_origins` if a token decides about
   * them. Anonymous pages do need one, because any site can become same-origin by pointing its name
   * at this host (DNS rebinding).
   */
  #forOwnPort({ clientCertificate: _certificate, ...request }: AccessRequest): AccessRequest {
    const isTokenChecked =
      this.credentialsRequired || (this.#own.credentialsRequired && presentsSecret(request))
    if (!isTokenChecked || !isOwnPage(request.headers)) return request
    const { origin: _, ...headers } = request.headers
    return { ...request, headers }
  }

  #asClient(found: RemoteIdentity | AccessRefused): RemoteIdentity | AccessRefused {
    if ('status' in found) return found
    return found.role === 'node' ? REFUSED_NODE : { ...found, role: 'client' }
  }
}

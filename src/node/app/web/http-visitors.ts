/** Identifies the senders of HTTP requests, and says what the pages of other origins may read. */

import { isStaticToken } from '../../../cluster/tokens/index.ts'
import { type Logins, loginOf, mayUseCookies, UserAccess } from '../../../cluster/users/index.ts'
import { hostForUrl } from '../../../core/base/index.ts'
import type { Caller } from '../../../core/rpc/index.ts'
import {
  type Access,
  type AccessRequest,
  headersWithToken,
  presentedToken,
  type RemoteIdentity,
} from '../../../core/transport/index.ts'
import type { NodeHost } from '../../host/index.ts'
import { refusedAccess } from './gateway-answers.ts'
import { WebAccess } from './web-access.ts'

export interface HttpVisitor {
  readonly caller: Caller
  readonly identity: RemoteIdentity
  /** Returns whether the visitor's token has left `auth_token_file` since. */
  isWithdrawn(): boolean
}

export class HttpVisitors {
  readonly web: WebAccess
  /** Undefined if none of the application's users are admitted. */
  readonly users: UserAccess | undefined
  readonly #host: NodeHost
  readonly #own: Access

  /** @param own The access policy of the node's own port. */
  constructor(host: NodeHost, own: Access, logins: Logins | undefined) {
    this.#host = host
    this.#own = own
    this.web = new WebAccess(own, host.settings, logins !== undefined)
    this.users = logins && new UserAccess(this.web, this.web.origins, logins, host.users)
  }

  /**
   * @throws {GatewayError} With status 401 for a refused credential, or 403 for a refused origin.
   */
  async identify(asked: AccessRequest, port = 0): Promise<HttpVisitor> {
    const { users, web } = this
    const found = await (users?.identify(asked) ?? web.checkSigned(asked) ?? web.check(asked))
    if ('status' in found) throw refusedAccess(found)
    const isWithdrawn = (): boolean =>
      isStaticToken(found) &&
      this.#own.holderOf({ authorization: `Bearer ${presentedToken(asked)}` })?.name !== found.name
    return { identity: found, caller: this.#callerOf(found, asked, port), isWithdrawn }
  }

  /** Returns the CORS headers of every answer to a request. */
  originHeaders(asked: AccessRequest, exposed: string): Record<string, string> {
    const { origin } = asked.headers
    if (origin === undefined || !this.web.allowsOrigin(asked)) return {}
    // A browser gives a page the answer to a request with cookies only if it has this header.
    const takesCookies = this.users !== undefined && mayUseCookies(asked, this.web.origins)
    return {
      'Access-Control-Allow-Origin': origin,
      'Access-Control-Expose-Headers': exposed,
      ...(takesCookies && { 'Access-Control-Allow-Credentials': 'true' }),
    }
  }

  #callerOf(found: RemoteIdentity, asked: AccessRequest, port: number): Caller {
    const { env, settings, users, visibility } = this.#host
    const connectionId = `http-${env.random.ulid()}`
    const remote = `${hostForUrl(asked.remoteAddress)}:${port}`
    const login = loginOf(found)
    if (login !== undefined) return users.callerOf(login.user, login.rights, connectionId, remote)
    const { isAdmin, tenantId } = visibility.viewers.identify(headersWithToken(asked))
    const name = found.name ?? null
    return {
      connectionId,
      remote,
      viewerCluster: settings.clusterId,
      viewerTenant: tenantId,
      credential: name,
      identity: name,
      isAdmin,
    }
  }
}

/**
 * Access control for a port that admits the application's users. The credentials in the settings
 * keep working. Every other client is admitted only if the application grants it rights.
 */
import { USER_IDENTITY } from '../../core/base/index.ts'
import {
  type AccessPolicy,
  type AccessRefused,
  type AccessRequest,
  REFUSED_CREDENTIAL,
  type RemoteIdentity,
} from '../../core/transport/index.ts'
import type { AdmittedLogin, Logins } from './logins.ts'
import type { NodeUsers } from './node-users.ts'
import { loginIn } from './presented-login.ts'

type Decision = RemoteIdentity | AccessRefused

export class UserAccess implements AccessPolicy {
  readonly credentialsRequired = true
  readonly proxies: AccessPolicy['proxies']
  readonly #credentials: AccessPolicy
  readonly #origins: readonly string[]
  readonly #logins: Logins
  readonly #users: NodeUsers

  /** @param credentials The policy that checks the origin and the credentials in the settings. */
  constructor(
    credentials: AccessPolicy,
    origins: readonly string[],
    logins: Logins,
    users: NodeUsers,
  ) {
    this.proxies = credentials.proxies
    this.#credentials = credentials
    this.#origins = origins
    this.#logins = logins
    this.#users = users
  }

  /** Only TCP uses this check, and TCP carries no login. */
  check(request: AccessRequest): Decision {
    return this.#credentials.check({ ...request, mayBeUser: true })
  }

  async checkSigned(request: AccessRequest): Promise<Decision> {
    const found = await this.identify(request)
    const login = 'status' in found ? undefined : loginOf(found)
    return (login && this.#users.connectionRefusal(login)) ?? found
  }

  /** Identifies the sender of a handshake or of a gateway request. Never rejects. */
  async identify(request: AccessRequest): Promise<Decision> {
    const asked = { ...request, mayBeUser: true }
    const found = await (this.#credentials.checkSigned?.(asked) ?? this.#credentials.check(asked))
    if (found !== REFUSED_CREDENTIAL) return found
    const login = await this.#users.logIn(this.#logins, loginIn(request, this.#origins))
    return 'status' in login
      ? login
      : { method: 'bearer', name: USER_IDENTITY, role: 'client', login }
  }
}

/** Returns the login behind an identity, or undefined if it is not that of a user. */
export function loginOf({ login }: RemoteIdentity): AdmittedLogin | undefined {
  return login as AdmittedLogin | undefined
}

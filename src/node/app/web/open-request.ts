/** Makes an HTTP request that stays open count as a connection of its user. */
import {
  type AdmittedLogin,
  endsLogin,
  type NodeUsers,
  type UserConnection,
} from '../../../cluster/users/index.ts'
import { refusedAccess } from './gateway-answers.ts'

export interface OpenRequest {
  readonly ended: AbortSignal
  end(): void
}

/**
 * Ends the request when its login expires, or when the application disconnects the user.
 * @throws {GatewayError} If the user may have no further connection.
 */
export function holdAsConnection(users: NodeUsers, login: AdmittedLogin, open: OpenRequest): void {
  const refusal = users.connectionRefusal(login)
  if (refusal !== undefined) throw refusedAccess(refusal)
  if (open.ended.aborted) return
  const connection: UserConnection = {
    login,
    subscriptionCount: 0,
    obey(order) {
      if (endsLogin(order, login)) open.end()
    },
    checkDeadlines(now) {
      if (login.expiresAt !== undefined && now >= login.expiresAt) open.end()
    },
  }
  users.opened(connection)
  open.ended.addEventListener('abort', () => users.closed(connection))
}

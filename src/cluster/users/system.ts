/**
 * The system for the application's own users. Every node has it, so that a node without users also
 * passes on the orders about them. Start reading at users-api.ts, then user-access.ts.
 */

import { counter, gauge, metricTable } from '../../core/telemetry/index.ts'
import type { SystemDefinition } from '../contract/index.ts'
import type { NodeUsers } from './node-users.ts'

type UsersSnapshot = ReturnType<NodeUsers['snapshot']>

const users = (snapshot: UsersSnapshot) => snapshot

export const usersSystem: SystemDefinition<NodeUsers, UsersSnapshot> = {
  name: 'users',
  metrics: [
    {
      title: 'Users',
      metrics: [
        ...metricTable(gauge, users, {
          user_connections: ["Open connections of the application's users.", 'connections'],
        }),
        ...metricTable(counter, users, {
          user_logins_refused: ['Logins and token renewals that were refused.', 'logins_refused'],
          user_requests_limited: ["Requests that exceeded one of a user's limits.", 'limited'],
        }),
      ],
    },
  ],
  async load() {
    const { NodeUsers } = await import('./node-users.ts')
    return (host) => {
      const api = new NodeUsers(host)
      return {
        api,
        restore: () => api.restore(),
        join: (fabric) => api.join(fabric),
        stop: () => api.stop(),
        snapshot: () => api.snapshot(),
      }
    }
  },
}

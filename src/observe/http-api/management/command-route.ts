/**
 * Builds the route for a command that changes a node, and restricts what is allowed over plain
 * HTTP.
 */
import type { ActionPermission } from '../../../core/wire/index.ts'
import { RequestRefusal } from '../errors.ts'
import type { ManagementRoute } from './route.ts'
import type { ManagementCommand } from './views.ts'

/**
 * The permission for responding to problems, such as acknowledging them. It changes no node, so it
 * requires neither `mgmt_enabled` nor TLS.
 */
export const ACKNOWLEDGE: ActionPermission = 'acknowledge'

export function commandRoute(
  { run, ...command }: ManagementCommand,
  allowInsecure: boolean,
): ManagementRoute {
  return {
    ...command,
    reply({ actor, body, credentials: { address, isSecure }, idempotencyKey, params, query }) {
      // Changes to nodes must not be authorized by a token that an eavesdropper could have read.
      const isSafe = allowInsecure || isSecure
      if (!isSafe && command.permission !== ACKNOWLEDGE) {
        throw new RequestRefusal(
          403,
          'changes from other machines need TLS: put a proxy with TLS in front of the node, list it in trusted_proxies and let it send X-Forwarded-Proto, or set mgmt_allow_insecure',
        )
      }
      const { name = '', permissions: all = [] } = actor ?? {}
      // Drop the other permissions on an insecure connection, because an acknowledge-level route
      // can lead to an undo action that changes nodes.
      const permissions = isSafe ? all : all.filter((one) => one === ACKNOWLEDGE)
      return run({ params, query, body, actor: name, address, permissions, idempotencyKey })
    },
  }
}

/** The path of something that changes a node, and what may be done there over plain HTTP. */
import type { ActionPermission } from '../../wire/index.ts'
import { RequestRefusal } from '../errors.ts'
import type { ManagementRoute } from './route.ts'
import type { ManagementCommand } from './views.ts'

/**
 * For what people do about problems. It changes no node, so it needs no `mgmt_enabled`, and no TLS.
 */
export const ACKNOWLEDGE: ActionPermission = 'acknowledge'

export function commandRoute(
  { run, ...command }: ManagementCommand,
  allowInsecure: boolean,
): ManagementRoute {
  return {
    ...command,
    reply({ actor, body, credentials: { address, isSecure }, idempotencyKey, params, query }) {
      // What changes nodes must not be ordered with a token that whoever listens has read.
      const isSafe = allowInsecure || isSecure
      if (!isSafe && command.permission !== ACKNOWLEDGE) {
        throw new RequestRefusal(
          403,
          'changes from other machines need TLS: put a proxy with TLS before the node, list it in trusted_proxies and let it send X-Forwarded-Proto, or set mgmt_allow_insecure',
        )
      }
      const { name = '', permissions: all = [] } = actor ?? {}
      // Such a path may lead to an action that changes nodes: that which takes something back.
      const permissions = isSafe ? all : all.filter((one) => one === ACKNOWLEDGE)
      return run({ params, query, body, actor: name, address, permissions, idempotencyKey })
    },
  }
}

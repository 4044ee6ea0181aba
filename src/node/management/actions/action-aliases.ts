/**
 * Alternative paths for node actions, named after what they affect. They apply to the node that
 * receives the request, unless the body has the `node_id` of another node.
 */
import { Type } from 'typebox'
import { isObject } from '../../../core/base/index.ts'
import type { ManagementCommand, ManagementOrder } from '../../../observe/http-api/index.ts'
import type { ActionTable } from './action-table.ts'

export interface ActionAlias {
  readonly path: string
  /** The name of the node action. */
  readonly action: string
  /** Default input values, which the request body can override. */
  readonly input?: Readonly<Record<string, unknown>>
  /** The input field that receives the path's `{id}` parameter. */
  readonly idMember?: string
}

const ALIASES: readonly ActionAlias[] = [
  { path: '/catalog/refresh', action: 'refresh-catalog' },
  { path: '/routes/recompute', action: 'recompute-routes' },
  { path: '/routes/withdraw', action: 'withdraw-routes' },
  { path: '/link-state/enable', action: 'link-state', input: { mode: 'prefer' } },
  { path: '/link-state/disable', action: 'link-state', input: { mode: 'disabled' } },
  { path: '/policy/route', action: 'route-policy' },
  { path: '/policy/namespace', action: 'namespace-policy' },
  { path: '/peers/dial', action: 'dial' },
  { path: '/peers/{id}/disconnect', action: 'disconnect', idMember: 'peer' },
  { path: '/resolver/resync', action: 'resync-resolver' },
]

/**
 * @param nodeId The id of this node.
 * @param commandOf Returns the command that serves an action at its regular path.
 */
export function aliasCommands(
  nodeId: string,
  table: ActionTable,
  commandOf: (action: ActionTable['all'][number]) => ManagementCommand,
): readonly ManagementCommand[] {
  return ALIASES.flatMap((alias) => {
    const action = table.find('node', alias.action)
    if (action === undefined) return []
    const command = commandOf(action)
    return {
      ...command,
      path: alias.path,
      body: Type.Object({
        ...(command.body as ReturnType<typeof Type.Object> | undefined)?.properties,
        node_id: Type.Optional(Type.String()),
      }),
      run: (order) => command.run(orderOf(alias, order, nodeId)),
      denied: (order, why) => command.denied?.({ ...order, params: { id: nodeId } }, why),
    } satisfies ManagementCommand
  })
}

function orderOf(
  { idMember, input }: ActionAlias,
  order: ManagementOrder,
  nodeId: string,
): ManagementOrder {
  const given = order.body ?? {}
  if (!isObject(given)) return { ...order, params: { id: nodeId } }
  const { node_id: id = nodeId, ...body } = given
  const fromPath = idMember === undefined ? {} : { [idMember]: order.params.id }
  return { ...order, params: { id: String(id) }, body: { ...input, ...body, ...fromPath } }
}

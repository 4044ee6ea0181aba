/** What operators do to clients. The node to which a client is connected does it. */
import { type ActionSubject, actionsOn } from '../../systems/contract/index.ts'
import type { ClientControl } from './client-control.ts'

const action = actionsOn<ClientControl>('client')

/** The id of a client ends with that of its node. */
export const clientSubject: ActionSubject<ClientControl> = {
  announcedBy(_catalog, _cluster, name) {
    const at = name.indexOf('@')
    return at < 0 ? [] : [name.slice(at + 1)]
  },
  // Also of one that has gone: this node knows that best.
  partOf: (_clients, name, nodeId) => (name.endsWith(`@${nodeId}`) ? nodeId : undefined),
}

export const clientActions = [
  action({
    name: 'disconnect',
    title: 'Disconnect',
    description:
      'Close the connection of a client, and give its messages back to their queues. It may connect again',
    done: 'disconnected',
    permission: 'operate',
    endsWithProcess: true,
    preview: (clients, { name }) => clients.preview(name),
    run: (clients, { name, reason }) => clients.disconnect(name, reason),
  }),
]

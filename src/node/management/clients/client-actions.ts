/** Operator actions on clients. An action runs on the node that the client is connected to. */
import { type ActionSubject, actionsOn } from '../../../cluster/contract/index.ts'
import type { ClientControl } from './client-control.ts'

const action = actionsOn<ClientControl>('client')

/** A client's id ends with the id of its node. */
export const clientSubject: ActionSubject<ClientControl> = {
  announcedBy(_catalog, _cluster, name) {
    const at = name.indexOf('@')
    return at < 0 ? [] : [name.slice(at + 1)]
  },
  // This node also answers for a client that has disconnected, because it knows best whether the
  // client is still there.
  partOf: (_clients, name, nodeId) => (name.endsWith(`@${nodeId}`) ? nodeId : undefined),
}

export const clientActions = [
  action({
    name: 'disconnect',
    title: 'Disconnect',
    description:
      'Close the connection of a client, and return its messages to their queues. The client may reconnect',
    done: 'disconnected',
    permission: 'operate',
    endsWithProcess: true,
    preview: (clients, { name }) => clients.preview(name),
    run: (clients, { name, reason }) => clients.disconnect(name, reason),
  }),
]

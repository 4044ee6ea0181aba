/**
 * Rescues connections that were on their way to a process when it ended.
 *
 * `node:cluster` keeps a connection open in the supervisor until the process accepts or refuses it.
 * If the process ends first, the client gets neither an answer nor a reset. The module has no
 * public hook for this, so the code below reads its internal messages. If their form changes, it
 * matches nothing and does nothing.
 */
import type { ChildProcess } from 'node:child_process'

interface ClusterMessage {
  readonly cmd?: string
  readonly act?: string
  readonly seq?: number
  readonly ack?: number
}

interface Handle {
  close(): void
}

/** @param hasOthers whether another process can take a connection */
export function rescueHandedConnections(child: ChildProcess, hasOthers: () => boolean): void {
  const unanswered = new Map<number | undefined, Handle>()
  const send = child.send.bind(child) as (...args: unknown[]) => boolean
  Object.assign(child, {
    send(message: ClusterMessage, ...rest: unknown[]) {
      if (message.act === 'newconn') unanswered.set(message.seq, rest[0] as Handle)
      return send(message, ...rest)
    },
  })
  child.on('internalMessage', ({ ack, cmd }: ClusterMessage) => {
    if (cmd === 'NODE_CLUSTER') unanswered.delete(ack)
  })
  child.once('close', () => {
    for (const [ack, handle] of [...unanswered]) {
      // A process answers before it reads from the connection, so the request has not run.
      if (hasOthers()) child.emit('internalMessage', { cmd: 'NODE_CLUSTER', ack, accepted: false })
      else handle.close()
    }
  })
}

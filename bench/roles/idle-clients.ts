/** Opens thousands of WebSocket connections that send nothing after the handshake. */
import { once } from 'node:events'
import { WebSocket } from 'ws'
import { roleInput, serveRole } from '../role.ts'

const { url } = roleInput<{ readonly url: string }>()
const sockets: WebSocket[] = []
/** The number of concurrent handshakes. It is smaller than the accept backlog of a listener. */
const AT_ONCE = 50

const operations = {
  async open({ count }: { readonly count: number }): Promise<void> {
    for (let i = 0; i < count; i += AT_ONCE) {
      await Promise.all(Array.from({ length: Math.min(AT_ONCE, count - i) }, open))
    }
  },
  /** Returns the number of connections that are still open. */
  alive: (): number => sockets.filter((socket) => socket.readyState === WebSocket.OPEN).length,
}
export type IdleClients = typeof operations
serveRole(operations)

async function open(): Promise<void> {
  const socket = new WebSocket(url, { perMessageDeflate: false })
  await once(socket, 'open')
  sockets.push(socket)
}

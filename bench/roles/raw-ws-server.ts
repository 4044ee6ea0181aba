/**
 * A server that uses only the `ws` library, with default options except that compression is off. It
 * shows the minimum cost of any WebSocket server in Node.js. It parses nothing, and answers each
 * message with a prepared frame of the same size as ours, with one `send` per message.
 *
 * As a broadcaster, it sends the prepared notification to every other connection, and then the
 * acknowledgement.
 */
import type { AddressInfo } from 'node:net'
import { WebSocketServer } from 'ws'
import { memoryOperations } from '../memory.ts'
import { roleInput, serveRole } from '../role.ts'

export interface RawServerInput {
  /** The answer to each message. */
  readonly answer: string
  /** The frame that all other connections receive for each message, before the answer is sent. */
  readonly notification?: string
}

const { answer, notification } = roleInput<RawServerInput>()
const answerBytes = Buffer.from(answer)
const notificationBytes = notification === undefined ? undefined : Buffer.from(notification)

const server = new WebSocketServer({ host: '127.0.0.1', port: 0, perMessageDeflate: false })
await new Promise((resolve) => server.once('listening', resolve))
server.on('connection', (socket) => {
  socket.on('message', () => {
    if (notificationBytes !== undefined) {
      for (const other of server.clients) if (other !== socket) other.send(notificationBytes)
    }
    socket.send(answerBytes)
  })
})

const operations = {
  url: () => `ws://127.0.0.1:${(server.address() as AddressInfo).port}`,
  ...memoryOperations,
}
export type RawWsServer = typeof operations
serveRole(operations)

/**
 * A client that uses only the `ws` library. It sends the request frame that our client would send,
 * with one `send` per message, and does not parse the replies.
 */
import { once } from 'node:events'
import { WebSocket } from 'ws'
import { callbackLoad } from '../load.ts'
import { roleInput, serveRole } from '../role.ts'

export interface RawClientInput {
  readonly url: string
  readonly request: string
}

const { url, request } = roleInput<RawClientInput>()
const requestBytes = Buffer.from(request)
const socket = new WebSocket(url, { perMessageDeflate: false })
await once(socket, 'open')

serveRole(
  callbackLoad(
    () => socket.send(requestBytes),
    (receive) => socket.on('message', receive),
  ),
)

/** A client whose requests no node of this process sees, and so cannot change. */
import { once } from 'node:events'
import { connect } from 'node:net'

/** Sends a request with each set of headers, and resolves when all have been answered. */
export async function visit(host: string, requests: readonly object[]): Promise<void> {
  const heads = requests.map((headers, at) => {
    const connection = at === requests.length - 1 ? 'close' : 'keep-alive'
    const lines = Object.entries({ host, connection, ...headers }).map((one) => one.join(': '))
    return `GET / HTTP/1.1\r\n${lines.join('\r\n')}\r\n\r\n`
  })
  const socket = connect(Number(host.split(':')[1]), '127.0.0.1')
  socket.resume().write(heads.join(''))
  await once(socket, 'close')
}

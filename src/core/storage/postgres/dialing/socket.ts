/**
 * Opens the socket to a server, and negotiates TLS on it. The driver cannot go on without
 * encryption if a server offers none, as `sslmode=prefer` demands.
 * https://www.postgresql.org/docs/current/protocol-flow.html#PROTOCOL-FLOW-SSL
 */
import net, { type Socket } from 'node:net'
import tls, { type ConnectionOptions } from 'node:tls'
import { ownSocket } from '../../../base/index.ts'
import { ConnectError } from '../postgres-error.ts'

export interface Address {
  /** A name, an IP address or the folder of a socket. */
  readonly host: string
  /** What is dialled. It differs from `host` if `hostaddr` is set. */
  readonly dialled: string
  readonly port: number
}

/** The length of the message, and the code 1234 5679. */
const SSL_REQUEST = Uint8Array.of(0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x2f)

export function isUnixSocket({ dialled }: Address): boolean {
  return dialled.startsWith('/')
}

/** @param signal Destroys the socket with its reason, even after this function has returned. */
export async function openSocket(address: Address, signal: AbortSignal): Promise<Socket> {
  const { dialled, port } = address
  const to = isUnixSocket(address)
    ? { path: `${dialled}/.s.PGSQL.${port}` }
    : { host: dialled, port }
  const socket = ownSocket(() => watched(net.connect({ ...to, noDelay: true }), signal))
  await next(socket, 'connect')
  return socket
}

/** Asks the server whether it offers TLS. */
export async function offersTls(socket: Socket): Promise<boolean> {
  socket.write(SSL_REQUEST)
  // Bytes after the answer would be unencrypted and unverified, so they are an error too.
  const answer = String(await next(socket, 'data'))
  if (answer === 'S' || answer === 'N') return answer === 'S'
  throw new Error('it did not answer the request for encryption as PostgreSQL does')
}

export async function startTls(
  socket: Socket,
  options: ConnectionOptions,
  signal: AbortSignal,
): Promise<Socket> {
  const secure = ownSocket(() => watched(tls.connect({ ...options, socket }), signal))
  const isDirect = options.ALPNProtocols !== undefined
  const noDirectTls = (cause?: unknown) =>
    new ConnectError(
      'did not accept sslnegotiation=direct, which needs PostgreSQL 17 or later: remove that parameter',
      { cause },
    )
  await next(secure, 'secureConnect').catch((error: NodeJS.ErrnoException) => {
    throw isDirect && error.code === 'ECONNRESET' ? noDirectTls(error) : error
  })
  // Without ALPN, this could be another kind of server with the same certificate.
  if (isDirect && secure.alpnProtocol !== 'postgresql') throw noDirectTls()
  return secure
}

function watched<T extends Socket>(socket: T, signal: AbortSignal): T {
  // An error also rejects whatever waits for the socket.
  socket.on('error', () => {})
  // A TLS socket takes the place of the one beneath it, and closes that too. Node.js may crash
  // with SIGSEGV if the lower socket is destroyed while the end of the handshake is being handled.
  signal.onabort = () => socket.destroy(signal.reason)
  return socket
}

function next(socket: Socket, event: string): Promise<unknown> {
  return new Promise((resolve, reject) => {
    socket.once(event, resolve).once('error', reject)
    socket.once('close', () => reject(new Error('Connection terminated unexpectedly')))
  })
}

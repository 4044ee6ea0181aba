/**
 * Bun replaces the `ws` library with an imitation that does not expose its sockets, which this
 * transport writes to. A client therefore uses Bun's own WebSocket, and a node cannot run.
 */
import { TransportError } from '../errors.ts'
import type { Connection, DialOptions } from '../transport.ts'
import { dialNativeWebSocket } from './native-websocket.ts'

export const IS_BUN = process.versions.bun !== undefined

/** @throws {TransportError} On Bun. */
export function refuseBun(): void {
  if (IS_BUN)
    throw new TransportError(
      "A node cannot run on Bun: start it with Node.js, and connect to it with 'mpreg/client'",
    )
}

export async function dialOnBun(url: string, options: DialOptions): Promise<Connection> {
  const hasTlsOptions = Object.values(options.tls ?? {}).some((value) => value !== undefined)
  if (options.apiKey !== undefined || hasTlsOptions)
    throw new TransportError(
      'On Bun, a WebSocket client takes neither apiKey nor tls: use authToken, and NODE_EXTRA_CA_CERTS for a private CA',
    )
  return dialNativeWebSocket(url, options)
}

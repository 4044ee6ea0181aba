/**
 * On an old Bun, and in a bundle without `node_modules`, library.ts cannot load the `ws` library.
 * A client then uses Bun's own WebSocket, and a node cannot run.
 */
import { TransportError } from '../errors.ts'
import type { Connection, DialOptions } from '../transport.ts'
import { IS_IMITATION } from './library.ts'
import { dialNativeWebSocket } from './native-websocket.ts'

/** @throws {TransportError} If only Bun's imitation of the library is available. */
export function requireWsLibrary(): void {
  if (IS_IMITATION)
    throw new TransportError(
      "On Bun, a node needs version 1.5 or later, and the package 'ws' in node_modules: upgrade Bun, and keep 'mpreg' out of a bundle with --external mpreg",
    )
}

export async function dialOnBun(url: string, options: DialOptions): Promise<Connection> {
  const hasTlsOptions = Object.values(options.tls ?? {}).some((value) => value !== undefined)
  if (options.apiKey !== undefined || hasTlsOptions)
    throw new TransportError(
      'On Bun before 1.5 or in a bundle, a WebSocket client takes neither apiKey nor tls: use authToken, and NODE_EXTRA_CA_CERTS for a private CA',
    )
  return dialNativeWebSocket(url, options)
}

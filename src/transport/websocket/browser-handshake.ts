/** A browser's side of the handshake. See subprotocols.ts. */
import { CONNECT_TIMEOUT_MS } from '../constants.ts'
import { AccessDeniedError, TransportConnectionError, TransportTimeoutError } from '../errors.ts'
import type { DialOptions } from '../transport.ts'
import { withoutQuery } from '../url.ts'
import {
  BEARER_SUBPROTOCOL,
  CLOSE_REFUSED,
  REFUSED_SUBPROTOCOL,
  RENEWS_SUBPROTOCOL,
  SUBPROTOCOL,
} from './subprotocols.ts'

/**
 * Opens a socket, and rejects with `AccessDeniedError` if the node refuses the client.
 *
 * Nodes up to release 0.3.0 and Python nodes select no subprotocol, and read a browser's token only
 * from the URL. To a browser, their answer looks like any other failure. So a failed handshake is
 * repeated in the old way, unless `options.olderNodes` forbids that.
 * @param adopt Takes over the open socket. It is called before the socket's first message.
 */
export async function openBrowserSocket<T>(
  url: URL,
  options: DialOptions,
  adopt: (socket: WebSocket) => T,
): Promise<T> {
  const token = options.authToken?.trim()
  const offered = [SUBPROTOCOL, REFUSED_SUBPROTOCOL]
  if (token) offered.push(BEARER_SUBPROTOCOL + base64Url(token))
  if (options.renews) offered.push(RENEWS_SUBPROTOCOL)
  try {
    return await open(url, offered, options, adopt)
  } catch (error) {
    const mayBeOlder = (error as { code?: unknown } | undefined)?.code === 'CONNECTION'
    if (!mayBeOlder || options.signal?.aborted || options.olderNodes === false) throw error
    const withToken = new URL(url)
    if (token) withToken.searchParams.set('access_token', token)
    return open(withToken, [], options, adopt)
  }
}

function open<T>(
  url: URL,
  offered: string[],
  { connectTimeoutMs = CONNECT_TIMEOUT_MS, signal }: DialOptions,
  adopt: (socket: WebSocket) => T,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const shown = withoutQuery(url)
    const failed = `WebSocket connection failed: ${shown}`
    const socket = new WebSocket(url, offered)
    socket.binaryType = 'arraybuffer'
    const timer = setTimeout(
      () => fail(new TransportTimeoutError(`WebSocket connection timeout: ${shown}`)),
      connectTimeoutMs,
    )
    const onAbort = () => fail(signal?.reason)
    let reason: string | undefined

    function settle(): void {
      clearTimeout(timer)
      signal?.removeEventListener('abort', onAbort)
      socket.onopen = socket.onerror = socket.onclose = socket.onmessage = null
    }
    function fail(error: unknown): void {
      settle()
      socket.onerror = () => {}
      socket.close()
      reject(error)
    }
    signal?.addEventListener('abort', onAbort)
    // The cause is unknown, because browsers expose neither the HTTP status nor the system error.
    socket.onerror = () => fail(new TransportConnectionError(failed))
    socket.onmessage = ({ data }) => {
      reason = data
    }
    socket.onclose = ({ code }) =>
      fail(
        reason === undefined || code < CLOSE_REFUSED
          ? new TransportConnectionError(`${failed}: closed during the handshake`)
          : new AccessDeniedError(
              `${failed} answered ${code - CLOSE_REFUSED}: ${reason}`,
              code - CLOSE_REFUSED,
              reason,
            ),
      )
    socket.onopen = () => {
      if (socket.protocol === REFUSED_SUBPROTOCOL) return
      settle()
      resolve(adopt(socket))
    }
  })
}

function base64Url(text: string): string {
  return btoa(String.fromCharCode(...new TextEncoder().encode(text)))
    .replaceAll('+', '-')
    .replaceAll('/', '_')
    .replaceAll('=', '')
}

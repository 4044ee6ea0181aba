/** Opens a WebSocket connection to another process. */

import type { Socket } from 'node:net'
import type { ClientOptions } from 'ws'
import { withoutSpans } from '../../base/index.ts'
import { CLOSE_TIMEOUT_MS, PING_INTERVAL_MS, PONG_TIMEOUT_MS } from '../constants.ts'
import type { TransportContext } from '../context.ts'
import { DialAttempt } from '../dial-attempt.ts'
import { dialTimeout } from '../errors.ts'
import { nodeHeader } from '../node-header.ts'
import { programHeader } from '../program-header.ts'
import { showSecrets } from '../security/handshake-credentials.ts'
import { dialError, loadClientTls } from '../security/tls.ts'
import { NO_HEADERS, NO_IDENTITY } from '../socket-connection.ts'
import type { Connection, DialOptions, Limits } from '../transport.ts'
import { withoutQuery } from '../url.ts'
import { deniedError } from './denied-dials.ts'
import { initialPayloadMax } from './frame-reader.ts'
import { RENEWS_HEADER } from './login-headers.ts'
import {
  ignore,
  OwnedWebSocket,
  receivedBytesMaxOf,
  WebSocketConnection,
  type WithCloseTimeout,
} from './websocket.ts'

export async function dialWebSocket(
  context: TransportContext,
  url: URL,
  options: DialOptions,
  onClosed: (connection: Connection) => void,
): Promise<Connection> {
  const { signal } = options
  signal?.throwIfAborted()
  const shown = withoutQuery(url)
  const limits: Limits = { ...context.limits, ...options.limits }
  const target = new URL(url)
  const isSecure = url.protocol === 'wss:'
  const host = url.hostname.replace(/^\[|\]$/g, '')
  let wasAccepted = false
  const clientOptions: ClientOptions & WithCloseTimeout = {
    perMessageDeflate: false,
    maxPayload: initialPayloadMax(receivedBytesMaxOf(limits)),
    skipUTF8Validation: true,
    closeTimeout: CLOSE_TIMEOUT_MS,
    headers: {
      ...showSecrets(options, target),
      ...(options.renews === true && { [RENEWS_HEADER]: '1' }),
      ...nodeHeader(options.node),
      ...programHeader(options.program, process.uptime()),
    },
    finishRequest(request) {
      request.once('socket', (opened) => {
        context.env.background?.addSocket(opened)
        opened.once('connect', () => {
          wasAccepted = true
        })
      })
      request.end()
    },
    ...(isSecure ? await loadClientTls(host, options.tls) : {}),
  }
  signal?.throwIfAborted()

  return new Promise((resolve, reject) => {
    const ws = withoutSpans(() => new OwnedWebSocket(target, clientOptions))
    let socket: Socket | undefined
    const attempt = new DialAttempt(context, options, {
      discard() {
        ws.on('error', ignore)
        ws.terminate()
      },
      timeoutError: () => dialTimeout(`WebSocket connection timeout: ${shown}`, wasAccepted),
      reject,
    })
    ws.once('upgrade', (response) => {
      socket = response.socket
    })
    ws.once('unexpected-response', (_request, response) =>
      attempt.fail(deniedError(shown, response, options)),
    )
    ws.once('error', (error) => attempt.fail(dialError('WebSocket', shown, error)))
    ws.once('open', () => {
      if (socket === undefined || !attempt.settle()) return
      ws.removeAllListeners()
      const connection = new WebSocketConnection(context, ws, socket, {
        kind: options.kind ?? 'client',
        protocol: isSecure ? 'wss' : 'ws',
        dialed: true,
        remote: url.host,
        headers: NO_HEADERS,
        identity: NO_IDENTITY,
        limits,
        onClosed,
        pingIntervalMs: options.pingIntervalMs ?? PING_INTERVAL_MS,
        pongTimeoutMs: options.pongTimeoutMs ?? PONG_TIMEOUT_MS,
      })
      connection.holdUntilAttached()
      resolve(connection)
    })
  })
}

/**
 * A dialer that uses the platform's own WebSocket, for browsers and any other runtime that has one.
 *
 * It lacks the features that browsers do not support: request headers, transport pings, pausing and
 * TCP. A token is sent as browser-handshake.ts describes, and an API key cannot be sent at all.
 */

import { nextConnectionId } from '../connection-id.ts'
import {
  CLOSE_ABNORMAL,
  CLOSE_NORMAL,
  CLOSE_TIMEOUT_MS,
  CLOSE_TOO_BIG,
  CLOSE_TRY_AGAIN_LATER,
  DEFAULT_LIMITS,
} from '../constants.ts'
import {
  firstLine,
  InvalidUrlError,
  MessageTooLargeError,
  ProtocolViolationError,
  SlowConsumerError,
  TransportConnectionError,
  TransportError,
} from '../errors.ts'
import { SendBudget } from '../send-budget.ts'
import type {
  CloseInfo,
  Connection,
  ConnectionHandlers,
  ConnectionKind,
  DialOptions,
  Limits,
  StreamSource,
} from '../transport.ts'
import { parseDialUrl } from '../url.ts'
import { openBrowserSocket } from './browser-handshake.ts'
import { closeReason } from './close-reason.ts'

/**
 * Opens a WebSocket. Options that the platform does not support, such as TLS files and keep-alive,
 * are ignored.
 */
export async function dialNativeWebSocket(
  url: string,
  options: DialOptions = {},
): Promise<Connection> {
  options.signal?.throwIfAborted()
  const { scheme, url: target } = parseDialUrl(url)
  if (scheme !== 'ws' && scheme !== 'wss')
    throw new InvalidUrlError(`A browser cannot dial ${scheme}: ${url}`)
  if (options.apiKey !== undefined)
    throw new TransportError('A browser cannot send an API key: use a token')
  return openBrowserSocket(
    target,
    options,
    (socket) => new NativeWebSocketConnection(socket, scheme, target.host, options),
  )
}

const NO_HEADERS: Readonly<Record<string, string>> = Object.freeze({})

class NativeWebSocketConnection implements Connection {
  readonly id: string
  readonly kind: ConnectionKind
  readonly protocol: 'ws' | 'wss'
  readonly dialed = true
  readonly remote: string
  readonly headers = NO_HEADERS
  readonly identity = { method: 'none' } as const
  readonly #socket: WebSocket
  readonly #limits: Limits
  readonly #encoder = new TextEncoder()
  readonly #decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })
  #budget: SendBudget | undefined
  #handlers: ConnectionHandlers | undefined
  #isOpen = true
  #closeCause: CloseInfo | undefined
  /**
   * The events that arrived before handlers were attached. They are buffered because browsers
   * cannot pause a socket.
   */
  #early: (() => void)[] = []

  constructor(socket: WebSocket, protocol: 'ws' | 'wss', remote: string, options: DialOptions) {
    this.id = nextConnectionId(protocol)
    this.kind = options.kind ?? 'client'
    this.protocol = protocol
    this.remote = remote
    this.#socket = socket
    this.#limits = { ...DEFAULT_LIMITS, ...options.limits }
    socket.onmessage = (event) => this.#whenAttached(() => this.#received(event.data))
    socket.onclose = (event) => this.#whenAttached(() => this.#closed(event.code, event.reason))
  }

  get isOpen(): boolean {
    return this.#isOpen
  }

  get bufferedBytes(): number {
    return this.#socket.bufferedAmount
  }

  attach(handlers: ConnectionHandlers): void {
    this.#handlers = handlers
    const early = this.#early
    this.#early = []
    if (early.length > 0) {
      queueMicrotask(() => {
        for (const event of early) event()
      })
    }
  }

  send(text: string, mayWait = false): boolean {
    if (!this.#isOpen) return false
    const { messageBytesMax, sendBufferBytesMax } = this.#limits
    const bytes = this.#encoder.encode(text)
    if (bytes.length > messageBytesMax)
      throw new MessageTooLargeError(bytes.length, messageBytesMax)
    const waiting = this.#socket.bufferedAmount
    this.#budget ??= new SendBudget(sendBufferBytesMax)
    if (!this.#budget.admits(bytes.length, waiting, mayWait)) {
      this.#drop(
        CLOSE_TRY_AGAIN_LATER,
        new SlowConsumerError(waiting, `limit ${sendBufferBytesMax}`),
      )
      return false
    }
    this.#socket.send(bytes)
    return true
  }

  async sendStream(source: StreamSource): Promise<void> {
    if (!this.#isOpen) throw new TransportConnectionError('WebSocket not connected')
    if (!this.send(await this.#collect(source)))
      throw new TransportConnectionError('WebSocket connection closed')
  }

  ping(): Promise<number> {
    return Promise.reject(new TransportError('The platform offers no WebSocket ping'))
  }

  close(code: number = CLOSE_NORMAL, reason = ''): void {
    if (!this.#isOpen) return
    this.#isOpen = false
    // A browser waits a minute for a dead peer to answer the close, so report the close to the
    // owner sooner.
    const overdue = setTimeout(() => this.#closed(CLOSE_ABNORMAL, ''), CLOSE_TIMEOUT_MS)
    // Bun emits the event during `close`, so the listener is added first.
    this.#socket.addEventListener('close', () => clearTimeout(overdue))
    // Browsers allow only close code 1000 and application-defined codes from 3000 up.
    this.#socket.close(
      code === CLOSE_NORMAL || code >= 3000 ? code : CLOSE_NORMAL,
      closeReason(reason),
    )
  }

  #drop(code: number, error: Error): void {
    this.#closeCause ??= { code, reason: firstLine(error), error }
    this.close(CLOSE_NORMAL, firstLine(error))
  }

  async #collect(source: StreamSource): Promise<string> {
    if (typeof source === 'string') return source
    const { messageBytesMax } = this.#limits
    const decoder = new TextDecoder()
    if (source instanceof Uint8Array) return decoder.decode(source)
    let text = ''
    for await (const piece of source as AsyncIterable<string | Uint8Array>) {
      text += typeof piece === 'string' ? piece : decoder.decode(piece, { stream: true })
      if (text.length > messageBytesMax)
        throw new MessageTooLargeError(text.length, messageBytesMax)
    }
    return text + decoder.decode()
  }

  #whenAttached(event: () => void): void {
    if (this.#handlers === undefined || this.#early.length > 0) this.#early.push(event)
    else event()
  }

  #received(data: unknown): void {
    if (!this.#isOpen) return
    let text: string
    try {
      text = typeof data === 'string' ? data : this.#decoder.decode(data as ArrayBuffer)
    } catch {
      this.#handlers?.malformed(
        new ProtocolViolationError(`Message from ${this.remote} is not valid UTF-8`),
      )
      return
    }
    if (text.length > this.#limits.messageBytesMax) {
      this.#drop(CLOSE_TOO_BIG, new MessageTooLargeError(text.length, this.#limits.messageBytesMax))
      return
    }
    this.#handlers?.message(text)
  }

  #closed(code: number, reason: string): void {
    this.#isOpen = false
    this.#socket.onmessage = this.#socket.onclose = null
    const lost =
      code === CLOSE_ABNORMAL
        ? { error: new TransportConnectionError('WebSocket connection closed') }
        : {}
    this.#handlers?.close(this.#closeCause ?? { code, reason, ...lost })
  }
}

/**
 * A connection of the WebSocket transport (`ws`, `wss`). websocket-listener.ts and
 * websocket-dialer.ts create it.
 *
 * The `ws` library does the handshake, the control frames, and the inbound frames that
 * frame-reader.ts leaves to it. Outbound messages bypass its sender: they are framed in
 * {@link TurnWriter} and written to the socket that the library reads from, which both HTTP upgrade
 * events provide. Every frame is written whole and nothing is compressed, so the two writers can
 * not interleave within a frame.
 *
 * Messages are sent as binary and accepted as binary or text.
 */
import { isUtf8 } from 'node:buffer'
import type { Socket } from 'node:net'
import type { RawData, WebSocket } from 'ws'
import { SIZE_LIMIT_TEXT } from '../../wire/index.ts'
import {
  CLOSE_ABNORMAL,
  CLOSE_INVALID_TEXT,
  CLOSE_KEEPALIVE_TIMEOUT,
  CLOSE_PROTOCOL_ERROR,
  CLOSE_TOO_BIG,
  HEARTBEAT_TIMEOUT_MS,
  UNREAD_BYTES,
} from '../constants.ts'
import type { TransportContext } from '../context.ts'
import {
  firstLine,
  ProtocolViolationError,
  SlowConsumerError,
  TransportConnectionError,
  TransportError,
  TransportTimeoutError,
} from '../errors.ts'
import type { KeepAliveSubject } from '../keep-alive.ts'
import { type ConnectionInit, SocketConnection } from '../socket-connection.ts'
import { collectStream } from '../stream-source.ts'
import type { Limits, StreamSource } from '../transport.ts'
import { closeReason } from './close-reason.ts'
import { limitPayload, readAheadOf, receiverOf } from './frame-reader.ts'
import { library } from './library.ts'
import { clientFraming, serverFraming } from './websocket-frames.ts'

const { OPEN } = library.WebSocket

interface WebSocketInit extends ConnectionInit {
  readonly pingIntervalMs: number
  readonly pongTimeoutMs: number
}

/**
 * A `ws` socket with a reference to our connection. This lets the event listeners be shared
 * functions instead of five closures per connection.
 */
export class OwnedWebSocket extends library.WebSocket {
  connection: WebSocketConnection | undefined = undefined

  /**
   * The library gives no reason when a message is too large. It also sends the peer's close reason
   * back unchecked, because its check of UTF-8 is switched off.
   */
  override close(code?: number, reason?: string | Buffer): void {
    if (Buffer.isBuffer(reason) && !isUtf8(reason)) return super.close(CLOSE_INVALID_TEXT)
    const isTooLarge = code === CLOSE_TOO_BIG && reason === undefined
    super.close(code, isTooLarge ? this.connection?.tooLarge : reason)
  }
}

const SILENT = -1
/**
 * The maximum number of consecutive pings that are skipped because messages are arriving. The next
 * ping is sent anyway, to measure the round-trip time.
 */
const PINGS_SKIPPED_MAX = 8

export class WebSocketConnection extends SocketConnection implements KeepAliveSubject {
  readonly pingIntervalMs: number
  readonly pongTimeoutMs: number
  roundTripMs: number | undefined = undefined
  readonly #ws: OwnedWebSocket
  #receivedBytesMax: number
  #toleratedBytes: number
  #pingDueMs: number
  /**
   * The deadline for the pong to the last keep-alive ping. When no pong is awaited, the value is 0
   * if a message has arrived since the last pong or skipped ping, and {@link SILENT} if none has.
   */
  #pongDueMs = SILENT
  #pingsSkipped = 0
  /**
   * The monotonic clock time at which the last keep-alive ping was sent, or NaN once it has been
   * answered.
   */
  #pingSentMs = Number.NaN
  #pings: Map<string, () => void> | undefined
  /** Whether the message that is being delivered came as text, and not as binary. */
  #isText = false

  constructor(context: TransportContext, ws: OwnedWebSocket, socket: Socket, init: WebSocketInit) {
    super(context, socket, init.dialed ? clientFraming : serverFraming, init)
    this.pingIntervalMs = init.pingIntervalMs
    this.pongTimeoutMs = init.pongTimeoutMs
    this.#ws = ws
    this.#receivedBytesMax = receivedBytesMaxOf(init.limits)
    this.#toleratedBytes = init.limits.toleratedBytes ?? 0
    ws.connection = this
    const receiver = receiverOf(ws)
    if (receiver !== undefined) readAheadOf(receiver, this)
    ws.on('message', onMessage)
    ws.on('pong', onPong)
    ws.on('error', onError)
    ws.on('close', onClose)
    this.#pingDueMs = context.keepAlive.add(this)
  }

  /**
   * The connection counts as closed as soon as a close frame has been sent or received, because no
   * message may follow one.
   */
  override get isOpen(): boolean {
    return super.isOpen && this.#ws.readyState === OPEN
  }

  receiveUpTo(bytesMax: number): void {
    this.#receivedBytesMax = bytesMax
    this.#toleratedBytes = 0
    limitPayload(this.#ws, bytesMax)
  }

  async sendStream(source: StreamSource): Promise<void> {
    if (!this.isOpen) throw new TransportConnectionError('WebSocket not connected')
    const text = await collectStream(source, this.limits.messageBytesMax)
    if (!this.send(text)) throw new TransportConnectionError('WebSocket connection closed')
  }

  ping(): Promise<number> {
    if (!this.isOpen) return Promise.reject(new TransportConnectionError('WebSocket not connected'))
    const { clock, timers, random } = this.context.env
    const started = clock.monotonic()
    const payload = Buffer.from(random.bytes(8))
    const key = payload.toString('latin1')
    this.#pings ??= new Map()
    const pings = this.#pings
    return new Promise((resolve, reject) => {
      const timeoutMs = HEARTBEAT_TIMEOUT_MS[this.kind]
      const cancel = timers.after(timeoutMs, () => {
        pings.delete(key)
        reject(
          this.isOpen
            ? new TransportTimeoutError(`WebSocket ping timeout: no pong within ${timeoutMs} ms`)
            : new TransportConnectionError('WebSocket connection closed'),
        )
      })
      pings.set(key, () => {
        cancel()
        resolve(clock.monotonic() - started)
      })
      this.writer.flush()
      this.#ws.ping(payload)
    })
  }

  sweep(nowMs: number): void {
    if (!this.isOpen) return
    if (this.isPaused) {
      // While reading is paused, pongs may be waiting unread behind requests. The connection is
      // then judged only by whether our writes make progress.
      this.#pongDueMs = SILENT
      this.sweepStall(nowMs)
      return
    }
    if (this.#pongDueMs > 0) {
      if (nowMs <= this.#pongDueMs) return
      this.context.counters.keepAliveTimeouts++
      this.discard(CLOSE_KEEPALIVE_TIMEOUT, this.#missingPongError())
    } else if (nowMs >= this.#pingDueMs) {
      this.#pingDueMs = nowMs + this.pingIntervalMs
      if (this.#pongDueMs !== SILENT && this.#pingsSkipped < PINGS_SKIPPED_MAX) {
        this.#pongDueMs = SILENT
        this.#pingsSkipped++
        return
      }
      this.#pingsSkipped = 0
      this.#pongDueMs = nowMs + this.pongTimeoutMs
      this.#pingSentMs = this.context.env.clock.monotonic()
      this.#ws.ping()
    }
  }

  /**
   * Builds the error for a missing pong. If much data is also buffered for the peer, it has stopped
   * reading and is reported as a slow consumer.
   */
  #missingPongError(): Error {
    const waiting = this.bufferedBytes
    if (waiting < UNREAD_BYTES)
      return new TransportConnectionError('keepalive ping timeout', { code: 'KEEPALIVE_TIMEOUT' })
    this.context.counters.slowConsumers++
    return new SlowConsumerError(waiting, `no answer to a ping for ${this.pongTimeoutMs / 1000} s`)
  }

  received(chunk: Buffer, start: number, end: number, isText: boolean): void {
    // A peer that sends messages is alive, even if its pong waits behind them.
    this.#pongDueMs = 0
    this.#isText = isText
    this.deliver(chunk, start, end)
  }

  /** The size is checked again, because an unknown version of the library has a higher limit. */
  receivedByLibrary(payload: Buffer, isText: boolean): void {
    if (payload.length <= this.#receivedBytesMax)
      return this.received(payload, 0, payload.length, isText)
    this.#failAsTooLarge()
    this.startClose(CLOSE_TOO_BIG, this.tooLarge)
  }

  #failAsTooLarge(): void {
    this.context.counters.oversized++
    this.fail(CLOSE_TOO_BIG, new TransportError(this.tooLarge, { code: 'MESSAGE_TOO_LARGE' }))
  }

  /** An invalid binary message is only lost. Invalid text ends the connection (RFC 6455 §8.1). */
  protected override deliverMalformed(error: Error): void {
    if (!this.#isText) return super.deliverMalformed(error)
    this.context.counters.malformed++
    this.fail(CLOSE_INVALID_TEXT, error)
    this.writer.flush()
    this.startClose(CLOSE_INVALID_TEXT, 'text is not valid UTF-8')
  }

  pongReceived(data: Buffer): void {
    this.#pongDueMs = SILENT
    if (data.length === 0) return this.#recordRoundTrip()
    if (this.#pings === undefined) return
    const key = data.toString('latin1')
    const done = this.#pings.get(key)
    if (done === undefined) return
    this.#pings.delete(key)
    done()
  }

  /**
   * The close reason for an oversized message. The clients in this package parse the limit from
   * this text.
   */
  get tooLarge(): string {
    return SIZE_LIMIT_TEXT.write(this.#receivedBytesMax - this.#toleratedBytes)
  }

  #recordRoundTrip(): void {
    const ms = this.context.env.clock.monotonic() - this.#pingSentMs
    if (ms >= 0) this.roundTripMs = ms
    this.#pingSentMs = Number.NaN
  }

  socketFailed(error: Error & { code?: string }): void {
    if (error.code === 'WS_ERR_UNSUPPORTED_MESSAGE_LENGTH') {
      this.#failAsTooLarge()
    } else if (error.code?.startsWith('WS_ERR')) {
      this.fail(CLOSE_PROTOCOL_ERROR, new ProtocolViolationError(firstLine(error)))
    } else {
      this.fail(
        CLOSE_ABNORMAL,
        new TransportConnectionError(`WebSocket connection closed: ${firstLine(error)}`, {
          cause: error,
        }),
      )
    }
  }

  socketClosed(code: number, reason: string): void {
    this.context.keepAlive.delete(this)
    const lost =
      code === CLOSE_ABNORMAL
        ? new TransportConnectionError('WebSocket connection closed')
        : undefined
    this.closed(code, reason, lost)
  }

  protected startClose(code: number, reason: string): void {
    this.#ws.close(code, closeReason(reason))
  }

  protected pauseReading(): void {
    this.#ws.pause()
  }

  protected resumeReading(): void {
    this.#ws.resume()
  }
}

export function receivedBytesMaxOf({
  messageBytesMax,
  receivedBytesMax = messageBytesMax,
  toleratedBytes = 0,
}: Limits): number {
  return receivedBytesMax + toleratedBytes
}

function onMessage(this: WebSocket, data: RawData, isBinary: boolean): void {
  ;(this as OwnedWebSocket).connection?.receivedByLibrary(data as Buffer, !isBinary)
}

function onPong(this: WebSocket, data: Buffer): void {
  ;(this as OwnedWebSocket).connection?.pongReceived(data)
}

function onError(this: WebSocket, error: Error): void {
  ;(this as OwnedWebSocket).connection?.socketFailed(error)
}

function onClose(this: WebSocket, code: number, reason: Buffer): void {
  ;(this as OwnedWebSocket).connection?.socketClosed(code, reason.toString())
}

/** The `ws` library supports this option, but its type definitions do not include it yet. */
export interface WithCloseTimeout {
  readonly closeTimeout: number
}

export function ignore(): void {}

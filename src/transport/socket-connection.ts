/**
 * The common part of every connection over a real socket, whatever its framing: delivers messages,
 * limits the outbound buffer, and ends exactly once.
 *
 * Back-pressure: if an accepted client sends requests without reading its answers, reading from it
 * pauses while more than half of its buffer is in use. The client is dropped when the buffer
 * overflows nevertheless, or when it takes nothing for two minutes. Reading from nodes is never
 * paused for that: two nodes that pause each other would wait for ever.
 *
 * Fairness: when the messages of one connection have taken some time, reading from it pauses until
 * all others have been read from.
 *
 * There are thousands of these and most are idle, so state is in plain fields and event listeners
 * are shared functions.
 */

import { isUtf8 } from 'node:buffer'
import type { Socket } from 'node:net'
import { nextConnectionId } from './connection-id.ts'
import { CLOSE_NORMAL, CLOSE_TRY_AGAIN_LATER, STALL_TIMEOUT_MS, TURN_MS } from './constants.ts'
import type { TransportContext } from './context.ts'
import {
  firstLine,
  MessageTooLargeError,
  ProtocolViolationError,
  SlowConsumerError,
} from './errors.ts'
import { SendBudget } from './send-budget.ts'
import type {
  CloseInfo,
  Connection,
  ConnectionHandlers,
  ConnectionKind,
  Limits,
  ProtocolId,
  RemoteIdentity,
  StreamSource,
} from './transport.ts'
import { type Framing, TurnWriter } from './turn-writer.ts'

/** The parameters of every new connection. */
export interface ConnectionInit {
  readonly kind: ConnectionKind
  readonly protocol: ProtocolId
  readonly dialed: boolean
  readonly remote: string
  readonly headers: Readonly<Record<string, string>>
  readonly identity: RemoteIdentity
  readonly limits: Limits
  /**
   * Called once, when the connection has ended: listeners and networks count their connections with
   * it.
   */
  readonly onClosed: (connection: Connection) => void
}

/** Shared by all connections without upgrade headers. */
export const NO_HEADERS: Readonly<Record<string, string>> = Object.freeze({})
export const NO_IDENTITY: RemoteIdentity = Object.freeze({ method: 'none' })

export abstract class SocketConnection implements Connection {
  readonly id: string
  readonly kind: ConnectionKind
  readonly protocol: ProtocolId
  readonly dialed: boolean
  readonly remote: string
  readonly headers: Readonly<Record<string, string>>
  readonly identity: RemoteIdentity

  protected readonly context: TransportContext
  protected readonly limits: Limits
  protected readonly socket: Socket
  protected readonly writer: TurnWriter

  readonly #onClosed: (connection: Connection) => void
  #handlers: ConnectionHandlers | undefined
  #state: 'open' | 'closing' | 'closed' = 'open'
  #paused = false
  #isYielding = false
  /** False for a program with one connection to a node: it has no other to read from. */
  readonly #takesTurns: boolean
  /**
   * Messages that were read together with the one that paused reading; at most those of one read.
   */
  #queued: (string | Error)[] | undefined
  /**
   * Set while {@link #paused} for back-pressure: the bytes waiting at the last check, and when that
   * number last fell.
   */
  #stalledBytes = 0
  #stalledSinceMs = 0
  /** Set while the send buffer is filling up. */
  #budget: SendBudget | undefined
  /** Why this side closes the connection, set before the socket is closed. */
  #closeCause: CloseInfo | undefined
  #closeInfo: CloseInfo | undefined

  constructor(context: TransportContext, socket: Socket, framing: Framing, init: ConnectionInit) {
    this.id = nextConnectionId(init.protocol)
    this.kind = init.kind
    this.protocol = init.protocol
    this.dialed = init.dialed
    this.remote = init.remote
    this.headers = init.headers
    this.identity = init.identity
    this.context = context
    this.limits = init.limits
    this.socket = socket
    this.writer = new TurnWriter(socket, framing)
    this.#onClosed = init.onClosed
    this.#takesTurns = !init.dialed || init.kind !== 'client'
    if (this.#takesTurns) socket.prependListener('data', startTurnOfChunk)
  }

  get isOpen(): boolean {
    return this.#state === 'open'
  }

  get address(): string | undefined {
    return this.socket.remoteAddress
  }

  get bufferedBytes(): number {
    return this.writer.bufferedBytes
  }

  get receivedBytes(): number {
    return this.socket.bytesRead
  }

  attach(handlers: ConnectionHandlers): void {
    this.#handlers = handlers
    if (this.#closeInfo !== undefined) queueMicrotask(() => this.#deliverClose())
    else if (this.#paused) this.#resume()
  }

  /** Reads nothing until handlers are attached: until then, data stays in the kernel. */
  holdUntilAttached(): void {
    if (this.#handlers === undefined && this.#state === 'open') this.#pause()
  }

  send(text: string, mayWait = false): boolean {
    if (!this.isOpen) return false
    const { limits } = this
    if (text.length * 3 > limits.messageBytesMax) assertFits(text, limits.messageBytesMax)
    const waiting = this.writer.bufferedBytes
    const isFilling = waiting + text.length * 3 > limits.sendBufferBytesMax / 2
    if (!isFilling) this.#budget = undefined
    else if (!this.#hasRoom(text, waiting, mayWait)) return false
    const { counters } = this.context
    counters.messagesSent++
    counters.bytesSent += this.writer.send(text)
    return true
  }

  flush(): void {
    this.writer.flush()
  }

  abstract receiveUpTo(bytesMax: number): void
  abstract sendStream(source: StreamSource): Promise<void>
  abstract ping(): Promise<number>

  close(code: number = CLOSE_NORMAL, reason = ''): void {
    if (this.#state !== 'open') return
    this.#state = 'closing'
    this.writer.flush()
    this.#queued = undefined
    if (this.#paused) this.#resume()
    this.startClose(code, reason)
  }

  /**
   * Ends the connection for a reason of this side. The close handler gets that reason, whatever the
   * other side answers.
   */
  protected discard(code: number, error: Error): void {
    if (this.#state === 'closed') return
    const wasOpen = this.#state === 'open'
    this.#closeCause ??= { code, reason: firstLine(error), error }
    this.#state = 'closing'
    if (wasOpen) {
      this.writer.flush()
      this.#queued = undefined
      if (this.#paused) this.#resume()
      this.startClose(code, firstLine(error))
    }
    // Queued data is still written if possible, but no answer is awaited.
    this.socket.destroySoon()
  }

  /** Records why the connection is ending, when the layer below has begun to end it. */
  protected fail(code: number, error: Error): void {
    this.handleQueued()
    this.#closeCause ??= { code, reason: firstLine(error), error }
    if (this.#state === 'open') this.#state = 'closing'
  }

  /** The other side is closing the connection properly: nothing is sent any more. */
  protected closing(): void {
    this.handleQueued()
    if (this.#state === 'open') this.#state = 'closing'
  }

  /**
   * Starts the orderly close of the layer below, and destroys the socket when the other side takes
   * too long.
   */
  protected abstract startClose(code: number, reason: string): void
  protected abstract pauseReading(): void
  protected abstract resumeReading(): void

  /** Passes one message to the receiver: the bytes of `chunk` from `start` to `end`. */
  protected deliver(chunk: Buffer, start: number, end: number): void {
    if (this.#state !== 'open') return
    const { counters } = this.context
    counters.messagesReceived++
    counters.bytesReceived += end - start
    const text = chunk.toString(undefined, start, end)
    if (turn.hasMessages) this.#yieldIfLate(endYieldAfterPoll)
    turn.hasMessages = true
    // Invalid bytes are decoded as the replacement character, which few valid texts contain.
    if (text.includes('\ufffd') && !isUtf8(chunk.subarray(start, end))) {
      this.deliverMalformed(
        new ProtocolViolationError(`Message from ${this.remote} is not valid UTF-8`),
      )
    } else if (this.#paused) {
      this.#queue(text)
    } else {
      this.#handle(text)
    }
    if (turn.mayContinue) this.#yieldIfLate(endYieldAfterPoll)
  }

  #yieldIfLate(end: typeof endYield): void {
    if (this.#takesTurns && !this.#paused && performance.now() - turn.startedMs > TURN_MS)
      this.#yield(end)
  }

  #yield(end: typeof endYield): void {
    if (!this.isOpen) return
    this.#isYielding = true
    this.#pause()
    setImmediate(end, this)
  }

  /** All others have been read from. */
  endYield(): void {
    if (this.#isYielding) this.#resume()
  }

  /** Reports an invalid message. */
  protected deliverMalformed(error: Error): void {
    if (this.#state !== 'open') return
    this.context.counters.malformed++
    if (this.#paused) this.#queue(error)
    else this.#handle(error)
  }

  #handle(item: string | Error): void {
    try {
      if (typeof item === 'string') this.#handlers?.message(item)
      else this.#handlers?.malformed(item)
    } catch (error) {
      this.#handlerFailed('Receiver', error)
    }
  }

  /** Handles what was read before the other side ended, or before something invalid. */
  protected handleQueued(): void {
    const inbox = this.#queued ?? []
    const state = this.#state
    this.#queued = undefined
    for (const item of inbox) {
      this.#handle(item)
      // This side has closed the connection, and wants no more of it.
      if (this.#state !== state) return
    }
  }

  #queue(item: string | Error): void {
    this.#queued ??= []
    this.#queued.push(item)
  }

  /** The socket is closed. */
  protected closed(code: number, reason: string, error?: Error): void {
    if (this.#state === 'closed') return
    this.#state = 'closed'
    this.handleQueued()
    this.context.counters.closed++
    this.#closeInfo =
      this.#closeCause ?? (error === undefined ? { code, reason } : { code, reason, error })
    this.#onClosed(this)
    this.#deliverClose()
  }

  /**
   * Drops a connection that has taken nothing for too long. Called by the keep-alive timer while
   * reading is paused.
   */
  protected sweepStall(nowMs: number): void {
    if (!this.#paused || this.#stalledBytes === 0) return
    const waiting = this.writer.bufferedBytes
    if (this.#stalledSinceMs === 0 || waiting < this.#stalledBytes) {
      this.#stalledSinceMs = nowMs
      this.#stalledBytes = waiting
    } else if (nowMs - this.#stalledSinceMs > STALL_TIMEOUT_MS) {
      this.context.counters.slowConsumers++
      this.discard(
        CLOSE_TRY_AGAIN_LATER,
        new SlowConsumerError(waiting, `none taken for ${STALL_TIMEOUT_MS / 1000} s`),
      )
    }
  }

  /**
   * True while reading is paused for back-pressure; then nothing arrives from the other side, not
   * even a pong.
   */
  protected get isPaused(): boolean {
    return this.#paused
  }

  #hasRoom(text: string, waiting: number, mayWait: boolean): boolean {
    const { sendBufferBytesMax } = this.limits
    this.#budget ??= new SendBudget(sendBufferBytesMax)
    if (!this.#budget.admits(Buffer.byteLength(text), waiting, mayWait)) {
      this.context.counters.slowConsumers++
      this.discard(
        CLOSE_TRY_AGAIN_LATER,
        new SlowConsumerError(waiting, `limit ${sendBufferBytesMax}`),
      )
      return false
    }
    if (waiting <= sendBufferBytesMax / 2) return true
    // Only if the socket will emit a drain event, which ends the pause.
    const isWaiting = this.#paused && !this.#isYielding
    if (this.kind === 'client' && !this.dialed && !isWaiting && this.socket.writableNeedDrain) {
      this.context.counters.backpressurePauses++
      this.#stalledBytes = waiting
      this.#stalledSinceMs = 0
      this.#isYielding = false
      this.#pause()
      this.socket.once('drain', () => {
        if (this.#paused) this.#resume()
      })
    }
    return true
  }

  #pause(): void {
    this.#paused = true
    this.pauseReading()
  }

  #resume(): void {
    this.#paused = false
    this.#isYielding = false
    this.#stalledBytes = 0
    const inbox = this.#queued ?? []
    this.#queued = undefined
    startTurn()
    for (let i = 0; i < inbox.length; i++) {
      this.#handle(inbox[i] as string | Error)
      if (this.#state !== 'open') break
      if (i < inbox.length - 1) this.#yieldIfLate(endYield)
      // What has arrived since would be read in this turn.
      else if (this.#takesTurns && !this.#paused && this.socket.readableLength > 0)
        this.#yield(endYield)
      // Otherwise the answer to this message has filled the buffer again.
      if (this.#paused) {
        this.#queued = inbox.slice(i + 1)
        return
      }
    }
    this.resumeReading()
  }

  #deliverClose(): void {
    const info = this.#closeInfo
    const handlers = this.#handlers
    if (info === undefined || handlers === undefined) return
    this.#handlers = undefined
    try {
      handlers.close(info)
    } catch (error) {
      this.#handlerFailed('Close handler', error)
    }
  }

  #handlerFailed(what: string, error: unknown): void {
    this.context.counters.handlerFailures++
    this.context.log.error(
      `${what} of ${this.id} (${this.remote}) failed: ${firstLine(error)}`,
      error,
    )
  }
}

/**
 * The turn of the connection that is being read from. Messages are handled while it is read, so
 * there is never more than one.
 */
const turn = {
  startedMs: 0,
  /** The first message of a turn needs no look at the clock. */
  hasMessages: false,
  /**
   * The system may pass on another chunk at once. Otherwise the turn ends with its last message,
   * and a pause after it would only cost time.
   */
  mayContinue: false,
}

/** After a read of fewer bytes, the system turns to other sockets. */
const FULL_CHUNK_BYTES = 16 * 1024

function startTurn(mayContinue = false): void {
  turn.startedMs = performance.now()
  turn.hasMessages = false
  turn.mayContinue = mayContinue
}

/**
 * TLS passes on each record of a read as a chunk, however short. A socket that was paused passes on
 * its buffered chunks in a row.
 */
function startTurnOfChunk(this: Socket, chunk: Buffer): void {
  startTurn(chunk.length >= FULL_CHUNK_BYTES || 'encrypted' in this || this.readableLength > 0)
}

function endYield(connection: SocketConnection): void {
  connection.endYield()
}

/**
 * Node.js runs immediates right after the reads of one poll. Only the next poll finds what has
 * arrived on other sockets during those reads.
 */
function endYieldAfterPoll(connection: SocketConnection): void {
  setImmediate(endYield, connection)
}

function assertFits(text: string, bytesMax: number): void {
  const bytes = Buffer.byteLength(text)
  if (bytes > bytesMax) throw new MessageTooLargeError(bytes, bytesMax)
}

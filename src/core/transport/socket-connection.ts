/**
 * The base class of all connections over a real socket, regardless of their framing. It delivers
 * messages, limits the outbound buffer, and ends exactly once.
 *
 * It applies back-pressure to an accepted client that sends requests without reading the replies:
 * reading from the client pauses while its outbound buffer is more than half full. The client is
 * dropped if the buffer still overflows, or if it reads nothing for two minutes. Reading from nodes
 * is never paused for this reason, because two nodes that paused each other would deadlock.
 *
 * For fairness, once the messages of one connection have used up their time slice, reading from it
 * pauses until all other connections have been read.
 *
 * There are thousands of connections and most are idle, so state is kept in plain fields and the
 * event listeners are shared functions.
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
import { inNextTurn } from './next-turn.ts'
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
   * Called once when the connection has ended. Listeners and networks use it to count their open
   * connections.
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
  /**
   * Whether this connection yields to others for fairness. It is false for a client's connection to
   * a node, because the client has no other connection to read from.
   */
  readonly #takesTurns: boolean
  /**
   * Messages that arrived in the same read as the one that paused reading. The queue never holds
   * more than one read's worth.
   */
  #queued: (string | Error)[] | undefined
  /**
   * The number of bytes buffered at the last check, and the time when that number last decreased.
   * Both are used only while {@link #paused} for back-pressure.
   */
  #stalledBytes = 0
  #stalledSinceMs = 0
  /** Set while the send buffer is filling up. */
  #budget: SendBudget | undefined
  /** The reason why this side is closing the connection. It is set before the socket is closed. */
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

  /** Pauses reading until handlers are attached. Until then, incoming data stays in the kernel. */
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
   * Ends the connection because of an error detected on this side. The close handler gets that
   * error, regardless of what the remote side answers.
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

  /**
   * Records why the connection is ending, when the underlying layer has already begun to close it.
   */
  protected fail(code: number, error: Error): void {
    this.handleQueued()
    this.#closeCause ??= { code, reason: firstLine(error), error }
    if (this.#state === 'open') this.#state = 'closing'
  }

  /** Called when the remote side starts an orderly close. Nothing more is sent after that. */
  protected closing(): void {
    this.handleQueued()
    if (this.#state === 'open') this.#state = 'closing'
  }

  /**
   * Starts the orderly close of the underlying layer, and destroys the socket if the remote side
   * takes too long.
   */
  protected abstract startClose(code: number, reason: string): void
  protected abstract pauseReading(): void
  protected abstract resumeReading(): void

  /** Delivers one message, the bytes of `chunk` from `start` to `end`, to the message handler. */
  protected deliver(chunk: Buffer, start: number, end: number): void {
    if (this.#state !== 'open') return
    const { counters } = this.context
    counters.messagesReceived++
    counters.bytesReceived += end - start
    const text = chunk.toString(undefined, start, end)
    if (turn.hasMessages) this.#yieldIfLate(endYieldAfterPoll)
    turn.hasMessages = true
    // Invalid bytes decode to the replacement character, which valid text rarely contains. The full
    // UTF-8 check is needed only if that character is present.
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
    inNextTurn(end, this)
  }

  /** Resumes reading once all other connections have had their turn. */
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

  /**
   * Delivers the queued messages that were read before the remote side closed or before invalid
   * data arrived.
   */
  protected handleQueued(): void {
    const inbox = this.#queued ?? []
    const state = this.#state
    this.#queued = undefined
    for (const item of inbox) {
      this.#handle(item)
      // Stop if a handler has closed the connection, because it wants no more messages.
      if (this.#state !== state) return
    }
  }

  #queue(item: string | Error): void {
    this.#queued ??= []
    this.#queued.push(item)
  }

  /** Called when the socket has closed. */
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
   * Drops the connection if the remote side has read nothing for too long. The keep-alive timer
   * calls this while reading is paused.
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
   * True while reading is paused for back-pressure. Nothing is received from the remote side in
   * that state, not even a pong.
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
    // Pause only if the socket is going to emit a drain event, because that event ends the pause.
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
      // Yield if more data has arrived in the meantime, because it would otherwise be read in this
      // same turn.
      else if (this.#takesTurns && !this.#paused && this.socket.readableLength > 0)
        this.#yield(endYield)
      // Reading is paused again if the connection has yielded, or if the reply to this message has
      // refilled the buffer.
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
 * The state of the current turn, which belongs to the connection that is being read. Messages are
 * handled synchronously during the read, so there is only one turn at a time.
 */
const turn = {
  startedMs: 0,
  /**
   * Whether this turn has delivered a message yet. The clock is not checked before the first
   * message.
   */
  hasMessages: false,
  /**
   * Whether the system may deliver another chunk immediately. If not, the turn ends with its last
   * message, and pausing after that would only cost time.
   */
  mayContinue: false,
}

/** After a read of fewer bytes than this, the system moves on to other sockets. */
const FULL_CHUNK_BYTES = 16 * 1024

function startTurn(mayContinue = false): void {
  turn.startedMs = performance.now()
  turn.hasMessages = false
  turn.mayContinue = mayContinue
}

/**
 * Starts a turn for a chunk. Even a short chunk may be followed by another one at once in two
 * cases: TLS delivers each record of a read as a separate chunk, and a socket that was paused
 * delivers its buffered chunks in a row.
 */
function startTurnOfChunk(this: Socket, chunk: Buffer): void {
  startTurn(chunk.length >= FULL_CHUNK_BYTES || 'encrypted' in this || this.readableLength > 0)
}

function endYield(connection: SocketConnection): void {
  connection.endYield()
}

/**
 * Ends the yield only after the next poll phase. Node.js runs immediates right after the reads of
 * one poll, and data that arrived on other sockets during those reads is found only by the next
 * poll.
 */
function endYieldAfterPoll(connection: SocketConnection): void {
  setImmediate(endYield, connection)
}

function assertFits(text: string, bytesMax: number): void {
  const bytes = Buffer.byteLength(text)
  if (bytes > bytesMax) throw new MessageTooLargeError(bytes, bytesMax)
}

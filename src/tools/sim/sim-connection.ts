/**
 * A connection in the simulated network. It has two ends, each with a queue of items in flight to
 * the other.
 *
 * Everything sent at the same instant counts as one write and arrives together, and items are never
 * reordered. If an end cannot reach its peer, because the path is cut or the other process is
 * stalled or dead, the connection breaks once its keep-alive has gone unanswered for long enough.
 */
import type { Cancel, Random, VirtualTime } from '../../core/base/index.ts'
import {
  CLOSE_ABNORMAL,
  CLOSE_KEEPALIVE_TIMEOUT,
  CLOSE_NORMAL,
  CLOSE_TOO_BIG,
  CLOSE_TRY_AGAIN_LATER,
  type CloseInfo,
  type Connection,
  type ConnectionHandlers,
  type ConnectionKind,
  type Limits,
  MessageTooLargeError,
  type OutboundObject,
  type ProtocolId,
  type RemoteIdentity,
  SlowConsumerError,
  StreamAbortedError,
  type StreamSource,
  StreamTooLargeError,
  TransportConnectionError,
  TransportTimeoutError,
} from '../../core/transport/index.ts'
import { type Conditions, crossingMs } from './conditions.ts'
import type { Handover } from './handover.ts'
import type { Incarnation, SimHost } from './sim-host.ts'

/** The maximum time to wait for the peer to acknowledge a close. */
const CLOSE_TIMEOUT_MS = 10_000
/** A TCP connection has no pings. It breaks when data has gone unacknowledged for this long. */
const TCP_SILENCE_MS = 120_000

/** The parts of the network that a connection uses. */
export interface Wire {
  readonly random: Random
  readonly handover: Handover
  isCut(from: SimHost, to: SimHost): boolean
  conditionsOf(from: SimHost, to: SimHost): Conditions
  sent(from: SimHost, to: SimHost, body: string | object, bytes: number): void
  received(to: SimHost, bytes: number): void
  gone(connection: SimConnection): void
}

export interface SimConnectionInit
  extends Pick<
    SimConnection,
    'id' | 'owner' | 'kind' | 'protocol' | 'dialed' | 'remote' | 'headers' | 'identity'
  > {
  readonly limits: Limits
  /**
   * How long the peer may stay silent before the connection breaks: the ping interval plus the pong
   * timeout.
   */
  readonly silenceMs: number
  readonly onGone: () => void
}

/** An item in flight to the other end. */
type Packet =
  | {
      readonly kind: 'message'
      readonly body: string | OutboundObject
      readonly bytes: number
      readonly stream: boolean
    }
  | { readonly kind: 'malformed'; readonly error: Error; readonly bytes: 0 }
  | { readonly kind: 'close'; readonly info: CloseInfo; readonly bytes: 0 }
  /**
   * A control signal of the transport itself: accept, ping, pong, or close acknowledgement. `run`
   * is called even if the receiving process has exited.
   */
  | { readonly kind: 'signal'; readonly run: () => void; readonly bytes: 0 }

interface InFlight {
  readonly cargo: Packet
  readonly arrivalMs: number
}

export function joinConnections(near: SimConnection, far: SimConnection): void {
  near.peer = far
  far.peer = near
}

export class SimConnection implements Connection {
  readonly id: string
  readonly owner: Incarnation
  readonly kind: ConnectionKind
  readonly protocol: ProtocolId
  readonly dialed: boolean
  readonly remote: string
  readonly headers: Readonly<Record<string, string>>
  readonly identity: RemoteIdentity
  peer: SimConnection | undefined
  readonly #wire: Wire
  readonly #time: VirtualTime
  readonly #limits: Limits
  readonly #silenceMs: number
  readonly #onGone: () => void
  #receivedBytes = 0
  #state: 'open' | 'closing' | 'closed' = 'open'
  #handlers: ConnectionHandlers | undefined
  /** Messages that arrived before handlers were attached. */
  readonly #early: (() => void)[] = []
  #waitingBytes = 0
  /**
   * The items in flight to the peer, in order. Entries before index `#next` have already been
   * delivered.
   */
  #inFlight: InFlight[] = []
  #next = 0
  #lastSentMs = -1
  #writeArrivalMs = 0
  #lastArrivalMs = 0
  #lineFreeMs = 0
  #armed = false
  #cancelSilence: Cancel | undefined

  constructor(wire: Wire, init: SimConnectionInit) {
    this.#wire = wire
    this.#time = init.owner.host.world.time
    this.id = init.id
    this.owner = init.owner
    this.kind = init.kind
    this.protocol = init.protocol
    this.dialed = init.dialed
    this.remote = init.remote
    this.headers = init.headers
    this.identity = init.identity
    this.#limits = init.limits
    this.#silenceMs = init.protocol.startsWith('tcp') ? TCP_SILENCE_MS : init.silenceMs
    this.#onGone = init.onGone
  }

  get isOpen(): boolean {
    return this.#state === 'open' && this.owner.alive
  }

  get receivedBytes(): number {
    return this.#receivedBytes
  }

  get bufferedBytes(): number {
    return this.#waitingBytes
  }

  attach(handlers: ConnectionHandlers): void {
    if (this.#early.length === 0) {
      this.#handlers = handlers
      return
    }
    // Deliver the early messages asynchronously, never within the caller's turn. Items that arrive
    // in the meantime are queued behind them.
    this.#time.timers.after(0, () =>
      this.owner.enter(() => {
        this.#handlers = handlers
        for (const event of this.#early.splice(0)) event()
      }),
    )
  }

  send(text: string): boolean {
    if (!this.isOpen) return false
    const bytes = Buffer.byteLength(text)
    if (bytes > this.#limits.messageBytesMax)
      throw new MessageTooLargeError(bytes, this.#limits.messageBytesMax)
    return this.#transmit(text, bytes, false)
  }

  sendObject(frame: OutboundObject): boolean {
    if (!this.isOpen) return false
    const { body, bytes } = this.#wire.handover.pass(frame)
    if (bytes > this.#limits.messageBytesMax)
      throw new MessageTooLargeError(bytes, this.#limits.messageBytesMax)
    return this.#transmit(body, bytes, false)
  }

  async sendStream(source: StreamSource): Promise<void> {
    if (!this.isOpen) throw new TransportConnectionError('Connection not connected')
    let text = ''
    try {
      for await (const piece of typeof source === 'string' || source instanceof Uint8Array
        ? [source]
        : source) {
        text += typeof piece === 'string' ? piece : Buffer.from(piece).toString()
        if (text.length > this.#limits.streamBytesMax)
          throw new MessageTooLargeError(text.length, this.#limits.streamBytesMax)
      }
    } catch (error) {
      this.#enqueue({ kind: 'malformed', error: new StreamAbortedError(), bytes: 0 })
      throw error
    }
    if (!this.#transmit(text, Buffer.byteLength(text), true))
      throw new TransportConnectionError('Connection closed')
  }

  #transmit(body: string | OutboundObject, bytes: number, stream: boolean): boolean {
    const { peer } = this
    if (!this.isOpen || peer === undefined) return false
    if (this.#waitingBytes > this.#limits.sendBufferBytesMax) {
      const error = new SlowConsumerError(
        this.#waitingBytes,
        `limit ${this.#limits.sendBufferBytesMax}`,
      )
      this.#end({ code: CLOSE_TRY_AGAIN_LATER, reason: error.message, error })
      return false
    }
    this.#waitingBytes += bytes
    this.#wire.sent(
      this.owner.host,
      peer.owner.host,
      typeof body === 'string' ? body : body.value,
      bytes,
    )
    this.#enqueue({ kind: 'message', body, bytes, stream })
    return true
  }

  ping(): Promise<number> {
    if (!this.isOpen)
      return Promise.reject(new TransportConnectionError('Connection not connected'))
    const { clock, timers } = this.owner.env
    const sentMs = clock.monotonic()
    return new Promise((resolve, reject) => {
      const cancel = timers.after(this.kind === 'internal' ? 5_000 : 10_000, () =>
        reject(new TransportTimeoutError('No pong')),
      )
      this.#enqueue({
        kind: 'signal',
        bytes: 0,
        run: () =>
          this.peer?.answer(() =>
            this.owner.enter(() => {
              cancel()
              resolve(clock.monotonic() - sentMs)
            }),
          ),
      })
    })
  }

  /** Sends a transport control signal, such as an accept, a pong, or a close acknowledgement. */
  answer(run: () => void): void {
    this.#enqueue({ kind: 'signal', run, bytes: 0 })
  }

  close(code: number = CLOSE_NORMAL, reason = ''): void {
    if (this.isOpen) this.#end({ code, reason })
  }

  /**
   * Closes the connection and waits for the acknowledgement. Everything that was sent earlier is
   * delivered first.
   */
  #end(info: CloseInfo): void {
    this.#state = 'closing'
    this.#enqueue({ kind: 'close', info: { code: info.code, reason: info.reason }, bytes: 0 })
    const over = () => this.owner.enter(() => this.#closed(info))
    this.answer(() => this.peer?.answer(over))
    this.#time.timers.after(CLOSE_TIMEOUT_MS, over)
  }

  /**
   * Aborts the connection while the process is still using it, and reports an error to its
   * handlers.
   */
  reset(why: string): void {
    if (this.#state === 'closed') return
    const error = new TransportConnectionError(why, { code: 'CONNECTION' })
    this.owner.enter(() => this.#closed({ code: CLOSE_ABNORMAL, reason: '', error }))
  }

  /**
   * Called when the owning process has exited. Its kernel resets the connection, and data in flight
   * may or may not arrive. If `silent` is true, as after a power failure, nothing is sent.
   */
  abandon(silent: boolean): void {
    this.#state = 'closed'
    this.#forget()
    const { peer } = this
    if (silent) {
      this.#inFlight.length = this.#next
      peer?.pathChanged()
      return
    }
    if (this.#wire.random.next() < 0.5) this.#inFlight.length = this.#next
    this.answer(() => peer?.reset('connection reset by peer'))
  }

  /**
   * Called when a cut, a stall, or the exit of either process may have changed whether the two ends
   * can reach each other.
   */
  pathChanged(): void {
    const { peer } = this
    if (peer === undefined || this.#state === 'closed') return
    const here = this.owner.host
    const there = peer.owner.host
    if (!this.#wire.isCut(here, there)) this.#arm()
    // Resume the peer's deliveries too, because the peer may already be closed while its last item
    // is still held up.
    if (!this.#wire.isCut(there, here)) peer.#arm()
    const deaf =
      this.#wire.isCut(here, there) ||
      this.#wire.isCut(there, here) ||
      there.stalled ||
      !peer.owner.alive
    if (!deaf) {
      this.#cancelSilence?.()
      this.#cancelSilence = undefined
    } else if (this.#cancelSilence === undefined) {
      // Randomise the timeout, because the last answered ping was sent up to one interval ago.
      const silenceMs = this.#silenceMs * (0.5 + 0.5 * this.#wire.random.next())
      this.#cancelSilence = this.#time.timers.after(silenceMs, () => this.#brokenBySilence())
    }
  }

  #brokenBySilence(): void {
    this.#cancelSilence = undefined
    const { name, world } = this.owner.host
    world.note(name, `${this.id} broken: no pong`)
    const error = new TransportConnectionError('Keep-alive: no pong from the other side', {
      code: 'KEEPALIVE',
    })
    this.owner.enter(() =>
      this.#closed({ code: CLOSE_KEEPALIVE_TIMEOUT, reason: 'keepalive ping timeout', error }),
    )
    // The other end receives a reset once it can be reached again.
    this.#inFlight.length = this.#next
    this.answer(() => this.peer?.reset('connection reset by peer'))
  }

  /** Queues an item for the peer and computes its arrival time. */
  #enqueue(cargo: Packet): void {
    const { peer } = this
    if (peer === undefined) return
    const now = this.#time.clock.monotonic()
    const conditions = this.#wire.conditionsOf(this.owner.host, peer.owner.host)
    if (now !== this.#lastSentMs) {
      this.#lastSentMs = now
      const ms = crossingMs(conditions, this.#wire.random)
      if (!Number.isFinite(ms)) {
        // Every retransmission was lost, so both kernels give up.
        this.#time.timers.after(0, () =>
          this.reset('connection timed out: too many retransmissions'),
        )
        this.#time.timers.after(0, () =>
          peer.reset('connection timed out: too many retransmissions'),
        )
        return
      }
      this.#writeArrivalMs = ms
    }
    let departsMs = now
    if (conditions.bytesPerSecond !== Number.POSITIVE_INFINITY) {
      const twice =
        conditions.duplication > 0 && this.#wire.random.next() < conditions.duplication ? 2 : 1
      departsMs =
        Math.max(now, this.#lineFreeMs) + (twice * cargo.bytes * 1000) / conditions.bytesPerSecond
      this.#lineFreeMs = departsMs
    }
    this.#lastArrivalMs = Math.max(this.#lastArrivalMs, departsMs + this.#writeArrivalMs)
    this.#inFlight.push({ cargo, arrivalMs: this.#lastArrivalMs })
    this.#arm()
  }

  #arm(): void {
    const head = this.#inFlight[this.#next]
    if (this.#armed || head === undefined) return
    this.#armed = true
    this.#time.timers.after(head.arrivalMs - this.#time.clock.monotonic(), this.#arrive)
  }

  /**
   * Runs when the first item in the queue is due. All items that have arrived by now are delivered
   * in one turn.
   */
  readonly #arrive = (): void => {
    this.#armed = false
    const { peer } = this
    if (peer === undefined) return
    // While the path is cut, the item stays queued. `pathChanged` resumes the delivery.
    if (this.#wire.isCut(this.owner.host, peer.owner.host)) return
    if (peer.owner.alive) peer.owner.enter(this.#deliver)
    else this.#deliver()
  }

  readonly #deliver = (): void => {
    const { peer } = this
    const now = this.#time.clock.monotonic()
    while (peer !== undefined) {
      const head = this.#inFlight[this.#next]
      if (head === undefined || head.arrivalMs > now) break
      this.#next++
      // Items that have arrived are delivered even if the connection has since gone silent.
      if (this.#next === this.#inFlight.length || this.#next > 64) {
        this.#inFlight.splice(0, this.#next)
        this.#next = 0
      }
      this.#waitingBytes -= head.cargo.bytes
      peer.#take(head.cargo, this)
    }
    this.#arm()
  }

  #take(cargo: Packet, from: SimConnection): void {
    if (cargo.kind === 'signal') {
      cargo.run()
      return
    }
    if (!this.owner.alive) {
      // The host has restarted in the meantime, so its kernel does not know this connection.
      if (this.owner.host.powered) this.answer(() => from.reset('connection reset by peer'))
      return
    }
    if (cargo.kind === 'message') this.#receive(cargo.body, cargo.bytes, cargo.stream)
    else if (cargo.kind === 'close') this.#closed(cargo.info)
    else if (this.#state === 'open') this.#handlers?.malformed(cargo.error)
  }

  #receive(body: string | OutboundObject, bytes: number, stream: boolean): void {
    if (this.#state !== 'open') return
    if (this.#handlers === undefined) {
      this.#early.push(() => this.#receive(body, bytes, stream))
      return
    }
    const bytesMax = stream ? this.#limits.streamBytesMax : this.#limits.messageBytesMax
    if (bytes > bytesMax) {
      const error = stream
        ? new StreamTooLargeError(bytes, bytesMax)
        : new MessageTooLargeError(bytes, bytesMax)
      this.#end({ code: CLOSE_TOO_BIG, reason: error.message, error })
      return
    }
    this.#wire.received(this.owner.host, bytes)
    this.#receivedBytes += bytes
    if (typeof body === 'string') this.#handlers.message(body)
    else if (this.#handlers.object === undefined) this.#handlers.message(body.text)
    else this.#handlers.object(body.value)
  }

  #closed(info: CloseInfo): void {
    if (this.#state === 'closed') return
    if (this.#handlers === undefined) {
      this.#early.push(() => this.#closed(info))
      this.#onGone()
      return
    }
    this.#state = 'closed'
    this.#forget()
    this.#handlers.close(info)
  }

  #forget(): void {
    this.#cancelSilence?.()
    this.#cancelSilence = undefined
    this.#wire.gone(this)
    this.#onGone()
  }
}

/**
 * The outbound half of a connection, which batches many sends into few writes.
 *
 * A system call costs more than encoding a small message, so the messages of one event loop turn
 * are written together. They are encoded one after another into one buffer. The buffer is written
 * when the turn ends, after all messages of the inbound chunk have been handled and all resulting
 * promise continuations have run. A single request or reply is not delayed: the first message of a
 * turn is written at once, unless the previous turn had several.
 *
 * A turn with many messages also writes partial batches, so that the remote side can start on them
 * while the rest is being encoded. Otherwise a client and a server with full pipelines would
 * alternate, and one of their two cores would always be idle.
 *
 * Nothing is allocated per message. Messages are encoded into pooled buffers, and a buffer returns
 * to the pool as soon as the kernel has accepted all of it (`writableLength` is 0). Only a busy
 * socket keeps its buffer, and an idle connection holds none.
 */

/** How one kind of connection frames a text. */
export interface Framing {
  /** The maximum number of bytes that a frame adds to its payload. */
  readonly headerBytesMax: number
  /**
   * Writes one complete frame at `offset` and returns the offset of its end. `target` has room for
   * {@link headerBytesMax} plus the payload. `bytes` is the UTF-8 length of `text`, or -1 if that
   * has not been computed. In that case `target` has room for three bytes per UTF-16 code unit.
   */
  encode(text: string, bytes: number, target: Buffer, offset: number): number
}

/**
 * The part of the socket interface that the writer needs. `net.Socket`, `tls.TLSSocket` and any
 * `Duplex` implement it.
 */
export interface ByteSink {
  readonly writableLength: number
  write(chunk: Uint8Array): boolean
}

/**
 * The size of a batch buffer, in bytes. It is as much as a kernel socket buffer accepts at once,
 * and small enough to keep a few dozen in a pool.
 */
export const BATCH_BYTES = 64 * 1024
/**
 * A batch is written early once it reaches this size, unless the socket is busy. This many bytes
 * are worth a system call.
 */
const PIECE_BYTES = 8 * 1024
/**
 * The maximum number of pooled buffers. It is also the number of connections that may hold a buffer
 * before all of them are flushed early. This bounds the memory used by a fan-out to thousands of
 * connections.
 */
const BATCHES_MAX = 64

export class TurnWriter {
  readonly #sink: ByteSink
  readonly #framing: Framing
  #batch: Buffer | undefined
  #used = 0
  /** The number of messages sent in this turn. */
  #sent = 0
  /**
   * True if the previous turn had at most one message, in which case the first message of this turn
   * is probably the only one too.
   */
  #quiet = true
  /** Frames that wait for the end of a stream (see {@link hold}). */
  #held: Uint8Array[] | undefined
  #heldBytes = 0

  constructor(sink: ByteSink, framing: Framing) {
    this.#sink = sink
    this.#framing = framing
  }

  /** The number of bytes that the kernel has not accepted yet. */
  get bufferedBytes(): number {
    return this.#sink.writableLength + this.#used + this.#heldBytes
  }

  /** Queues one message; returns the size of its frame. */
  send(text: string): number {
    const framing = this.#framing
    let bytes = -1
    let room = framing.headerBytesMax + text.length * 3
    if (room > BATCH_BYTES) {
      bytes = Buffer.byteLength(text)
      room = framing.headerBytesMax + bytes
    }
    if (this.#held !== undefined || room > BATCH_BYTES) return this.#sendUnbatched(text, bytes)

    let batch = this.#batch
    if (batch === undefined) batch = this.#open()
    else if (BATCH_BYTES - this.#used < room) {
      this.flush()
      batch = this.#open()
    }
    const start = this.#used
    const end = framing.encode(text, bytes, batch, start)
    this.#used = end
    this.#sent++
    const isLone = this.#sent === 1 && this.#quiet
    if ((isLone || end >= PIECE_BYTES) && this.#sink.writableLength === 0) this.flush()
    // The end of the turn is scheduled after the write, so that the remote side can already start
    // working.
    openTurn()
    return end - start
  }

  /**
   * Queues an already encoded frame after everything sent before it. The caller must not use the
   * buffer afterwards.
   */
  sendFrame(frame: Uint8Array): void {
    if (this.#held !== undefined) {
      this.#held.push(frame)
      this.#heldBytes += frame.length
      return
    }
    this.flush()
    this.#sink.write(frame)
  }

  /** Writes the waiting frames now, before the turn ends. */
  flush(): void {
    const batch = this.#batch
    if (batch === undefined) return
    const used = this.#used
    this.#batch = undefined
    this.#used = 0
    if (used === 0) {
      batches.push(batch)
      return
    }
    const sink = this.#sink
    if (sink.writableLength !== 0 && used < BATCH_BYTES / 2) {
      // The socket is busy and will hold the bytes for a while, so give it an exact-size copy and
      // return the large buffer to the pool.
      sink.write(Buffer.from(batch.subarray(0, used)))
      batches.push(batch)
      return
    }
    sink.write(batch.subarray(0, used))
    if (sink.writableLength === 0) batches.push(batch)
  }

  endTurn(): void {
    this.flush()
    if (this.#sent === 0) return
    this.#quiet = this.#sent === 1
    this.#sent = 0
  }

  /**
   * Holds back all messages until {@link release} is called, so that a stream can write its bytes
   * directly to the sink.
   */
  hold(): void {
    this.flush()
    this.#held = []
  }

  release(): void {
    const held = this.#held
    if (held === undefined) return
    this.#held = undefined
    this.#heldBytes = 0
    for (const frame of held) this.#sink.write(frame)
  }

  #open(): Buffer {
    if (open.length >= BATCHES_MAX) flushOpen()
    open.push(this)
    this.#batch = batches.pop() ?? Buffer.allocUnsafeSlow(BATCH_BYTES)
    return this.#batch
  }

  /**
   * A message too large for a batch, or one that must wait for a stream, gets its own buffer of
   * exactly its size.
   */
  #sendUnbatched(text: string, counted: number): number {
    const bytes = counted < 0 ? Buffer.byteLength(text) : counted
    const frame = Buffer.allocUnsafeSlow(this.#framing.headerBytesMax + bytes)
    const end = this.#framing.encode(text, bytes, frame, 0)
    this.sendFrame(frame.subarray(0, end))
    return end
  }
}

/** True from the first message of a turn to the turn's end. */
let turnOpen = false
/** The writers that have an open batch, in the order in which they opened it. */
const open: TurnWriter[] = []
/** The pool of free batch buffers. */
const batches: Buffer[] = []

function openTurn(): void {
  if (turnOpen) return
  turnOpen = true
  // A `nextTick` callback would run before the promise continuations. Scheduling it from a
  // microtask makes the turn end after all of them.
  queueMicrotask(armEndOfTurn)
}

function armEndOfTurn(): void {
  process.nextTick(endTurn)
}

function endTurn(): void {
  turnOpen = false
  flushOpen()
}

function flushOpen(): void {
  for (let i = 0; i < open.length; i++) open[i]?.endTurn()
  open.length = 0
  if (batches.length > BATCHES_MAX) batches.length = BATCHES_MAX
}

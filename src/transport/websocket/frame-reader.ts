/**
 * Reads the common WebSocket frame (RFC 6455 §5.2) where it lies: a whole, unfragmented message
 * within one chunk of the socket.
 *
 * The `ws` library makes several buffers and an event for each frame, and unmasks byte by byte.
 * That costs more than a small call. The library still gets all other bytes: control frames,
 * fragments, frames that span chunks, and everything invalid or too large. So it alone decides what
 * is an error. A test compares both ways.
 */
import { Writable } from 'node:stream'
import { applyMask } from './masking.ts'

export interface MessageSink {
  /** The payload of a message is in `chunk`, from `start` to `end`. */
  received(chunk: Buffer, start: number, end: number, isText: boolean): void
}

/**
 * The `Receiver` of the library, with its private state. A version that lacks a part of it gets all
 * bytes; frame-reader.test.ts then fails.
 */
export interface LibraryReceiver extends Writable {
  readonly _isServer: boolean
  readonly _state: number
  readonly _opcode: number
  readonly _fragmented: number
  readonly _bufferedBytes: number
  readonly _payloadLength: number
  readonly _masked: boolean
  _mask: Buffer
  _maxPayload: number
  sink?: MessageSink
  /** Takes so many of the bytes that wait. */
  consume(length: number): Buffer
}

const PRIVATE_MEMBERS: readonly (keyof LibraryReceiver)[] = [
  '_isServer',
  '_state',
  '_opcode',
  '_fragmented',
  '_bufferedBytes',
  '_payloadLength',
  '_masked',
  '_mask',
  '_maxPayload',
  'consume',
]

/** States of the receiver: it waits for the first bytes of a frame, or for its payload. */
const AWAITS_HEADER = 0
const AWAITS_PAYLOAD = 4
const OPCODE_CLOSE = 8
/** FIN, no extension bits, and the opcode. */
const WHOLE_TEXT = 0x81
const WHOLE_BINARY = 0x82
const MASKED = 0x80
const LENGTH_16 = 126
/** The library does not unmask with a key of zeros. */
const NO_MASK = Buffer.alloc(4)

/**
 * From now on, common frames reach `sink` without the receiver. The receiver must emit its messages
 * synchronously, to keep their order.
 */
export function readAheadOf(receiver: LibraryReceiver, sink: MessageSink): void {
  if (!PRIVATE_MEMBERS.every((name) => name in receiver)) return
  receiver.sink = sink
  receiver.write = write
  receiver.consume = consume
}

/** Unmasks the payloads that the library collects, a word at a time. */
function consume(this: LibraryReceiver, length: number): Buffer {
  const bytes = (Object.getPrototypeOf(this) as LibraryReceiver).consume.call(this, length)
  if (this._state === AWAITS_PAYLOAD && this._masked) {
    applyMask(bytes, 0, length, this._mask.readInt32LE())
    this._mask = NO_MASK
  }
  return bytes
}

function write(this: LibraryReceiver, chunk: Buffer): boolean {
  let at = 0
  const missing = this._state === AWAITS_PAYLOAD ? this._payloadLength - this._bufferedBytes : 0
  // A close frame ends the receiver, so a second write for the rest of the chunk would be an error.
  if (missing > 0 && missing < chunk.length && this._opcode !== OPCODE_CLOSE) {
    passOn(this, chunk.subarray(0, missing))
    at = missing
  }
  if (isBetweenMessages(this)) at = readFrames(this, chunk, at)
  return at === chunk.length || passOn(this, chunk.subarray(at))
}

function passOn(receiver: LibraryReceiver, bytes: Buffer): boolean {
  return Writable.prototype.write.call(receiver, bytes, 'binary')
}

function isBetweenMessages(receiver: LibraryReceiver): boolean {
  return (
    receiver._state === AWAITS_HEADER &&
    receiver._bufferedBytes === 0 &&
    receiver._fragmented === 0 &&
    receiver._opcode !== OPCODE_CLOSE &&
    receiver.errored === null
  )
}

/** Returns where the first frame begins that is left to the library. */
function readFrames(receiver: LibraryReceiver, chunk: Buffer, from: number): number {
  const maskBit = receiver._isServer ? MASKED : 0
  let at = from
  while (at + 2 <= chunk.length) {
    const first = chunk[at] as number
    let length = (chunk[at + 1] as number) ^ maskBit
    if ((first !== WHOLE_BINARY && first !== WHOLE_TEXT) || length > LENGTH_16) break
    let start = at + 2
    if (length === LENGTH_16) {
      if (at + 4 > chunk.length) break
      length = ((chunk[at + 2] as number) << 8) | (chunk[at + 3] as number)
      start += 2
    }
    if (maskBit !== 0) start += 4
    const end = start + length
    // The limit is read anew each time: a message can change it.
    if (end > chunk.length || length > receiver._maxPayload) break
    if (maskBit !== 0) applyMask(chunk, start, end, chunk.readInt32LE(start - 4))
    receiver.sink?.received(chunk, start, end, first === WHOLE_TEXT)
    at = end
  }
  return at
}

/**
 * A fast path that reads the most common WebSocket frame (RFC 6455 §5.2) in place: a complete,
 * unfragmented message within one chunk from the socket.
 *
 * The `ws` library creates several buffers and an event for each frame, and unmasks byte by byte,
 * which costs more than a small call does. The library still gets all other bytes: control frames,
 * fragments, frames that span chunks, and everything invalid or too large. It therefore remains the
 * only code that decides what is an error. A test compares the two paths.
 *
 * This is the only file that uses private members of the library. `npm run bench -- frames` shows
 * the gain. With a version that lacks one of them, the library reads all frames by itself.
 */
import { Writable } from 'node:stream'
import type * as ws from 'ws'
import { library } from './library.ts'
import { applyMask } from './masking.ts'

export interface MessageSink {
  /** Called with each message. Its payload is the bytes of `chunk` from `start` to `end`. */
  received(chunk: Buffer, start: number, end: number, isText: boolean): void
}

/**
 * The `Receiver` of the `ws` library, including its private state. If a version of the library
 * lacks one of these members, the fast path is disabled and frame-reader.test.ts fails.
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
  /** Removes `length` bytes from the receiver's buffered input and returns them. */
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

/**
 * The receiver's states while it waits for the first bytes of a frame, and while it waits for the
 * payload.
 */
const AWAITS_HEADER = 0
const AWAITS_PAYLOAD = 4
const OPCODE_CLOSE = 8
/** The first byte of an unfragmented data frame: the FIN bit, no extension bits, and the opcode. */
const WHOLE_TEXT = 0x81
const WHOLE_BINARY = 0x82
const MASKED = 0x80
const LENGTH_16 = 126
/** The library's default limit for a message. */
const LIBRARY_PAYLOAD_MAX = 100 * 1024 * 1024
/** An all-zero masking key, for which the library skips unmasking. */
const NO_MASK = Buffer.alloc(4)

/** Whether the installed library has the private members that this file uses. */
function isKnownLibrary(): boolean {
  isKnown ??= hasPrivateMembers()
  return isKnown
}

let isKnown: boolean | undefined

function hasPrivateMembers(): boolean {
  try {
    const { Receiver } = library as unknown as { Receiver: new () => object }
    const receiver = new Receiver()
    // The library's server creates its sockets in this way. Such a socket connects to nothing.
    const socket = new library.WebSocket(null as never, undefined, {})
    return '_receiver' in socket && PRIVATE_MEMBERS.every((name) => name in receiver)
  } catch {
    return false
  }
}

/** Returns the receiver of an open socket, or undefined if the library's version is unknown. */
export function receiverOf(socket: ws.WebSocket): LibraryReceiver | undefined {
  return isKnownLibrary() ? (socket as { _receiver?: LibraryReceiver })._receiver : undefined
}

/**
 * Changes the largest message that a socket accepts. The library sets its limit only when it
 * creates a socket. It checks the limit against the frame header, before the payload arrives.
 */
export function limitPayload(socket: ws.WebSocket, bytesMax: number): void {
  const receiver = receiverOf(socket)
  if (receiver !== undefined) receiver._maxPayload = bytesMax
}

/**
 * Returns the limit with which to create a socket. If it cannot be raised later, it must already
 * allow the large messages of nodes, and the connection checks each message after it has arrived.
 */
export function initialPayloadMax(bytesMax: number): number {
  return isKnownLibrary() ? bytesMax : Math.max(bytesMax, LIBRARY_PAYLOAD_MAX)
}

/**
 * Installs the fast path, so that common frames go to `sink` and bypass the receiver. The receiver
 * must emit its own messages synchronously, so that messages stay in order.
 */
export function readAheadOf(receiver: LibraryReceiver, sink: MessageSink): void {
  if (!PRIVATE_MEMBERS.every((name) => name in receiver)) return
  receiver.sink = sink
  receiver.write = write
  receiver.consume = consume
}

/**
 * Replaces the library's `consume` in order to unmask the payloads that the library collects a word
 * at a time.
 */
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

/**
 * Delivers the frames that the fast path can handle, and returns the offset of the first frame that
 * is left to the library.
 */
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
    // The limit is read again for each frame, because handling a message can change it.
    if (end > chunk.length || length > receiver._maxPayload) break
    if (maskBit !== 0) applyMask(chunk, start, end, chunk.readInt32LE(start - 4))
    receiver.sink?.received(chunk, start, end, first === WHOLE_TEXT)
    at = end
  }
  return at
}

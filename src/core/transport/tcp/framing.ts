/**
 * The length-prefixed framing of the TCP transport, implemented as a pure state machine without
 * I/O.
 *
 * ```
 * message   uint32 length, length bytes
 * stream    uint32 0xFFFFFFFF, then chunks: uint32 length, uint32 flags, length bytes
 *           flags: 1 CONTINUE, 2 END (its bytes belong to the message),
 *             4 ERROR (the sender aborts the stream)
 * ping      the message `PING`, answered by the message `PONG`; neither is delivered
 * ```
 *
 * All integers are big-endian. {@link FrameParser} reports the same events regardless of how the
 * byte stream is split into reads. A message that lies within one read is delivered without
 * copying. A message that spans reads is collected in a buffer that grows as bytes arrive, so a
 * large length prefix without data allocates nothing.
 */

import { MessageTooLargeError, StreamTooLargeError } from '../errors.ts'
import type { Framing } from '../turn-writer.ts'
import { CHUNK_HEADER_BYTES, FLAG_END, FLAG_ERROR } from './stream-chunks.ts'

const STREAM_MARKER = 0xffff_ffff

const HEADER_BYTES = 4
/** `PING` and `PONG`, each as a big-endian 32-bit word. */
const PING_WORD = 0x50494e47
const PONG_WORD = 0x504f4e47

export interface FrameEvents {
  /** Called with each complete message. `data` is valid only during the call. */
  message(data: Buffer): void
  pingReceived(): void
  pongReceived(): void
  /** Called when the sender aborts a stream that it had started. The framing remains intact. */
  streamAborted(): void
}

export interface FrameLimits {
  readonly messageBytesMax: number
  /** A message may exceed the limit by this much. No error mentions it. */
  readonly toleratedBytes?: number
  readonly streamBytesMax: number
}

type Expecting = 'length' | 'message' | 'chunk-header' | 'chunk' | 'nothing'

export class FrameParser {
  /** The size limits. The owner may change them between frames. */
  limits: FrameLimits
  readonly #events: FrameEvents
  #expecting: Expecting = 'length'
  /**
   * The state of the header being read: its current word, its first word, and the number of bytes
   * read so far.
   */
  #word = 0
  #firstWord = 0
  #headerSeen = 0
  /** The number of body bytes that have not arrived yet. */
  #missing = 0
  /** The bytes collected so far of a stream, or of a message that spans several reads. */
  #body = EMPTY
  #bodyUsed = 0
  #flags = 0

  constructor(limits: FrameLimits, events: FrameEvents) {
    this.limits = limits
    this.#events = events
  }

  /** True between frames, which is the only place where the byte stream may end cleanly. */
  get atBoundary(): boolean {
    return this.#expecting === 'length' && this.#headerSeen === 0
  }

  /** Stops reporting events. The owner calls this after closing the connection. */
  stop(): void {
    this.#expecting = 'nothing'
    this.#body = EMPTY
    this.#bodyUsed = 0
  }

  /**
   * Parses the next bytes and reports every frame that they complete. If a limit is exceeded, the
   * framing is lost and the parser stops.
   * @throws {MessageTooLargeError} If a message exceeds its limit.
   * @throws {StreamTooLargeError} If a stream exceeds its limit.
   */
  push(piece: Buffer): void {
    let at = 0
    const end = piece.length
    while (at < end) {
      switch (this.#expecting) {
        case 'length':
          at = this.#header(piece, at, HEADER_BYTES)
          if (this.#headerSeen === HEADER_BYTES) this.#begin()
          break
        case 'chunk-header':
          at = this.#header(piece, at, CHUNK_HEADER_BYTES)
          if (this.#headerSeen === CHUNK_HEADER_BYTES) this.#beginChunk()
          break
        case 'message':
          at += this.#readMessage(piece, at)
          break
        case 'chunk':
          at += this.#readChunk(piece, at)
          break
        case 'nothing':
          return
      }
    }
  }

  #header(piece: Buffer, from: number, bytes: number): number {
    let at = from
    if (this.#headerSeen === 0 && bytes === HEADER_BYTES && piece.length - at >= HEADER_BYTES) {
      this.#word = piece.readUInt32BE(at)
      this.#headerSeen = HEADER_BYTES
      return at + HEADER_BYTES
    }
    while (at < piece.length && this.#headerSeen < bytes) {
      if (this.#headerSeen === HEADER_BYTES) this.#firstWord = this.#word
      this.#word = ((this.#word << 8) | (piece[at++] as number)) >>> 0
      this.#headerSeen++
    }
    return at
  }

  /** @returns The number of bytes of `piece` that belong to the message. */
  #readMessage(piece: Buffer, at: number): number {
    const take = Math.min(this.#missing, piece.length - at)
    if (this.#bodyUsed === 0 && take === this.#missing) {
      this.#expecting = 'length'
      this.#report(piece.subarray(at, at + take))
      return take
    }
    this.#collect(piece, at, take, this.#bodyUsed + this.#missing)
    if (this.#missing === 0) this.#finish()
    return take
  }

  /** @returns The number of bytes of `piece` that belong to the chunk. */
  #readChunk(piece: Buffer, at: number): number {
    const take = Math.min(this.#missing, piece.length - at)
    const isDiscarded = (this.#flags & FLAG_ERROR) !== 0
    if (isDiscarded) this.#missing -= take
    else this.#collect(piece, at, take, this.limits.streamBytesMax)
    if (this.#missing === 0) this.#endChunk()
    return take
  }

  #begin(): void {
    const length = this.#word
    this.#headerSeen = 0
    if (length === STREAM_MARKER) {
      this.#expecting = 'chunk-header'
      return
    }
    if (length > this.limits.messageBytesMax + (this.limits.toleratedBytes ?? 0))
      this.#fail(new MessageTooLargeError(length, this.limits.messageBytesMax))
    if (length === 0) {
      this.#events.message(EMPTY)
      return
    }
    this.#missing = length
    this.#expecting = 'message'
  }

  #beginChunk(): void {
    const length = this.#firstWord
    this.#flags = this.#word
    this.#headerSeen = 0
    this.#missing = length
    const total = this.#bodyUsed + length
    // The limit is checked before the chunk is read, because its bytes would only be thrown away.
    if (total > this.limits.streamBytesMax)
      this.#fail(new StreamTooLargeError(total, this.limits.streamBytesMax))
    if (length === 0) this.#endChunk()
    else this.#expecting = 'chunk'
  }

  #endChunk(): void {
    if ((this.#flags & FLAG_ERROR) !== 0) {
      this.#reset()
      this.#events.streamAborted()
    } else if ((this.#flags & FLAG_END) !== 0) {
      const data = this.#body.subarray(0, this.#bodyUsed)
      this.#reset()
      this.#events.message(data)
    } else {
      this.#expecting = 'chunk-header'
    }
  }

  #finish(): void {
    const data = this.#body.subarray(0, this.#bodyUsed)
    this.#reset()
    this.#report(data)
  }

  #reset(): void {
    this.#expecting = 'length'
    this.#body = EMPTY
    this.#bodyUsed = 0
  }

  #report(data: Buffer): void {
    if (data.length === 4) {
      const word = data.readUInt32BE(0)
      if (word === PING_WORD) this.#events.pingReceived()
      else if (word === PONG_WORD) this.#events.pongReceived()
      else this.#events.message(data)
    } else {
      this.#events.message(data)
    }
  }

  /**
   * Appends bytes to the collected body, whose final size is at most `bytesMax`. The buffer doubles
   * when it is full, so the total cost of copying is linear.
   */
  #collect(piece: Buffer, at: number, take: number, bytesMax: number): void {
    const used = this.#bodyUsed + take
    if (used > this.#body.length) {
      const grown = Buffer.allocUnsafeSlow(
        Math.min(bytesMax, Math.max(used, this.#body.length * 2, COLLECT_BYTES_MIN)),
      )
      this.#body.copy(grown, 0, 0, this.#bodyUsed)
      this.#body = grown
    }
    piece.copy(this.#body, this.#bodyUsed, at, at + take)
    this.#bodyUsed = used
    this.#missing -= take
  }

  #fail(error: MessageTooLargeError | StreamTooLargeError): never {
    this.stop()
    throw error
  }
}

const EMPTY = Buffer.alloc(0)
/** The initial size of the body buffer, in bytes. */
const COLLECT_BYTES_MIN = 4096

export const PING_FRAME = Buffer.from([0, 0, 0, 4, 0x50, 0x49, 0x4e, 0x47])
export const PONG_FRAME = Buffer.from([0, 0, 0, 4, 0x50, 0x4f, 0x4e, 0x47])

export const lengthFraming: Framing = {
  headerBytesMax: HEADER_BYTES,
  encode(text, _bytes, target, offset) {
    const written = target.write(text, offset + HEADER_BYTES)
    target[offset] = written >>> 24
    target[offset + 1] = (written >>> 16) & 0xff
    target[offset + 2] = (written >>> 8) & 0xff
    target[offset + 3] = written & 0xff
    return offset + HEADER_BYTES + written
  },
}

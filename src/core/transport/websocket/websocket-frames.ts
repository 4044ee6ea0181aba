/**
 * Encodes WebSocket data frames (RFC 6455 §5.2). This transport sends each message as one
 * unfragmented, uncompressed binary frame.
 *
 * Servers send unmasked frames and clients send masked ones. The WebSocket library writes the
 * control frames. Each frame is written in one piece, so the output of the two writers never
 * interleaves within a frame.
 */

import type { Framing } from '../turn-writer.ts'
import { applyMask, nextMask } from './masking.ts'

/** The first byte of a frame, with the FIN bit and opcode 2 (binary). */
const BINARY_FRAME = 0x82
const MASKED = 0x80
const LENGTH_16 = 126
const LENGTH_64 = 127

export const serverFraming: Framing = {
  headerBytesMax: 10,
  encode(text, bytes, target, offset) {
    const header = headerBytes(text, bytes)
    if (header === 0) return serverFraming.encode(text, Buffer.byteLength(text), target, offset)
    const written = target.write(text, offset + header)
    writeHeader(target, offset, header, written, 0)
    return offset + header + written
  },
}

export const clientFraming: Framing = {
  headerBytesMax: 14,
  encode(text, bytes, target, offset) {
    const header = headerBytes(text, bytes)
    if (header === 0) return clientFraming.encode(text, Buffer.byteLength(text), target, offset)
    const start = offset + header + 4
    const written = target.write(text, start)
    writeHeader(target, offset, header, written, MASKED)
    const key = nextMask()
    target[start - 4] = key & 0xff
    target[start - 3] = (key >>> 8) & 0xff
    target[start - 2] = (key >>> 16) & 0xff
    target[start - 1] = key >>> 24
    applyMask(target, start, start + written, key)
    return start + written
  },
}

/**
 * Returns the header size without the masking key: 2, 4 or 10 bytes. Returns 0 if the size depends
 * on a byte count that is not known yet.
 */
function headerBytes(text: string, bytes: number): number {
  if (bytes > 0xffff) return 10
  if (bytes >= 0) return bytes <= 125 ? 2 : 4
  const units = text.length
  if (units > 125) return units * 3 <= 0xffff ? 4 : 0
  return units * 3 <= 125 ? 2 : 0
}

function writeHeader(
  target: Buffer,
  offset: number,
  header: number,
  payload: number,
  masked: number,
): void {
  target[offset] = BINARY_FRAME
  if (header === 2) {
    target[offset + 1] = masked | payload
  } else if (header === 4) {
    target[offset + 1] = masked | LENGTH_16
    target[offset + 2] = payload >>> 8
    target[offset + 3] = payload & 0xff
  } else {
    target[offset + 1] = masked | LENGTH_64
    target.writeUInt32BE(0, offset + 2)
    target.writeUInt32BE(payload, offset + 6)
  }
}

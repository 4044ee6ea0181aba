/**
 * Helpers for the source of a streamed message, which is a whole string or byte array, or a
 * sequence of chunks.
 */

import { MessageTooLargeError } from './errors.ts'
import type { StreamSource } from './transport.ts'

/**
 * Returns the bytes of a source that is a whole string or byte array, whose size is known in
 * advance. Returns undefined for a sequence of chunks.
 */
export function wholeOf(source: StreamSource): Buffer | undefined {
  if (typeof source === 'string') return Buffer.from(source)
  return source instanceof Uint8Array ? bytesOf(source) : undefined
}

/** Converts a chunk to a Buffer. A chunk that is already a byte array is not copied. */
export function bytesOf(piece: string | Uint8Array): Buffer {
  return typeof piece === 'string'
    ? Buffer.from(piece)
    : Buffer.from(piece.buffer, piece.byteOffset, piece.byteLength)
}

/**
 * Collects the whole source into one string. Rejects with MessageTooLargeError as soon as the
 * chunks exceed `bytesMax`.
 */
export async function collectStream(source: StreamSource, bytesMax: number): Promise<string> {
  const whole = wholeOf(source)
  if (whole !== undefined) return whole.toString()
  const parts: Buffer[] = []
  let bytes = 0
  for await (const piece of source as AsyncIterable<string | Uint8Array>) {
    // Copy the chunk, because the producer may reuse its buffer for the next one.
    const part = Buffer.from(piece as string)
    bytes += part.length
    if (bytes > bytesMax) throw new MessageTooLargeError(bytes, bytesMax)
    parts.push(part)
  }
  return Buffer.concat(parts, bytes).toString()
}

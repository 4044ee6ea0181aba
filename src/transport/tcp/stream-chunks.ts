/** Messages that are sent in chunks; framing.ts describes the format. */

export const CHUNK_HEADER_BYTES = 8
const FLAG_CONTINUE = 1
export const FLAG_END = 2
export const FLAG_ERROR = 4

export const STREAM_START = Buffer.from([0xff, 0xff, 0xff, 0xff])
export const STREAM_END = encodeChunk(new Uint8Array(), FLAG_END)
export const STREAM_ABORT = encodeChunk(new Uint8Array(), FLAG_ERROR)

function encodeChunk(data: Uint8Array, flags: number): Buffer {
  const chunk = Buffer.allocUnsafe(CHUNK_HEADER_BYTES + data.length)
  chunk.writeUInt32BE(data.length, 0)
  chunk.writeUInt32BE(flags, 4)
  chunk.set(data, CHUNK_HEADER_BYTES)
  return chunk
}

/**
 * A whole message in stream mode: marker, full chunks, the last one marked as such. An empty
 * message is one empty last chunk.
 */
export function* encodeStream(data: Buffer, chunkBytes: number): Generator<Buffer> {
  yield STREAM_START
  let at = 0
  while (data.length - at > chunkBytes) {
    yield encodeChunk(data.subarray(at, at + chunkBytes), FLAG_CONTINUE)
    at += chunkBytes
  }
  yield encodeChunk(data.subarray(at), FLAG_END)
}

/** One piece of a source of unknown length; never the last. */
export function* encodePiece(piece: Buffer, chunkBytes: number): Generator<Buffer> {
  for (let at = 0; at < piece.length; at += chunkBytes) {
    yield encodeChunk(piece.subarray(at, at + chunkBytes), FLAG_CONTINUE)
  }
}

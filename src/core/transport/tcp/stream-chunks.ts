/** Encodes messages that are sent in chunks. See framing.ts for the format. */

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
 * Encodes a whole message in stream mode: the stream marker, the full-sized chunks, and a last
 * chunk flagged END. An empty message has only an empty last chunk.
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

/** Encodes one piece from a source of unknown length. None of the chunks is flagged END. */
export function* encodePiece(piece: Buffer, chunkBytes: number): Generator<Buffer> {
  for (let at = 0; at < piece.length; at += chunkBytes) {
    yield encodeChunk(piece.subarray(at, at + chunkBytes), FLAG_CONTINUE)
  }
}

/** Masking for the WebSocket frames that a client sends (RFC 6455 §5.3). */
import { randomFillSync } from 'node:crypto'
import { BATCH_BYTES } from '../turn-writer.ts'

/**
 * XORs the bytes from `start` to `end` with the four bytes of the little-endian `key`. All but the
 * last few bytes are processed a word at a time.
 */
export function applyMask(target: Buffer, start: number, end: number, key: number): void {
  const view = viewOf(target)
  let at = start
  for (; at + 4 <= end; at += 4) view.setInt32(at, view.getInt32(at, true) ^ key, true)
  for (let rest = key; at < end; at++, rest >>>= 8) target[at] = (target[at] as number) ^ rest
}

let lastTarget: Buffer | undefined
let lastView: DataView | undefined

/**
 * Returns a DataView of the buffer. The last view is cached, so that the frames of one read or
 * write share it. Large buffers are not cached, because that would keep them in memory.
 */
function viewOf(target: Buffer): DataView {
  if (target === lastTarget) return lastView as DataView
  const view = new DataView(target.buffer, target.byteOffset, target.length)
  if (target.length <= BATCH_BYTES) {
    lastTarget = target
    lastView = view
  }
  return view
}

/**
 * Masking keys must be unpredictable to the application that chose the payload (RFC 6455 §10.3), so
 * they are fetched in bulk from a secure random source.
 */
const masks = new Int32Array(2048)
let masksUsed = masks.length

export function nextMask(): number {
  if (masksUsed === masks.length) {
    randomFillSync(masks)
    masksUsed = 0
  }
  return masks[masksUsed++] as number
}

/** Masks of frames that a client sends (RFC 6455 §5.3). */
import { randomFillSync } from 'node:crypto'
import { BATCH_BYTES } from '../turn-writer.ts'

/**
 * XORs the bytes from `start` to `end` with the four bytes of `key` (first byte lowest), most of
 * them a word at a time.
 */
export function applyMask(target: Buffer, start: number, end: number, key: number): void {
  const view = viewOf(target)
  let at = start
  for (; at + 4 <= end; at += 4) view.setInt32(at, view.getInt32(at, true) ^ key, true)
  for (let rest = key; at < end; at++, rest >>>= 8) target[at] = (target[at] as number) ^ rest
}

let lastTarget: Buffer | undefined
let lastView: DataView | undefined

/** The frames of one read or write share a view. A large buffer is not kept alive for that. */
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
 * Masks must be unpredictable to the page or program that chose the payload (RFC 6455 §10.3): they
 * come from a secure source, in bulk.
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

/**
 * Computes how much of a frame messages may fill. This is a separate file because nodes without
 * queues need it too, and should not load the queue code.
 */

/** The default size limit of a node's frames. A worker could not receive a larger message. */
export const FRAME_BYTES_MAX = 20 * 1024 * 1024
/** The part of a frame that is reserved for the envelope around the messages in a reply. */
const ENVELOPE_BYTES = 64 * 1024

/**
 * Returns the space in a frame besides its envelope. It is rounded down because nodes refuse a
 * fractional `max_bytes`.
 */
export function roomWithin(frameBytesMax: number): number {
  return Math.floor(frameBytesMax - Math.min(ENVELOPE_BYTES, frameBytesMax / 4))
}

/**
 * How much of a frame messages may fill. Nodes without queues need this too, and load no queue for
 * it.
 */

/** Of a frame, for what is around the messages in an answer. */
const ENVELOPE_BYTES = 64 * 1024

/**
 * What a frame has room for besides its envelope, in whole bytes: nodes refuse others as
 * `max_bytes`.
 */
export function roomWithin(frameBytesMax: number): number {
  return Math.floor(frameBytesMax - Math.min(ENVELOPE_BYTES, frameBytesMax / 4))
}

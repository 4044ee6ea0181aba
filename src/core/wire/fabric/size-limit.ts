/** The limit that `peer_message_bytes_max` sets for the frames on one link. */

export interface SizeLimit {
  /** The node whose setting it is, which may be either end of the link. */
  readonly node: string
  readonly bytesMax: number
}

/** A character takes one to three bytes in UTF-8, so most texts need not be encoded. */
export function exceedsBytes(text: string, bytes: number): boolean {
  if (text.length > bytes) return true
  return text.length * 3 > bytes && new TextEncoder().encode(text).byteLength > bytes
}

/** Returns the limit if it is the reason why a link has refused this text. */
export function exceededLimit(limit: SizeLimit | undefined, text: string): SizeLimit | undefined {
  return limit !== undefined && exceedsBytes(text, limit.bytesMax) ? limit : undefined
}

/** Returns the end of an advice such as "send less". */
export function orRaise(limit: SizeLimit | undefined): string {
  return limit === undefined ? '' : `, or raise peer_message_bytes_max on ${limit.node}`
}

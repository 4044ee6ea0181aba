/** The maximum length of the reason in a WebSocket close frame, in bytes (RFC 6455 §5.5). */
const CLOSE_REASON_BYTES_MAX = 123

/**
 * Truncates a close reason to the maximum length without splitting a character. A reason that is
 * too long would make the close itself fail.
 */
export function closeReason(reason: string): string {
  // UTF-8 needs at most three bytes per UTF-16 code unit.
  if (reason.length * 3 <= CLOSE_REASON_BYTES_MAX) return reason
  const { read } = new TextEncoder().encodeInto(reason, new Uint8Array(CLOSE_REASON_BYTES_MAX))
  return reason.slice(0, read)
}

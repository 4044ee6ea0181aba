/** Longest reason in a WebSocket close frame, bytes (RFC 6455 §5.5). */
const CLOSE_REASON_BYTES_MAX = 123

/**
 * Shortens a reason to that length, never within a character. With one that is too long, closing
 * itself would fail.
 */
export function closeReason(reason: string): string {
  // No character takes more than three bytes for each of its units.
  if (reason.length * 3 <= CLOSE_REASON_BYTES_MAX) return reason
  const { read } = new TextEncoder().encodeInto(reason, new Uint8Array(CLOSE_REASON_BYTES_MAX))
  return reason.slice(0, read)
}

/**
 * Signatures are messages in test output that hint at a cause. MPREG's error messages keep this
 * wording.
 */
export interface SignatureCount {
  readonly label: string
  readonly count: number
}

const signatures = {
  assertion_error: /AssertionError/g,
  auto_discovery_timeout: /Auto-discovery did not converge/g,
  leader_election_timeout: /No leader elected/g,
  connection_refused: /Connect call failed|ECONNREFUSED/g,
  connection_timeout: /WebSocket connection timeout/g,
  max_retries_reached: /Max reconnection attempts reached/g,
  handshake_invalid: /did not receive a valid HTTP request|Unexpected server response/g,
  diag_peer_dial: /\[DIAG_PEER_DIAL\]/g,
  diag_connection: /\[DIAG_CONN\]/g,
  attribute_error: /AttributeError|TypeError/g,
  unhandled_rejection: /Unhandled Rejection|unhandledRejection|StopIteration/g,
  eaddrinuse: /EADDRINUSE|Address already in use/g,
  open_handle: /\b[A-Z]+WRAP leaking in |close timed out after/g,
  heap_oom: /JavaScript heap out of memory/g,
  transport_connection_error: /TransportConnectionError/g,
} as const

export type Signature = keyof typeof signatures

/** Creates a counter for the occurrences of each signature. */
export function createSignatureCounter(
  labels: readonly Signature[] = Object.keys(signatures) as Signature[],
) {
  const counts = new Map(labels.map((label) => [label, 0]))
  return {
    add(line: string): void {
      for (const label of labels) {
        const found = line.match(signatures[label])
        if (found !== null) counts.set(label, (counts.get(label) ?? 0) + found.length)
      }
    },
    /**
     * Returns the counts of the signatures that occurred, or of every signature if `all` is true.
     */
    counts: (all = false): SignatureCount[] =>
      [...counts]
        .map(([label, count]) => ({ label, count }))
        .filter(({ count }) => all || count > 0),
  }
}

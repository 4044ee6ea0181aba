/**
 * Returns how many unlinked nodes are dialed to deliver a goodbye, and how many of those dials run
 * concurrently.
 * @param known The number of other nodes that this node knows.
 * @param active The number of peers with an open link.
 * @param unconnected The number of known nodes without a link.
 */
export function goodbyeBudget(known: number, active: number, unconnected: number) {
  const root = Math.floor(Math.sqrt(known))
  const temporaryDials =
    known <= 8 ? unconnected : Math.min(unconnected, Math.max(0, root - Math.floor(active / 8)))
  return { temporaryDials, concurrency: Math.max(2, Math.min(8, root + 1)) }
}

/**
 * Ids that name the node that made them. A node of the Python implementation answers a cluster over
 * whichever link it has to it: by its id the answer finds the node that waits.
 */
export function idMadeBy(nodeId: string, unique: string): string {
  return `${unique}@${nodeId}`
}

/** Undefined for an id that names no node. */
export function makerOf(id: string): string | undefined {
  const at = id.indexOf('@')
  return at < 1 || at === id.length - 1 ? undefined : id.slice(at + 1)
}

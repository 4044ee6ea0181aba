/**
 * Ids that name the node that generated them. The Python implementation replies to a cluster over
 * any link that it has to it. The id lets the reply be forwarded to the node that is waiting.
 */
export function idMadeBy(nodeId: string, unique: string): string {
  return `${unique}@${nodeId}`
}

/** Returns the node that generated an id, or undefined if the id names none. */
export function makerOf(id: string): string | undefined {
  const at = id.indexOf('@')
  return at < 1 || at === id.length - 1 ? undefined : id.slice(at + 1)
}

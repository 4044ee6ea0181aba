/** The simulator's view of a node, limited to what the invariants need. */
import type { Node } from '../../node/app/index.ts'

/**
 * A snapshot of a node's state. `peers` holds the ids of the nodes that it lists. `catalog` holds
 * the live entries by owner, each as a key that includes the content that must be equal on all
 * nodes. `functions` holds the node's own functions as `name@version`.
 */
export type NodeView = NonNullable<ReturnType<Node['debugView']>>

/** The key of a function in a view's catalog. */
export function functionKey(nameAndVersion: string): string {
  return `functions ${nameAndVersion}`
}

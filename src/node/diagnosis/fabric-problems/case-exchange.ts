/**
 * Lets a node collect the cases of other nodes without a request of its own. Every node polls the
 * nodes that have findings. The answer to a poll names the cases that are wanted, and the next poll
 * brings them.
 *
 * What travels is opaque here, and is checked by its receiver.
 */

/** The side of the node that has the finding. */
export interface CaseCollector {
  wanted(): readonly unknown[]
  receive(delivery: unknown, fromCluster: string): void
}

/** The side of the node that polls. */
export interface CaseSupplier {
  prepare(nodeId: string, cluster: string, wanted: unknown): void
  /** Returns what has been prepared for a node. It is returned only once. */
  take(nodeId: string): unknown
}

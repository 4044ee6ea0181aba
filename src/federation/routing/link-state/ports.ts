/** The interfaces that link-state routing uses. */
import type { LinkStateUpdate } from '../../../core/wire/index.ts'
import type { LinkMetrics, Neighbor } from '../neighbor.ts'

export interface LinkStatePorts {
  /** Returns a node's cluster, or undefined if it is unknown. */
  clusterOf(nodeId: string): string | undefined
  /** Returns the linked nodes. */
  connectedPeers(): Iterable<Neighbor>
  /**
   * Returns the measured or configured metrics of the link to a cluster, or undefined if there are
   * none.
   */
  linkMetrics(clusterId: string): LinkMetrics | undefined
  /**
   * Gossips one of this node's updates.
   * @param messageIdSuffix The part of the message id after `<node id>:`. It is unique for every
   *   update, across all areas.
   */
  send(update: LinkStateUpdate, messageIdSuffix: string): void
}

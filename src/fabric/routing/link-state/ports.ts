/** The interfaces that link-state routing uses. */
import type { LinkStateUpdate } from '../../../wire/index.ts'
import type { LinkMetrics, Neighbor } from '../neighbor.ts'

export interface LinkStatePorts {
  /** The known cluster of a node. */
  clusterOf(nodeId: string): string | undefined
  /** Linked nodes. */
  connectedPeers(): Iterable<Neighbor>
  /** Measured or configured; undefined when nothing is known. */
  linkMetrics(clusterId: string): LinkMetrics | undefined
  /**
   * Gossips an update of this node.
   * @param messageIdSuffix the part after `<node id>:` in the message id; different for every
   *   update, whatever its area
   */
  send(update: LinkStateUpdate, messageIdSuffix: string): void
}

/**
 * Presence between the nodes of a cluster. Each node is the only authority on its own members
 * (own-members.ts). A node with watchers of a topic follows the nodes that have members on it
 * (topic-watches.ts): it gets each one's list, and then each change with its version. It asks again
 * at an interval, which renews its lease, repairs what was lost, and shows whether the other node
 * is still there.
 *
 * So members travel only to nodes where somebody watches, and nodes without watchers or members
 * send nothing and run no timer.
 */
import type { PresencePayload } from '../../wire/index.ts'

export interface PresenceLinks {
  /** May lose the message; never throws. */
  send(nodeId: string, payload: PresencePayload): void
  /** Other nodes of this cluster that have members on a topic, according to the catalog. */
  nodesWith(topic: string): ReadonlySet<string>
  /** Whether failure detection has given up on a node, or the node has said goodbye. */
  isGone(nodeId: string): boolean
  /**
   * Resolves when everything that linked nodes have sent so far has arrived; undefined: there are
   * none.
   */
  synced(): Promise<void> | undefined
}

/** How often a follower asks. */
export const ASK_INTERVAL_MS = 5_000
/**
 * Questions in a row that may be lost. After that a node's members leave, and a follower gets no
 * more changes.
 */
export const LOST_ASKS_MAX = 3

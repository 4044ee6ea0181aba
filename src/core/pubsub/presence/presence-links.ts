/**
 * The presence protocol between the nodes of a cluster. Each node is the only authority on its own
 * members (own-members.ts). A node that has watchers of a topic follows the nodes that have members
 * on that topic (topic-watches.ts). It gets each node's member list, and then each change with its
 * version. It asks again at a fixed interval, which renews its lease, repairs lost updates, and
 * shows whether the other node is still alive.
 *
 * As a result, members are sent only to nodes that have a watcher, and nodes without watchers or
 * members send nothing and run no timer.
 */
import type { PresencePayload } from '../../wire/index.ts'

export interface PresenceLinks {
  /** Sends a message, which may be lost. Never throws. */
  send(nodeId: string, payload: PresencePayload): void
  /**
   * Returns the other nodes of this cluster that have members on a topic, according to the catalog.
   */
  nodesWith(topic: string): ReadonlySet<string>
  /**
   * Returns whether the failure detector has declared a node dead, or the node has announced that
   * it is leaving.
   */
  isGone(nodeId: string): boolean
  /**
   * Resolves when everything that linked nodes have sent so far has arrived. Returns undefined if
   * there are no linked nodes.
   */
  synced(): Promise<void> | undefined
}

/** How often a follower polls the nodes that it follows. */
export const ASK_INTERVAL_MS = 5_000
/**
 * How many consecutive polls may be lost. After that, the follower removes the silent node's
 * members, and the followed node stops sending it changes.
 */
export const LOST_ASKS_MAX = 3

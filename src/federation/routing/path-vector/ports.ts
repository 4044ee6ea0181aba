/** The interfaces that path-vector routing uses. */
import type { RouteAnnouncement, RouteWithdrawal } from '../../../core/wire/index.ts'
import type { LinkMetrics, Neighbor } from '../neighbor.ts'
import type { Route } from './route.ts'

export type RouteMessage = RouteAnnouncement | RouteWithdrawal

export function isWithdrawal(message: RouteMessage): message is RouteWithdrawal {
  return 'withdrawn_at' in message
}

/** The neighbours of this node, in other clusters and in its own. */
export interface RouteNeighbors {
  /**
   * Returns a node's cluster, or undefined if it is not known yet. Until it is known, the node's
   * route messages are ignored.
   */
  clusterOf(nodeId: string): string | undefined
  connectedPeers(): readonly Neighbor[]
  /** Returns the current measurements of the links to a cluster, or undefined if there are none. */
  linkMetrics(clusterId: string): LinkMetrics | undefined
  /**
   * Returns true if a node follows the rules of `routes/1`. Such a node announces one route for
   * each destination, so a new route replaces the old one, and it shares routes with the other
   * nodes of its cluster. For nodes without the extension, routes along different paths coexist
   * until they expire.
   */
  has(nodeId: string, extension: 'routes/1'): boolean
  /**
   * Returns true if routes are announced to a linked node. If the method is absent, they are
   * announced to all.
   */
  isAdvertisedTo?(nodeId: string): boolean
}

export interface RouteTransmitter {
  /**
   * Sends a message to the given directly connected nodes within a second. They must not forward
   * it, because each node announces its own routes.
   */
  send(message: RouteMessage, targets: readonly string[]): void
}

export interface RouteSecurity {
  /**
   * Returns the message with a signature and public key added. If the method is absent, messages
   * are sent unsigned.
   */
  sign?<M extends RouteMessage>(message: M): M
  /**
   * Returns `ok`, or the reason why the message is not trusted. It also decides whether unsigned
   * messages are accepted.
   */
  verify(message: RouteMessage): string
}

export type RouteChangeReason =
  'announcement' | 'withdrawal' | 'neighbor_lost' | 'sibling_lost' | 'expired' | 'policy'

/**
 * Reports that the best route to a destination has appeared, changed or disappeared. A refresh of
 * the same route does not count as a change.
 */
export interface RouteChange {
  readonly kind: 'gained' | 'changed' | 'lost'
  readonly destination: string
  readonly reason: RouteChangeReason
  readonly best: Route | undefined
  readonly previous: Route | undefined
}

export type RouteObserver = (change: RouteChange) => void

/** The interfaces that path-vector routing uses. */
import type { RouteAnnouncement, RouteWithdrawal } from '../../../wire/index.ts'
import type { LinkMetrics, Neighbor } from '../neighbor.ts'
import type { Route } from './route.ts'

export type RouteMessage = RouteAnnouncement | RouteWithdrawal

export function isWithdrawal(message: RouteMessage): message is RouteWithdrawal {
  return 'withdrawn_at' in message
}

/** The neighbours of this node, in other clusters and in its own. */
export interface RouteNeighbors {
  /**
   * Undefined while the node's cluster is not known yet; its route messages are ignored until then.
   */
  clusterOf(nodeId: string): string | undefined
  connectedPeers(): readonly Neighbor[]
  /** Measured now; undefined when nothing is known of the links to that cluster. */
  linkMetrics(clusterId: string): LinkMetrics | undefined
  /**
   * Whether a node follows the rules of `routes/1`: it announces one route to each destination, so
   * that a new one replaces the old one, and nodes of one cluster share their routes. For other
   * nodes, routes along different paths exist side by side until they expire.
   */
  has(nodeId: string, extension: 'routes/1'): boolean
  /** Whether routes are announced to a linked node; absent: to all. */
  isAdvertisedTo?(nodeId: string): boolean
}

export interface RouteTransmitter {
  /**
   * Sends one message to these directly connected nodes, soon (within a second). They must not pass
   * it on: each announces its own routes.
   */
  send(message: RouteMessage, targets: readonly string[]): void
}

export interface RouteSecurity {
  /** The same message with signature and key. Without this, messages are sent unsigned. */
  sign?<M extends RouteMessage>(message: M): M
  /** `ok`, or why the message is not believed. Also decides about unsigned messages. */
  verify(message: RouteMessage): string
}

export type RouteChangeReason =
  | 'announcement'
  | 'withdrawal'
  | 'neighbor_lost'
  | 'sibling_lost'
  | 'expired'
  | 'policy'

/**
 * The best route to a destination has changed or disappeared. A refresh of the same route is no
 * change.
 */
export interface RouteChange {
  readonly kind: 'gained' | 'changed' | 'lost'
  readonly destination: string
  readonly reason: RouteChangeReason
  readonly best: Route | undefined
  readonly previous: Route | undefined
}

export type RouteObserver = (change: RouteChange) => void

/** The interfaces that the planner uses: the sources of paths, and the links. */
import type { PathRouter } from '../graph/path-router.ts'
import type { LinkState } from '../link-state/link-state.ts'
import type { Neighbor } from '../neighbor.ts'
import type { Route } from '../path-vector/route.ts'

/** A linked node. */
export interface PlannerPeer {
  readonly nodeId: string
  /** The node's load score, where lower is better, or undefined if it has not reported its load. */
  readonly loadScore: number | undefined
  readonly rttMs: number | undefined
}

/** A path-vector route. */
export type OfferedRoute = Pick<Route, 'nextHop' | 'path' | 'source' | 'via'> & {
  readonly metrics: Pick<Route['metrics'], 'hop_count'>
}

export interface PlannerPorts {
  /** Undefined when link-state routing is disabled. */
  readonly linkState: Pick<LinkState, 'mode' | 'findPath' | 'siblingsLinkedTo'> | undefined
  /**
   * Returns the best route that avoids the clusters in `avoid` and was not learned from a node in
   * `avoidNodes`.
   */
  selectRoute(
    destination: string,
    avoid: readonly string[],
    avoidNodes: readonly string[],
  ): OfferedRoute | undefined
  /** Finds paths in the static graph of connected clusters. */
  readonly graph: Pick<PathRouter, 'findOptimalPath'>
  /**
   * Returns the linked nodes of a cluster, which may be this node's own, in any order. This node
   * itself is not included.
   */
  connectedPeers(clusterId: string): Iterable<PlannerPeer>
  /**
   * Returns true if this cluster has nodes that are not linked to this node, in which case the
   * linked ones may know more routes. If absent, false is assumed.
   */
  readonly hasUnlinkedSiblings?: () => boolean
  /** Returns, in any order, all linked nodes that may be tried when no path is known. */
  neighbors(): Iterable<Neighbor>
  /**
   * Returns the hub to use when this node knows no path, for a message that has passed through
   * `visitedNodes`. Returns undefined if no hub is linked or the message came from a hub. The
   * method is absent if this node uses no hubs.
   */
  hub?(visitedNodes: readonly string[]): Neighbor | undefined
}

/** The interfaces that the planner uses: the sources of paths, and the links. */
import type { PathRouter } from '../graph/path-router.ts'
import type { LinkState } from '../link-state/link-state.ts'
import type { Neighbor } from '../neighbor.ts'
import type { Route } from '../path-vector/route.ts'

/** A linked node. */
export interface PlannerPeer {
  readonly nodeId: string
  /** Lower is better; undefined when it has not reported any. */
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
  /** The best route that avoids these clusters, and was not learned from one of these nodes. */
  selectRoute(
    destination: string,
    avoid: readonly string[],
    avoidNodes: readonly string[],
  ): OfferedRoute | undefined
  /** Over the static graph of connected clusters. */
  readonly graph: Pick<PathRouter, 'findOptimalPath'>
  /** Linked nodes of a cluster, of the own one too, in any order; this node is not among them. */
  connectedPeers(clusterId: string): Iterable<PlannerPeer>
  /**
   * Whether the own cluster has nodes without a link to this one: then the linked ones may know
   * more. Default: no.
   */
  readonly hasUnlinkedSiblings?: () => boolean
  /** All linked nodes that may be asked for a way when none is known, in any order. */
  neighbors(): Iterable<Neighbor>
  /**
   * The hub that leads to all clusters this node knows no way to, for a message that has passed
   * these nodes; undefined: none is linked, or the message comes from one. Absent: this node uses
   * no hubs.
   */
  hub?(visitedNodes: readonly string[]): Neighbor | undefined
}

/**
 * Plans the next hop of one message. It consults the sources of paths in order, and records the
 * outcome of each.
 */

import {
  failedPlan,
  type Plan,
  type PlanReason,
  type PlanStep,
  type PlanStepName,
  type PlanStepOutcome,
  reasonOf,
} from '../../../core/rpc/index.ts'
import { compareCodePoints } from '../../../core/wire/index.ts'
import type { PathConditions } from '../graph/path-conditions.ts'
import type { Neighbor } from '../neighbor.ts'
import { PATHS_TRIED_MAX, UNLIMITED_HOPS } from './constants.ts'
import { bestPeer } from './peer-choice.ts'
import type { OfferedRoute, PlannerPorts } from './ports.ts'

/** A message for another cluster. */
export interface PlannedMessage {
  readonly target: string
  /** The clusters that the message has passed through, excluding the local one. */
  readonly visited: readonly string[]
  readonly visitedNodes: readonly string[]
  readonly hopsLeft: number
  /** Whether planning this message advances the rotation of equal-cost paths. */
  readonly takesTurn: boolean
}

interface NextHop {
  readonly path: readonly string[]
  readonly nodeId: string
}

type FindPath = (hopsMax: number, conditions: PathConditions) => readonly string[] | undefined

export class NextHopSearch {
  readonly #ports: PlannerPorts
  readonly #clusterId: string
  readonly #usesFallback: boolean
  readonly #message: PlannedMessage
  readonly #avoid: ReadonlySet<string>
  readonly #steps: PlanStep[] = []
  /** Returns true if a path may start with this neighbouring cluster. */
  readonly #isLinked = (clusterId: string): boolean => this.#linkedPeer(clusterId) !== undefined

  constructor(
    ports: PlannerPorts,
    options: { readonly clusterId: string; readonly fallbackNeighbor: boolean },
    message: PlannedMessage,
  ) {
    this.#ports = ports
    this.#clusterId = options.clusterId
    this.#usesFallback = options.fallbackNeighbor
    this.#message = message
    this.#avoid = new Set(message.visited)
  }

  run(): Plan {
    const isLinkStateOnly = this.#ports.linkState?.mode === 'only'
    const next =
      this.#byLinkState() ??
      (isLinkStateOnly ? undefined : (this.#byPathVector() ?? this.#byGraph())) ??
      this.#byDirectLink() ??
      this.#byHub()
    if (next !== undefined) return this.#planFor('ok', next)
    // If the target is a neighbour that the message has already visited, a detour would not help.
    const guess = this.#steps.at(-1)?.outcome === 'visited' ? undefined : this.#byFallback()
    if (guess !== undefined) return this.#planFor('fallback_neighbor', guess)
    const decisive = this.#steps.find(({ outcome }) => reasonOf(outcome) !== undefined)
    const reason = (decisive && reasonOf(decisive.outcome)) ?? 'no_fabric_path'
    const { hopsLeft, target, visited } = this.#message
    return failedPlan(reason, target, visited, hopsLeft, decisive?.path, this.#steps)
  }

  #planFor(reason: PlanReason, { nodeId, path }: NextHop): Plan {
    const { hopsLeft, target, visited } = this.#message
    return {
      target_cluster: target,
      next_cluster: path[1] as string,
      next_peer_url: nodeId,
      planned_path: path,
      federation_path: [...visited, this.#clusterId],
      remaining_hops: hopsLeft - 1,
      reason,
      steps: this.#steps,
    }
  }

  /**
   * Looks for a link-state path. Its first link may belong to this node, or to another node of this
   * cluster that reports the link, which costs one extra hop.
   */
  #byLinkState(): NextHop | undefined {
    const { linkState } = this.#ports
    if (linkState === undefined) return undefined
    const { hopsLeft, takesTurn, target } = this.#message
    const find: FindPath = (hops, conditions) =>
      linkState.findPath(target, hops, conditions, takesTurn)
    const peerTo = (clusterId: string): string | undefined =>
      this.#linkedPeer(clusterId) ?? this.#siblingLinkedTo(clusterId)
    const isReachable = (clusterId: string): boolean => peerTo(clusterId) !== undefined

    const best = find(hopsLeft, { avoid: this.#avoid, firstHop: isReachable })
    if (best === undefined) return this.#refuseWithoutPath('link_state', find, isReachable)
    const fault = this.#faultOf(best, best.length - 1)
    if (fault !== undefined) return this.#refuse('link_state', fault, best)
    const direct = this.#linkedPeer(best[1] as string)
    if (direct !== undefined) return this.#choose('link_state', best, direct)
    // The detour through another node of this cluster takes a hop, so a path that uses the whole
    // budget is too long.
    const path = best.length > hopsLeft ? this.#shorterPath(find, isReachable) : best
    const nodeId = path && peerTo(path[1] as string)
    return path === undefined || nodeId === undefined
      ? this.#refuse('link_state', 'over_budget', best)
      : this.#choose('link_state', path, nodeId)
  }

  /**
   * Returns a path that leaves one hop for the detour through another node of this cluster, or else
   * a path that needs no detour.
   */
  #shorterPath(
    find: FindPath,
    isReachable: (clusterId: string) => boolean,
  ): readonly string[] | undefined {
    const { hopsLeft } = this.#message
    const shorter =
      hopsLeft > 1 ? find(hopsLeft - 1, { avoid: this.#avoid, firstHop: isReachable }) : undefined
    return shorter ?? find(hopsLeft, { avoid: this.#avoid, firstHop: this.#isLinked })
  }

  #siblingLinkedTo(clusterId: string): string | undefined {
    const linked = this.#ports.linkState?.siblingsLinkedTo(clusterId) ?? []
    return linked.length === 0 ? undefined : this.#sibling((nodeId) => linked.includes(nodeId))
  }

  #byPathVector(): NextHop | undefined {
    let avoidClusters = this.#message.visited
    let avoidNodes = this.#message.visitedNodes
    let first: { readonly outcome: PlanStepOutcome; readonly path: readonly string[] } | undefined
    for (let tried = 0; tried < PATHS_TRIED_MAX; tried++) {
      const route = this.#ports.selectRoute(this.#message.target, avoidClusters, avoidNodes)
      if (route === undefined) break
      const { metrics, nextHop, path, via } = route
      const fault = this.#faultOf(path, metrics.hop_count + Number(via !== undefined))
      const nodeId = this.#peerOfRoute(route)
      if (fault === undefined && nodeId !== undefined)
        return this.#choose('path_vector', path, nodeId)
      first ??= { outcome: fault ?? 'no_peer', path }
      // Try another route. One through the same neighbour or the same sibling node would fail in
      // the same way.
      if (via !== undefined) avoidNodes = [...avoidNodes, via]
      else if (nextHop !== this.#message.target) avoidClusters = [...avoidClusters, nextHop]
      else break
    }
    return this.#refuse('path_vector', first?.outcome ?? 'no_path', first?.path)
  }

  /**
   * Returns the node to send to for a route. It prefers the node that announced the route, if that
   * node is linked, and otherwise takes any linked node of the next cluster.
   */
  #peerOfRoute({ nextHop, source, via }: OfferedRoute): string | undefined {
    if (via !== undefined) return this.#sibling((nodeId) => nodeId === via)
    return (
      bestPeer(
        this.#ports.connectedPeers(nextHop),
        (nodeId) => nodeId === source && this.#isUnvisited(nodeId),
      ) ?? this.#linkedPeer(nextHop)
    )
  }

  #byGraph(): NextHop | undefined {
    const { hopsLeft, target } = this.#message
    const find: FindPath = (hops, conditions) =>
      this.#ports.graph.findOptimalPath(this.#clusterId, target, hops, conditions)
    const path = find(hopsLeft, { avoid: this.#avoid, firstHop: this.#isLinked })
    if (path === undefined) return this.#refuseWithoutPath('graph', find, this.#isLinked)
    const fault = this.#faultOf(path, path.length - 1)
    if (fault !== undefined) return this.#refuse('graph', fault, path)
    return this.#choose('graph', path, this.#linkedPeer(path[1] as string) as string)
  }

  #byDirectLink(): NextHop | undefined {
    const { target } = this.#message
    const nodeId = this.#linkedPeer(target)
    if (nodeId === undefined) return this.#refuse('peer', 'not_linked')
    const path = [this.#clusterId, target]
    return this.#avoid.has(target)
      ? this.#refuse('peer', 'visited', path)
      : this.#choose('peer', path, nodeId)
  }

  /**
   * Sends the message through a hub. This applies only to messages that originate in this cluster,
   * because others would bounce between hubs.
   */
  #byHub(): NextHop | undefined {
    if (this.#ports.hub === undefined) return undefined
    const { hopsLeft, target, visited, visitedNodes } = this.#message
    const hub = this.#ports.hub(visitedNodes)
    if (visited.length > 0) return this.#refuse('hub', 'visited')
    if (hub === undefined) return this.#refuse('hub', 'not_linked')
    const path = [this.#clusterId, hub.clusterId, target]
    return path.length - 1 > hopsLeft
      ? this.#refuse('hub', 'over_budget', path)
      : this.#choose('hub', path, hub.nodeId)
  }

  /** As a last resort, picks a neighbour that may know a route. */
  #byFallback(): NextHop | undefined {
    if (!this.#usesFallback) return this.#refuse('fallback', 'switched_off')
    let first: Neighbor | undefined
    for (const neighbor of this.#ports.neighbors()) {
      const { clusterId, nodeId } = neighbor
      if (clusterId === this.#clusterId || this.#avoid.has(clusterId)) continue
      if (!this.#isUnvisited(nodeId)) continue
      if (first === undefined || compareNeighbors(neighbor, first) < 0) first = neighbor
    }
    if (first !== undefined)
      return this.#choose('fallback', [this.#clusterId, first.clusterId], first.nodeId)
    // In a large cluster, not every node is linked to a border node or receives its routes. Another
    // node of the cluster may be, so try one at the cost of a hop.
    const mayAsk = this.#message.hopsLeft > 1 && this.#ports.hasUnlinkedSiblings?.() === true
    const sibling = mayAsk ? this.#sibling(() => true) : undefined
    return sibling === undefined
      ? this.#refuse('fallback', 'no_neighbor')
      : this.#choose('fallback', [this.#clusterId, this.#message.target], sibling)
  }

  #choose(step: PlanStepName, path: readonly string[], nodeId: string): NextHop {
    this.#steps.push({ step, outcome: 'chosen', path })
    return { path, nodeId }
  }

  #refuse(step: PlanStepName, outcome: PlanStepOutcome, path: readonly string[] = []): undefined {
    this.#steps.push({ step, outcome, path })
  }

  /**
   * Records why a search found no path. It searches again without conditions, and reports what is
   * wrong with the path found that way.
   */
  #refuseWithoutPath(
    step: PlanStepName,
    find: FindPath,
    isReachable: (clusterId: string) => boolean,
  ): undefined {
    const path = find(UNLIMITED_HOPS, {})
    if (path === undefined) return this.#refuse(step, 'no_path')
    const outcome = isReachable(path[1] as string) ? 'over_budget' : 'no_peer'
    return this.#refuse(step, this.#faultOf(path, 0) ?? outcome, path)
  }

  #faultOf(path: readonly string[], hops: number): PlanStepOutcome | undefined {
    if (path[0] !== this.#clusterId) return 'path_mismatch'
    if (path.length < 2) return 'already_local'
    if (path.some((clusterId) => this.#avoid.has(clusterId))) return 'visited'
    return hops > this.#message.hopsLeft ? 'over_budget' : undefined
  }

  /** Returns the best linked node of a cluster that has not had the message yet. */
  #linkedPeer(clusterId: string): string | undefined {
    return bestPeer(this.#ports.connectedPeers(clusterId), (nodeId) => this.#isUnvisited(nodeId))
  }

  #sibling(isEligible: (nodeId: string) => boolean): string | undefined {
    return bestPeer(
      this.#ports.connectedPeers(this.#clusterId),
      (nodeId) => isEligible(nodeId) && this.#isUnvisited(nodeId),
    )
  }

  #isUnvisited(nodeId: string): boolean {
    return !this.#message.visitedNodes.includes(nodeId)
  }
}

function compareNeighbors(a: Neighbor, b: Neighbor): number {
  return compareCodePoints(a.clusterId, b.clusterId) || compareCodePoints(a.nodeId, b.nodeId)
}

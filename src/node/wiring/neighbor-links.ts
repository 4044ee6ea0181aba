/** The linked nodes that are alive, and how good the links to each cluster are. */
import type { Catalog, LinkMetrics, Peers } from '../../fabric/index.ts'
import type { Settings } from '../../settings/index.ts'

export interface Neighbor {
  readonly nodeId: string
  readonly clusterId: string
}

export interface NeighborLinksDeps {
  readonly nodeId: string
  readonly settings: Pick<Settings, 'clusterId' | 'fabricRouteLinkCosts'>
  readonly catalog: Catalog
  readonly peers: Peers
  /**
   * False for a neighbour that was found dead: its link may stay open for a while, and leads
   * nowhere.
   */
  isAlive(nodeId: string): boolean
}

export class NeighborLinks {
  /** What the operator says of the links to each cluster. */
  costs: Settings['fabricRouteLinkCosts']
  readonly isAlive: (nodeId: string) => boolean
  readonly #deps: NeighborLinksDeps

  constructor(deps: NeighborLinksDeps) {
    this.#deps = deps
    this.costs = deps.settings.fabricRouteLinkCosts
    this.isAlive = deps.isAlive
  }

  clusterOf(id: string): string | undefined {
    const { catalog, nodeId, peers, settings } = this.#deps
    if (id === nodeId) return settings.clusterId
    return (
      peers.sender.clusterOf(id) ??
      catalog.node(id)?.cluster_id ??
      peers.directory.node(id)?.cluster_id
    )
  }

  /** @param cluster default: of any */
  *connectedPeers(cluster?: string): Generator<Neighbor> {
    for (const nodeId of this.#deps.peers.sender.connected()) {
      const clusterId = this.clusterOf(nodeId)
      const isWanted = clusterId !== undefined && (cluster ?? clusterId) === clusterId
      if (isWanted && this.isAlive(nodeId)) yield { nodeId, clusterId }
    }
  }

  /**
   * Of the best links to a cluster, as measured or as the operator says; undefined: there are none.
   */
  linkMetrics(cluster: string): LinkMetrics | undefined {
    const links = this.#deps.peers.sender
    let roundTripMs: number | undefined
    let reliability: number | undefined
    for (const { nodeId } of this.connectedPeers(cluster)) {
      reliability = Math.max(reliability ?? 0, links.deliveryRatio(nodeId) ?? 1)
      const measured = links.roundTripMs(nodeId)
      if (measured !== undefined && (roundTripMs === undefined || measured < roundTripMs))
        roundTripMs = measured
    }
    if (reliability === undefined) return undefined
    const known = this.costs[cluster]
    return {
      // Nothing better is known of one way than half of the round trip.
      latency_ms: known?.latency_ms ?? coarseLatencyMs((roundTripMs ?? 0) / 2),
      bandwidth_mbps: known?.bandwidth_mbps ?? null,
      // In hundredths, for the same reason as latency goes in steps.
      reliability_score: known?.reliability_score ?? Math.round(reliability * 100) / 100,
      cost_score: known?.cost_score ?? 0,
    }
  }
}

/**
 * Measurements vary, routes must not: steps of 1 ms up to 10 ms, of 10 ms up to 100 ms, of 100 ms
 * above. Links of about the same latency are equal, so that traffic can be spread over them.
 */
function coarseLatencyMs(ms: number): number {
  if (ms < 10) return Math.round(ms)
  const step = ms < 100 ? 10 : 100
  return Math.round(ms / step) * step
}

/** The linked nodes that are alive, and the quality of the links to each cluster. */
import type { Catalog, Peers } from '../../../cluster/fabric/index.ts'
import type { Settings } from '../../../core/settings/index.ts'
import type { LinkMetrics } from '../../../federation/routing/index.ts'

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
   * Returns false for a neighbour that was declared dead. Its link may stay open for a while, but
   * is useless.
   */
  isAlive(nodeId: string): boolean
}

export class NeighborLinks {
  /** The link costs that the operator configured for each cluster. */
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

  /** @param cluster Yields only the peers in this cluster. Default: all clusters. */
  *connectedPeers(cluster?: string): Generator<Neighbor> {
    for (const nodeId of this.#deps.peers.sender.connected()) {
      const clusterId = this.clusterOf(nodeId)
      const isWanted = clusterId !== undefined && (cluster ?? clusterId) === clusterId
      if (isWanted && this.isAlive(nodeId)) yield { nodeId, clusterId }
    }
  }

  /**
   * Returns the metrics of the best links to a cluster, as measured or as configured by the
   * operator. Returns undefined if there is no link.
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
      // Half the round-trip time is the best available estimate of one-way latency.
      latency_ms: known?.latency_ms ?? coarseLatencyMs((roundTripMs ?? 0) / 2),
      bandwidth_mbps: known?.bandwidth_mbps ?? null,
      // Rounded to hundredths to keep routes stable, just as latency is rounded to steps.
      reliability_score: known?.reliability_score ?? Math.round(reliability * 100) / 100,
      cost_score: known?.cost_score ?? 0,
    }
  }
}

/**
 * Rounds a latency so that routes stay stable although measurements vary. The steps are 1 ms up to
 * 10 ms, 10 ms up to 100 ms, and 100 ms above that. Links with similar latency then count as equal,
 * so traffic can be spread over them.
 */
function coarseLatencyMs(ms: number): number {
  if (ms < 10) return Math.round(ms)
  const step = ms < 100 ? 10 : 100
  return Math.round(ms / step) * step
}

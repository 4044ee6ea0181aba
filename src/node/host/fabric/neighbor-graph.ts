/**
 * The graph of neighbouring clusters, built from this node's own links. It is measured while the
 * node runs, and is monitored together with the link-state routing map if there is one.
 */

import type { Catalog, ProbeRecord } from '../../../cluster/fabric/index.ts'
import type { Env } from '../../../core/base/index.ts'
import {
  FederationGraph,
  GraphMonitor,
  type LinkState,
  PathInvalidation,
  PathRouter,
} from '../../../federation/routing/index.ts'
import { GraphSources, type GraphSourcesDeps } from './graph-sources.ts'
import type { NeighborLinks } from './neighbor-links.ts'

export interface NeighborGraphDeps extends Omit<GraphSourcesDeps, 'clock'> {
  readonly env: Env
  readonly catalog: Catalog
  readonly neighbors: NeighborLinks
  /** Returns the link-state map of all clusters, or undefined if link-state routing is disabled. */
  map(): LinkState['map'] | undefined
}

/**
 * The defaults for a link between clusters that has not been measured yet. The values are those of
 * the Python implementation.
 */
const UNMEASURED_LATENCY_MS = 5
const LINK_BANDWIDTH_MBPS = 1000
const LINK_RELIABILITY = 0.99

export class NeighborGraph {
  readonly paths: PathRouter
  readonly monitor: GraphMonitor
  readonly #deps: NeighborGraphDeps
  readonly #own: string
  readonly #graph = new FederationGraph()
  readonly #sources: GraphSources

  constructor(deps: NeighborGraphDeps) {
    const { catalog, env, nodeId, settings } = deps
    const { clusterId: own } = settings
    const graph = this.#graph
    this.#deps = deps
    this.#own = own
    graph.addNode({ nodeId: own, maxCapacity: settings.connectionsMax })
    // Round-trip times vary, so not every measurement should trigger a search for new paths.
    const invalidation = new PathInvalidation(env.clock, graph)
    const paths = new PathRouter(env.clock, graph, invalidation)
    this.paths = paths
    this.#sources = new GraphSources({ ...deps, clock: env.clock })
    // Other nodes of a cluster have links that this node does not know about.
    const hasAllLinks = (clusterId: string): boolean =>
      clusterId === own && catalog.nodes({ clusterId }).every(({ node_id: id }) => id === nodeId)
    this.monitor = new GraphMonitor({
      env,
      graph,
      invalidation,
      sources: this.#sources.sources,
      fullestGraph: () => deps.map() ?? { graph, paths, hasAllLinks },
    })
  }

  /** Called when a link to a node of the cluster is established. */
  connected(clusterId: string): void {
    const { neighbors, settings } = this.#deps
    // An additional link to the same cluster must not reset the measurements.
    if (clusterId === this.#own || this.#graph.edge(this.#own, clusterId) !== undefined) return
    this.#graph.addNode({ nodeId: clusterId, maxCapacity: settings.connectionsMax })
    this.#graph.addEdge(this.#own, clusterId, {
      latencyMs: neighbors.linkMetrics(clusterId)?.latency_ms || UNMEASURED_LATENCY_MS,
      bandwidthMbps: LINK_BANDWIDTH_MBPS,
      reliabilityScore: LINK_RELIABILITY,
    })
  }

  /** Called when the link to a node was lost, or the node was declared dead. */
  connectionLost(nodeId: string, clusterId: string): void {
    this.#sources.forget(nodeId)
    const [remaining] = this.#deps.neighbors.connectedPeers(clusterId)
    if (clusterId !== this.#own && remaining === undefined) this.#graph.removeNode(clusterId)
  }

  /** Records the result of a probe of a linked node. */
  probed(record: ProbeRecord): void {
    this.#sources.probed(record)
  }
}

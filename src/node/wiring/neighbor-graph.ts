/**
 * The clusters next door, as a graph: what the links themselves show. It is measured while the node
 * runs, and watched together with the map of link-state routing where there is one.
 */
import type { Env } from '../../base/index.ts'
import {
  type Catalog,
  FederationGraph,
  GraphMonitor,
  type LinkState,
  PathInvalidation,
  PathRouter,
  type ProbeRecord,
} from '../../fabric/index.ts'
import { GraphSources, type GraphSourcesDeps } from './graph-sources.ts'
import type { NeighborLinks } from './neighbor-links.ts'

export interface NeighborGraphDeps extends Omit<GraphSourcesDeps, 'clock'> {
  readonly env: Env
  readonly catalog: Catalog
  readonly neighbors: NeighborLinks
  /** What link-state routing knows of all clusters; undefined: it is switched off. */
  map(): LinkState['map'] | undefined
}

/** Of a link between clusters before anything was measured; the Python implementation's figures. */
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
    // Round trips vary: not every measurement is worth a search for other paths.
    const invalidation = new PathInvalidation(env.clock, graph)
    const paths = new PathRouter(env.clock, graph, invalidation)
    this.paths = paths
    this.#sources = new GraphSources({ ...deps, clock: env.clock })
    // Other nodes of a cluster have links this one does not hear of.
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

  /** A link to a node of the cluster was made. */
  connected(clusterId: string): void {
    const { neighbors, settings } = this.#deps
    // A further link to the same cluster does not undo what was measured.
    if (clusterId === this.#own || this.#graph.edge(this.#own, clusterId) !== undefined) return
    this.#graph.addNode({ nodeId: clusterId, maxCapacity: settings.connectionsMax })
    this.#graph.addEdge(this.#own, clusterId, {
      latencyMs: neighbors.linkMetrics(clusterId)?.latency_ms || UNMEASURED_LATENCY_MS,
      bandwidthMbps: LINK_BANDWIDTH_MBPS,
      reliabilityScore: LINK_RELIABILITY,
    })
  }

  /** The link to a node was lost, or leads nowhere. */
  connectionLost(nodeId: string, clusterId: string): void {
    this.#sources.forget(nodeId)
    const [remaining] = this.#deps.neighbors.connectedPeers(clusterId)
    if (clusterId !== this.#own && remaining === undefined) this.#graph.removeNode(clusterId)
  }

  /** A probe of a linked node has ended. */
  probed(record: ProbeRecord): void {
    this.#sources.probed(record)
  }
}

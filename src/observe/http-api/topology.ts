/**
 * Builds the topology responses. They are computed only from the nodes and edges that this node
 * sees, plus its graph of the clusters.
 */
import type {
  HealthStatus,
  RoutingPaths,
  Topology,
  TopologyAnalysis,
  TopologyCluster,
  TopologyNode,
} from '../../core/wire/index.ts'
import { type GraphMeasures, measureGraph } from './graph-measures.ts'
import type { FederationView, GraphView } from './views.ts'

/** A graph and its metrics at one point in time. */
export interface MeasuredGraph {
  readonly graph: GraphView
  readonly measures: GraphMeasures
  /** When the graph was measured, in Unix seconds. */
  readonly measuredAt: number
  readonly federation: FederationView | undefined
}

/** The maximum number of articulation points to list in a response. */
const ARTICULATION_POINTS_MAX = 100
/**
 * Below this clustering coefficient, a network of more than two nodes has few ways to route around
 * a lost link.
 */
const CLUSTERING_LOW = 0.3

export function measured(
  graph: GraphView,
  now: number,
  federation?: FederationView,
): MeasuredGraph {
  const ids = graph.nodes.map(({ node_id }) => node_id)
  const measures = measureGraph(ids, pairs(graph))
  return {
    graph,
    measures: graph.partial ? ofPartOfGraph(measures) : measures,
    measuredAt: now,
    federation,
  }
}

/**
 * Keeps only the metrics that are valid for a partially known graph, which are the counts of known
 * nodes and edges. Unknown links could shorten any path or connect any components.
 */
function ofPartOfGraph({ edges, nodes }: GraphMeasures): GraphMeasures {
  return {
    nodes,
    edges,
    components: null,
    diameter: null,
    averagePathLength: null,
    clustering: null,
    articulationPoints: [],
  }
}

export function topologyBody({ federation, graph, measures, measuredAt }: MeasuredGraph): Topology {
  return {
    summary: {
      total_nodes: graph.nodes.length,
      total_edges: measures.edges,
      graph_diameter: measures.diameter,
      clustering_coefficient: measures.clustering,
    },
    nodes: graph.nodes,
    edges: graph.edges,
    clusters: clustersOf(graph.nodes),
    snapshot_timestamp: measuredAt,
    ...(federation && { federation: federation.graph }),
  }
}

export function routingPathsBody({ measures }: MeasuredGraph): RoutingPaths {
  const average = measures.nodes <= 1 ? 0 : measures.averagePathLength
  return {
    total_paths: measures.edges,
    average_path_length: average,
    path_efficiency: average === null ? null : Math.max(0, 100 - 15 * average),
    redundant_paths:
      measures.components === null
        ? null
        : Math.max(0, measures.edges - (measures.nodes - measures.components)),
  }
}

export function topologyAnalysisBody({
  federation,
  graph,
  measures,
}: MeasuredGraph): TopologyAnalysis {
  const { articulationPoints, clustering, diameter } = measures
  return {
    cluster_connectivity: graph.nodes,
    network_health: networkHealth(measures),
    topology_score:
      diameter === null || clustering === null
        ? null
        : Math.max(0, 100 - 10 * diameter - 20 * Math.max(0, 1 - clustering)),
    recommendations: [
      ...recommendations(measures),
      ...(federation?.suggestions ?? []).map(({ description }) => description),
    ],
    articulation_points: articulationPoints.slice(0, ARTICULATION_POINTS_MAX),
    ...(federation && { suggestions: federation.suggestions, graph_monitor: federation.status }),
  }
}

/**
 * Rates the network by its links. Several nodes without any link are `degraded`. A single node has
 * no links to rate, so it is `unavailable`.
 */
function networkHealth({ edges, nodes }: GraphMeasures): HealthStatus {
  if (edges > 0) return 'healthy'
  return nodes > 1 ? 'degraded' : 'unavailable'
}

function recommendations({
  articulationPoints,
  clustering,
  components,
  edges,
  nodes,
}: GraphMeasures): string[] {
  const list: string[] = []
  if (edges === 0 && nodes > 1)
    list.push(
      `${nodes} nodes are known, but none of them are linked: check that they can reach one another.`,
    )
  else if (components !== null && components > 1)
    list.push(`The network is split into ${components} parts: check the links between them.`)
  if (clustering !== null && clustering < CLUSTERING_LOW && nodes > 2) {
    list.push(
      `Few neighbours of a node are linked to each other (${clustering.toFixed(2)}): more links would provide more routes around a failed node.`,
    )
  }
  const [first] = articulationPoints
  if (first !== undefined) {
    const others = articulationPoints.length - 1
    list.push(
      `Losing ${first}${others > 0 ? `, or one of ${others} others,` : ''} would split the network: add a link around it.`,
    )
  }
  return list
}

function clustersOf(nodes: readonly TopologyNode[]): Record<string, TopologyCluster> {
  const members = Map.groupBy(nodes, ({ cluster_id }) => cluster_id)
  return Object.fromEntries(
    [...members].map(([cluster_id, of]) => {
      const scores = of.map(({ health_score }) => health_score).filter((score) => score !== null)
      const mean =
        scores.length === 0 ? null : scores.reduce((sum, score) => sum + score, 0) / scores.length
      return [
        cluster_id,
        { cluster_id, node_count: of.length, health_score: mean, status: worst(of) },
      ]
    }),
  )
}

/**
 * Derives a cluster's status from its nodes. It is healthy only if all nodes are healthy, and
 * unavailable only if all are unavailable.
 */
function worst(nodes: readonly TopologyNode[]): HealthStatus {
  const is = (status: HealthStatus) => (node: TopologyNode) => node.status === status
  if (nodes.every(is('healthy'))) return 'healthy'
  if (nodes.every(is('unavailable'))) return 'unavailable'
  return nodes.some(is('critical')) ? 'critical' : 'degraded'
}

function* pairs({ edges }: GraphView): Generator<readonly [string, string]> {
  for (const { source, target } of edges) yield [source, target]
}

/**
 * The federation graph holds the clusters and the links between them, with their costs.
 *
 * An edge has two directions, which may have different metrics but are added and removed together.
 * Nothing expires by itself: the code that adds nodes and edges must also remove them.
 */
import type { GraphStatistics } from '../../../core/wire/index.ts'
import { COST_MAX, GRAPH_EDGES_MAX, GRAPH_NODES_MAX } from './constants.ts'
import {
  type EdgeSample,
  edgeWeight,
  type GraphEdge,
  type GraphNode,
  isEdgeUsable,
  isNodeUsable,
  nodeWeight,
  UNMEASURED,
  withSample,
} from './elements.ts'
import type { Arcs } from './shortest-path.ts'

/** The input for adding a node. Omitted fields default to those of a healthy, idle node. */
type NewGraphNode = Pick<GraphNode, 'nodeId'> & Partial<GraphNode>

/** The input for adding one direction of an edge. */
export type EdgeMetrics = Pick<GraphEdge, 'latencyMs' | 'bandwidthMbps' | 'reliabilityScore'> &
  Partial<GraphEdge>

/** Restricts the edges that a search may use. */
export interface ArcFilter {
  /** Nodes that must not be entered. */
  readonly avoid?: ReadonlySet<string>
  /** Edges not to be used in either direction. */
  readonly without?: EdgeSet
  /** Returns true if the path's first hop may go to this neighbour. */
  readonly firstHop?: (nodeId: string) => boolean
}

/** A set of undirected edges. */
export interface EdgeSet {
  has(a: string, b: string): boolean
}

/** A node with the cost and usability that a search needs. */
export interface NodeState {
  readonly node: GraphNode
  readonly weight: number
  readonly usable: boolean
}

/** One direction of an edge, with the cost and usability that a search needs. */
export interface EdgeState {
  readonly edge: GraphEdge
  readonly weight: number
  readonly usable: boolean
}

/**
 * A change of a node or of one direction of an edge. `before` is undefined for an addition, and
 * `after` is undefined for a removal. New nodes are not reported, because no path changes until a
 * node gets its first edge. A node's edges are removed before the node itself.
 */
export type GraphChange =
  | { readonly kind: 'node'; readonly before: NodeState; readonly after: NodeState | undefined }
  | {
      readonly kind: 'edge'
      readonly before: EdgeState | undefined
      readonly after: EdgeState | undefined
    }

interface NodeRecord {
  state: NodeState
  /** The outgoing edges, keyed by their target node. */
  readonly edges: Map<string, EdgeRecord>
}

interface EdgeRecord {
  state: EdgeState
  readonly target: NodeRecord
}

const NODE_DEFAULTS: Omit<GraphNode, 'nodeId'> = {
  maxCapacity: 1_000,
  currentLoad: 0,
  healthScore: 1,
  processingLatencyMs: 1,
}

const EDGE_DEFAULTS = {
  currentUtilization: 0,
  packetLossRate: 0,
  jitterMs: 0,
  costFactor: 1,
  sampleCount: 0,
  measured: UNMEASURED,
}

export class FederationGraph {
  readonly #nodes = new Map<string, NodeRecord>()
  /** The number of undirected edges. */
  #edgeCount = 0
  #version = 0
  #refusedTotal = 0
  readonly #observers: ((change: GraphChange) => void)[] = []

  /**
   * A counter that increases whenever a change could make a different path the best one. A cached
   * path is valid as long as the version is unchanged.
   */
  get version(): number {
    return this.#version
  }

  /** The number of additions refused because the graph was full. */
  get refusedTotal(): number {
    return this.#refusedTotal
  }

  /** Adds or replaces a node. Returns false if the graph is full. */
  addNode(given: NewGraphNode): boolean {
    const node: GraphNode = { ...NODE_DEFAULTS, ...given }
    const record = this.#nodes.get(node.nodeId)
    if (record !== undefined) {
      this.#setNode(record, node)
      return true
    }
    if (this.#nodes.size >= GRAPH_NODES_MAX) {
      this.#refusedTotal++
      return false
    }
    this.#version++
    this.#nodes.set(node.nodeId, { state: stateOfNode(node), edges: new Map() })
    return true
  }

  /** Updates a node's metrics. Returns false if the node is unknown. */
  updateNode(nodeId: string, metrics: Partial<Omit<GraphNode, 'nodeId'>>): boolean {
    const record = this.#nodes.get(nodeId)
    if (record === undefined) return false
    this.#setNode(record, { ...record.state.node, ...metrics })
    return true
  }

  /** Removes a node and its edges. Returns false if the node is unknown. */
  removeNode(nodeId: string): boolean {
    const record = this.#nodes.get(nodeId)
    if (record === undefined) return false
    for (const neighbor of [...record.edges.keys()]) this.removeEdge(nodeId, neighbor)
    this.#nodes.delete(nodeId)
    this.#version++
    this.#notify({ kind: 'node', before: record.state, after: undefined })
    return true
  }

  /**
   * Adds or replaces an edge. `there` holds the metrics from `a` to `b`, and `back` those of the
   * reverse direction if they differ. Returns false if the two ends are the same node, an end is
   * unknown, or the graph is full.
   */
  addEdge(a: string, b: string, there: EdgeMetrics, back: EdgeMetrics = there): boolean {
    const source = this.#nodes.get(a)
    const target = this.#nodes.get(b)
    if (source === undefined || target === undefined || a === b) return false
    if (!source.edges.has(b)) {
      if (this.#edgeCount >= GRAPH_EDGES_MAX) {
        this.#refusedTotal++
        return false
      }
      this.#edgeCount++
    }
    this.#putEdge(source, target, there)
    this.#putEdge(target, source, back)
    return true
  }

  /** Applies a measurement to both directions of an edge. Returns false if the edge is unknown. */
  updateEdge(a: string, b: string, sample: EdgeSample): boolean {
    const there = this.#edge(a, b)
    const back = this.#edge(b, a)
    if (there === undefined || back === undefined) return false
    this.#setEdge(there, withSample(there.state.edge, sample))
    this.#setEdge(back, withSample(back.state.edge, sample))
    return true
  }

  /** Removes both directions of an edge. Returns false if the edge is unknown. */
  removeEdge(a: string, b: string): boolean {
    const there = this.#edge(a, b)
    const back = this.#edge(b, a)
    if (there === undefined || back === undefined) return false
    back.target.edges.delete(b)
    there.target.edges.delete(a)
    this.#edgeCount--
    this.#version++
    this.#notify({ kind: 'edge', before: there.state, after: undefined })
    this.#notify({ kind: 'edge', before: back.state, after: undefined })
    return true
  }

  node(nodeId: string): GraphNode | undefined {
    return this.#nodes.get(nodeId)?.state.node
  }

  edge(sourceId: string, targetId: string): GraphEdge | undefined {
    return this.#edge(sourceId, targetId)?.state.edge
  }

  *nodes(): Generator<GraphNode> {
    for (const { state } of this.#nodes.values()) yield state.node
  }

  /** Yields both directions of every edge. */
  *edges(): Generator<GraphEdge> {
    for (const { edges } of this.#nodes.values())
      for (const { state } of edges.values()) yield state.edge
  }

  neighborsOf(nodeId: string): Iterable<string> {
    return this.#nodes.get(nodeId)?.edges.keys() ?? []
  }

  isHealthy(nodeId: string): boolean {
    return this.#nodes.get(nodeId)?.state.usable === true
  }

  /** Returns true if the edge is usable in the direction from `sourceId` to `targetId`. */
  isUsable(sourceId: string, targetId: string): boolean {
    return this.#edge(sourceId, targetId)?.state.usable === true
  }

  /**
   * Returns the arcs available to a search from `source`, which are the usable edges to healthy
   * nodes. An arc costs the weight of its edge plus that of the node it enters.
   */
  arcs(source: string, { avoid, firstHop, without }: ArcFilter): Arcs {
    return (nodeId, visit) => {
      const from = this.#nodes.get(nodeId)
      if (from === undefined) return
      for (const [next, { state, target }] of from.edges) {
        if (!state.usable || !target.state.usable) continue
        if (avoid?.has(next) === true || without?.has(nodeId, next) === true) continue
        if (nodeId === source && firstHop?.(next) === false) continue
        visit(next, state.weight + target.state.weight)
      }
    }
  }

  /** Calls `observer` after every later change of a node or an edge. */
  observe(observer: (change: GraphChange) => void): void {
    this.#observers.push(observer)
  }

  statistics(): Omit<GraphStatistics, 'cache_statistics' | 'path_computations'> {
    let healthy = 0
    let usable = 0
    for (const [nodeId, { edges, state }] of this.#nodes) {
      if (state.usable) healthy++
      for (const [neighbor, edge] of edges) {
        const isUsable = edge.state.usable || this.isUsable(neighbor, nodeId)
        if (nodeId < neighbor && isUsable) usable++
      }
    }
    const total = this.#nodes.size
    return {
      total_nodes: total,
      healthy_nodes: healthy,
      total_edges: this.#edgeCount,
      usable_edges: usable,
      // The statistics format has separate node types for hubs, but in this graph every node is a
      // cluster.
      node_types: { cluster: total, local_hub: 0, regional_hub: 0, global_hub: 0 },
      average_connectivity: (2 * this.#edgeCount) / Math.max(1, total),
      health_ratio: healthy / Math.max(1, total),
      usability_ratio: usable / Math.max(1, this.#edgeCount),
    }
  }

  #edge(sourceId: string, targetId: string): EdgeRecord | undefined {
    return this.#nodes.get(sourceId)?.edges.get(targetId)
  }

  #setNode(record: NodeRecord, node: GraphNode): void {
    const before = record.state
    const after = stateOfNode(node)
    record.state = after
    if (after.weight !== before.weight || after.usable !== before.usable) this.#version++
    this.#notify({ kind: 'node', before, after })
  }

  #setEdge(record: EdgeRecord, edge: GraphEdge): void {
    const before = record.state
    const after = stateOfEdge(edge)
    record.state = after
    if (after.weight !== before.weight || after.usable !== before.usable) this.#version++
    this.#notify({ kind: 'edge', before, after })
  }

  #putEdge(source: NodeRecord, target: NodeRecord, metrics: EdgeMetrics): void {
    const sourceId = source.state.node.nodeId
    const targetId = target.state.node.nodeId
    const edge: GraphEdge = { ...EDGE_DEFAULTS, ...metrics, sourceId, targetId }
    const known = source.edges.get(targetId)
    if (known !== undefined) {
      this.#setEdge(known, edge)
      return
    }
    this.#version++
    const state = stateOfEdge(edge)
    source.edges.set(targetId, { state, target })
    this.#notify({ kind: 'edge', before: undefined, after: state })
  }

  #notify(change: GraphChange): void {
    for (const observer of this.#observers) observer(change)
  }
}

function stateOfNode(node: GraphNode): NodeState {
  const weight = cost(nodeWeight(node))
  return { node, weight, usable: weight < Number.POSITIVE_INFINITY && isNodeUsable(node) }
}

function stateOfEdge(edge: GraphEdge): EdgeState {
  const weight = cost(edgeWeight(edge))
  return { edge, weight, usable: weight < Number.POSITIVE_INFINITY && isEdgeUsable(edge) }
}

/**
 * Converts a weight to a finite, non-negative cost that a search can add up. NaN and excessive
 * weights become Infinity, which makes the node or edge unusable.
 */
function cost(weight: number): number {
  return weight <= COST_MAX ? Math.max(0, weight) : Number.POSITIVE_INFINITY
}

/**
 * Computes metrics of an undirected network graph: how far apart its nodes are, how tightly they
 * are connected, and which nodes would split it if they failed.
 *
 * Distances come from one breadth-first search per node, in O(nodes · edges). Components and
 * articulation points come from base/collections/articulation-points.ts, in O(nodes + edges).
 */
import { type AdjacencyLists, adjacencyLists, articulation } from '../../core/base/index.ts'

export interface GraphMeasures {
  readonly nodes: number
  /**
   * The number of distinct unordered node pairs that are connected by an edge. Self-loops are not
   * counted.
   */
  readonly edges: number
  /** The number of connected components, or null if not all edges are known. */
  readonly components: number | null
  /**
   * The longest of all shortest paths, in hops. It is null if the graph is too large to search
   * exhaustively.
   */
  readonly diameter: number | null
  /**
   * The mean number of hops between connected nodes, measured from the first
   * {@link PATH_SOURCES_MAX} nodes. It is null if no two nodes are connected.
   */
  readonly averagePathLength: number | null
  /**
   * The average clustering coefficient: the mean over all nodes of (links among neighbours) /
   * (pairs of neighbours). A node with fewer than two neighbours counts as 0. It is null if there
   * are too many pairs to check.
   */
  readonly clustering: number | null
  /** The nodes whose removal would split the graph, in input order. */
  readonly articulationPoints: readonly string[]
}

const PATH_SOURCES_MAX = 30
/**
 * The work limit for a measurement. It corresponds to a few tens of milliseconds on the event loop.
 */
const STEPS_MAX = 2_000_000

export function measureGraph(
  ids: readonly string[],
  pairs: Iterable<readonly [string, string]>,
): GraphMeasures {
  const { neighbors, edges } = adjacencyLists(ids, pairs)
  const count = neighbors.length
  const exact = count * (count + 2 * edges) <= STEPS_MAX
  const sources = exact ? count : Math.min(count, PATH_SOURCES_MAX)
  let diameter = 0
  let hops = 0
  let joined = 0
  const distances = new Int32Array(count)
  for (let source = 0; source < sources; source++) {
    const reached = breadthFirst(neighbors, source, distances)
    for (const node of reached) {
      const distance = distances[node] as number
      if (distance > diameter) diameter = distance
      if (source < PATH_SOURCES_MAX) hops += distance
    }
    if (source < PATH_SOURCES_MAX) joined += reached.length - 1
  }
  const { components, points } = articulation(neighbors)
  return {
    nodes: count,
    edges,
    components,
    diameter: exact ? diameter : null,
    averagePathLength: joined === 0 ? null : hops / joined,
    clustering: clustering(neighbors),
    articulationPoints: ids.filter((_, node) => points.has(node)),
  }
}

/**
 * Runs a breadth-first search. It fills `distances`, using -1 for unreachable nodes, and returns
 * the nodes that were reached, starting with the source.
 */
function breadthFirst(neighbors: AdjacencyLists, source: number, distances: Int32Array): number[] {
  distances.fill(-1)
  distances[source] = 0
  const queue = [source]
  for (const node of queue) {
    for (const next of neighbors[node] as readonly number[]) {
      if (distances[next] !== -1) continue
      distances[next] = (distances[node] as number) + 1
      queue.push(next)
    }
  }
  return queue
}

function clustering(neighbors: AdjacencyLists): number | null {
  if (neighbors.length === 0) return 0
  if (neighbors.reduce((steps, { length: degree }) => steps + degree ** 2, 0) > STEPS_MAX)
    return null
  const sets = neighbors.map((list) => new Set(list))
  let sum = 0
  for (const list of neighbors) {
    const degree = list.length
    if (degree < 2) continue
    let links = 0
    for (let at = 0; at < degree; at++) {
      const near = sets[list[at] as number] as Set<number>
      for (let other = at + 1; other < degree; other++) if (near.has(list[other] as number)) links++
    }
    sum += links / ((degree * (degree - 1)) / 2)
  }
  return sum / neighbors.length
}

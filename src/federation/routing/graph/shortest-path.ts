/**
 * Computes exact shortest paths under a limit on the number of edges.
 *
 * Dijkstra's algorithm settles each node once, at its lowest cost. That is wrong under a hop limit,
 * because the cheapest path to a node may use up the hops that the rest of the path needs. Here a
 * label is a pair (node, hops), and a more expensive path to a node is kept as long as it has fewer
 * hops than every cheaper one (label setting for the resource-constrained shortest path: Joksch
 * 1966; Desrochers, Soumis 1988).
 *
 * The result depends only on the graph, not on the order in which its arcs are enumerated. The
 * frontier is ordered by (cost, node, hops), and among equal paths to a node the one found first is
 * kept.
 */
import { heapPop, heapPush } from '../../../core/base/index.ts'

/**
 * Calls `visit` once for each target of an arc that leaves `node`. The cost that it passes must be
 * finite and non-negative.
 */
export type Arcs = (node: string, visit: (target: string, cost: number) => void) => void

export interface CheapestPath {
  /** The nodes on the path, including its source and target. */
  readonly path: readonly string[]
  readonly cost: number
}

interface Label {
  readonly node: string
  readonly cost: number
  readonly hops: number
  /** The order in which the label was created. It breaks ties between labels of the same node. */
  readonly order: number
  readonly parent: Label | undefined
}

/** The cheapest path of at most `hopsMax` edges. */
export function shortestPath(
  arcs: Arcs,
  source: string,
  target: string,
  hopsMax: number,
): CheapestPath | undefined {
  const frontier: Label[] = []
  /** For each node, an array whose element h is the lowest cost of a path with at most h hops. */
  const leastCosts = new Map<string, Float64Array>()
  let order = 0

  /**
   * Records a path to a node. Returns false if a known path is at least as good in both hops and
   * cost.
   */
  function improves(node: string, hops: number, cost: number): boolean {
    let costs = leastCosts.get(node)
    if (costs === undefined) {
      costs = new Float64Array(hopsMax + 1).fill(Number.POSITIVE_INFINITY)
      leastCosts.set(node, costs)
    }
    if ((costs[hops] as number) <= cost) return false
    for (let h = hops; h <= hopsMax && (costs[h] as number) > cost; h++) costs[h] = cost
    return true
  }

  function relax(node: string, cost: number, hops: number, parent: Label | undefined): void {
    if (improves(node, hops, cost))
      heapPush(frontier, { node, cost, hops, order: order++, parent }, isBefore)
  }

  relax(source, 0, 0, undefined)
  for (;;) {
    const label = heapPop(frontier, isBefore)
    if (label === undefined) return undefined
    const { cost, hops, node } = label
    if (node === target) return { path: pathOf(label), cost }
    const isOutdated = (leastCosts.get(node)?.[hops] as number) < cost
    if (!isOutdated && hops < hopsMax)
      arcs(node, (next, arcCost) => relax(next, cost + arcCost, hops + 1, label))
  }
}

function pathOf(label: Label): string[] {
  const path = new Array<string>(label.hops + 1)
  for (let at: Label | undefined = label; at !== undefined; at = at.parent) path[at.hops] = at.node
  return path
}

function isBefore(a: Label, b: Label): boolean {
  if (a.cost !== b.cost) return a.cost < b.cost
  if (a.node !== b.node) return a.node < b.node
  return a.hops === b.hops ? a.order < b.order : a.hops < b.hops
}

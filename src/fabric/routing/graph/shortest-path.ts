/**
 * Shortest paths with a limit on their number of edges, exactly.
 *
 * Dijkstra settles a node once, at its cheapest. Under a hop limit that is wrong, because the
 * cheapest way to a node may use up the hops that the rest of the way needs. Here a label is (node,
 * hops): a more expensive way to a node is kept as long as it has fewer hops than every cheaper one
 * (label setting for the resource-constrained shortest path: Joksch 1966; Desrochers, Soumis 1988).
 *
 * The result depends on the graph alone, not on the order in which its arcs are enumerated: the
 * frontier is ordered by (cost, node, hops), and of equal ways to a node the one found first stays.
 */
import { heapPop, heapPush } from '../../../base/index.ts'

/**
 * Calls `visit` for every arc that leaves `node`, once per target, with its cost: finite and not
 * negative.
 */
export type Arcs = (node: string, visit: (target: string, cost: number) => void) => void

export interface CheapestPath {
  /** From the source to the target, both included. */
  readonly path: readonly string[]
  readonly cost: number
}

interface Label {
  readonly node: string
  readonly cost: number
  readonly hops: number
  /** Order of creation; between labels of one node, the order in which they were found. */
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
  /** By node: the least cost of a way with at most so many hops. */
  const leastCosts = new Map<string, Float64Array>()
  let order = 0

  /** False when a way with no more hops that costs no more is known. */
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

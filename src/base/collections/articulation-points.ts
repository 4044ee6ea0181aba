/**
 * The connected parts of an undirected graph, and its articulation points.
 *
 * Tarjan's depth-first search (Hopcroft, Tarjan: "Efficient algorithms for graph manipulation",
 * 1973), O(nodes + edges).
 */

/** By number of a node: the numbers of its neighbours, each once and never its own. */
export type AdjacencyLists = readonly (readonly number[])[]

/**
 * Numbers the nodes in the order given. Pairs with an unknown end, pairs of a node with itself and
 * repetitions are left out.
 */
export function adjacencyLists(
  ids: readonly string[],
  pairs: Iterable<readonly [string, string]>,
): { readonly neighbors: AdjacencyLists; readonly edges: number } {
  const numberOf = new Map(ids.map((id, at) => [id, at]))
  const sets = ids.map(() => new Set<number>())
  let edges = 0
  for (const [a, b] of pairs) {
    const from = numberOf.get(a)
    const to = numberOf.get(b)
    if (from === undefined || to === undefined || from === to || sets[from]?.has(to)) continue
    sets[from]?.add(to)
    sets[to]?.add(from)
    edges++
  }
  return { neighbors: sets.map((set) => [...set]), edges }
}

/**
 * How many parts the graph has, and its articulation points: the nodes without which a part would
 * fall apart. Iterative, so that a long chain of nodes does not exhaust the stack.
 */
export function articulation(neighbors: AdjacencyLists): {
  readonly components: number
  readonly points: ReadonlySet<number>
} {
  const search = new DepthFirstSearch(neighbors)
  let components = 0
  for (let root = 0; root < neighbors.length; root++) if (search.from(root)) components++
  return { components, points: search.points }
}

class DepthFirstSearch {
  readonly points = new Set<number>()
  readonly #neighbors: AdjacencyLists
  /** When each node was reached; 0: it was not. */
  readonly #order: Int32Array
  /** The earliest node that each can reach without its parent. */
  readonly #low: Int32Array
  /** Which neighbour of each node is next. */
  readonly #next: Int32Array
  #time = 0

  constructor(neighbors: AdjacencyLists) {
    this.#neighbors = neighbors
    this.#order = new Int32Array(neighbors.length)
    this.#low = new Int32Array(neighbors.length)
    this.#next = new Int32Array(neighbors.length)
  }

  /** Visits the part that a node is in. False: it was visited already. */
  from(root: number): boolean {
    if (this.#order[root] !== 0) return false
    this.#reach(root)
    const path = [root]
    let rootChildren = 0
    while (path.length > 0) {
      const node = path.at(-1) as number
      const parent = path.at(-2)
      const child = this.#nextChild(node, parent)
      if (child !== undefined) {
        this.#reach(child)
        path.push(child)
        if (node === root) rootChildren++
        continue
      }
      path.pop()
      if (parent !== undefined) this.#leave(node, parent, root)
    }
    if (rootChildren > 1) this.points.add(root)
    return true
  }

  #reach(node: number): void {
    this.#time++
    this.#order[node] = this.#time
    this.#low[node] = this.#time
  }

  /** A neighbour that was not reached yet. */
  #nextChild(node: number, parent: number | undefined): number | undefined {
    const list = this.#neighbors[node] as readonly number[]
    for (let at = this.#next[node] as number; at < list.length; at++) {
      const other = list[at] as number
      if (other === parent) continue
      const reached = this.#order[other] as number
      if (reached === 0) {
        this.#next[node] = at + 1
        return other
      }
      this.#low[node] = Math.min(this.#low[node] as number, reached)
    }
    this.#next[node] = list.length
    return undefined
  }

  #leave(node: number, parent: number, root: number): void {
    const low = this.#low[node] as number
    this.#low[parent] = Math.min(this.#low[parent] as number, low)
    if (parent !== root && low >= (this.#order[parent] as number)) this.points.add(parent)
  }
}

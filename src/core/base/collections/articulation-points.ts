/**
 * Finds the connected components and the articulation points of an undirected graph.
 *
 * Uses Tarjan's depth-first search (Hopcroft, Tarjan: "Efficient algorithms for graph
 * manipulation", 1973), which takes O(nodes + edges).
 */

/**
 * The indexes of each node's neighbours, by node index. A list has no duplicates and never contains
 * the node itself.
 */
export type AdjacencyLists = readonly (readonly number[])[]

/**
 * Builds adjacency lists, numbering the nodes in the order of `ids`. Skips edges that name an
 * unknown node, self-loops and duplicate edges.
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
 * Returns the number of connected components and the articulation points: the nodes whose removal
 * would split a component. The search is iterative, so that a long chain of nodes does not overflow
 * the stack.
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
  /** The discovery time of each node, or 0 if the search has not reached it yet. */
  readonly #order: Int32Array
  /**
   * The low-link value of each node: the earliest discovery time that it can reach without using
   * the edge to its parent.
   */
  readonly #low: Int32Array
  /** For each node, the position in its adjacency list of the next neighbour to visit. */
  readonly #next: Int32Array
  #time = 0

  constructor(neighbors: AdjacencyLists) {
    this.#neighbors = neighbors
    this.#order = new Int32Array(neighbors.length)
    this.#low = new Int32Array(neighbors.length)
    this.#next = new Int32Array(neighbors.length)
  }

  /**
   * Visits the component that contains `root`. Returns false if that component has already been
   * visited.
   */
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

  /** Returns the next unvisited neighbour of `node`, or undefined if there is none left. */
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

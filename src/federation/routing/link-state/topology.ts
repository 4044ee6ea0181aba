/**
 * Builds the graph from all link-state views.
 *
 * Two clusters have an edge as long as any node of either cluster reports a link. One report is
 * enough, and a cluster has the links of all its nodes. Each direction uses the best metrics
 * reported by the nodes of its source cluster, or those of the other cluster if the source reports
 * none.
 */
import { FederationGraph } from '../graph/federation-graph.ts'
import type { Adjacencies, Adjacency } from './adjacency.ts'

export class Topology {
  readonly graph = new FederationGraph()

  /** The reported links, keyed by origin, then neighbour, then view. */
  readonly #reports = new Map<string, Map<string, Map<string, Adjacency>>>()
  /** How many views each cluster has. */
  readonly #viewsOf = new Map<string, number>()

  /** Replaces the links that the view `key` reports for the cluster `origin`. */
  replace(
    key: string,
    origin: string,
    before: Adjacencies | undefined,
    after: Adjacencies | undefined,
  ): void {
    const views =
      (this.#viewsOf.get(origin) ?? 0) + Number(after !== undefined) - Number(before !== undefined)
    if (views > 0) this.#viewsOf.set(origin, views)
    else this.#viewsOf.delete(origin)
    if (after !== undefined) this.#addNodeIfMissing(origin)
    for (const neighbor of before?.keys() ?? []) {
      if (after?.has(neighbor) === true) continue
      this.#removeReport(key, origin, neighbor)
      this.#updateEdge(origin, neighbor)
    }
    for (const [neighbor, adjacency] of after ?? []) {
      this.#addReport(key, origin, neighbor, adjacency)
      this.#updateEdge(origin, neighbor)
    }
    this.#removeIfIsolated(origin)
  }

  /** Keys of the views that report a link from `origin` to `neighbor`. */
  reportersOf(origin: string, neighbor: string): Iterable<string> {
    return this.#reportsOf(origin, neighbor)?.keys() ?? []
  }

  /**
   * Returns true if the cluster has advertised its own links, as opposed to only being mentioned by
   * other clusters.
   */
  hasAdvertised(clusterId: string): boolean {
    return this.#viewsOf.has(clusterId)
  }

  #reportsOf(origin: string, neighbor: string): ReadonlyMap<string, Adjacency> | undefined {
    return this.#reports.get(origin)?.get(neighbor)
  }

  #addReport(key: string, origin: string, neighbor: string, adjacency: Adjacency): void {
    const byNeighbor = this.#reports.get(origin) ?? new Map<string, Map<string, Adjacency>>()
    const byView = byNeighbor.get(neighbor) ?? new Map<string, Adjacency>()
    byView.set(key, adjacency)
    byNeighbor.set(neighbor, byView)
    this.#reports.set(origin, byNeighbor)
  }

  #removeReport(key: string, origin: string, neighbor: string): void {
    const byNeighbor = this.#reports.get(origin)
    const byView = byNeighbor?.get(neighbor)
    byView?.delete(key)
    if (byView?.size === 0) byNeighbor?.delete(neighbor)
    if (byNeighbor?.size === 0) this.#reports.delete(origin)
  }

  #addNodeIfMissing(nodeId: string): void {
    if (this.graph.node(nodeId) === undefined) this.graph.addNode({ nodeId })
  }

  #updateEdge(origin: string, neighbor: string): void {
    const there = best(this.#reportsOf(origin, neighbor))
    const back = best(this.#reportsOf(neighbor, origin))
    const either = there ?? back
    if (either === undefined) {
      this.graph.removeEdge(origin, neighbor)
      this.#removeIfIsolated(neighbor)
      return
    }
    this.#addNodeIfMissing(neighbor)
    this.graph.addEdge(origin, neighbor, (there ?? either).metrics, (back ?? either).metrics)
  }

  /** Removes a cluster that has neither views nor edges. */
  #removeIfIsolated(nodeId: string): void {
    if (
      !this.#viewsOf.has(nodeId) &&
      this.graph.neighborsOf(nodeId)[Symbol.iterator]().next().done === true
    )
      this.graph.removeNode(nodeId)
  }
}

function best(reports: ReadonlyMap<string, Adjacency> | undefined): Adjacency | undefined {
  let lowest: Adjacency | undefined
  for (const adjacency of reports?.values() ?? [])
    if (lowest === undefined || adjacency.weight < lowest.weight) lowest = adjacency
  return lowest
}

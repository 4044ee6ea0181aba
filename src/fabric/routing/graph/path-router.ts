/**
 * Finds paths through a federation graph, and measures the cost of searching.
 *
 * A search never changes the graph: it filters out what it must not use. A path found without
 * conditions answers every query whose conditions it happens to meet, so conditions cost a search
 * only where they matter.
 */
import type { Clock } from '../../../base/index.ts'
import { EQUAL_COST_TOLERANCE, PATH_HOPS_DEFAULT, PATH_HOPS_MAX } from './constants.ts'
import type { ArcFilter, EdgeSet, FederationGraph } from './federation-graph.ts'
import { PathCache } from './path-cache.ts'
import { conditionsKey, meetsConditions, type PathConditions } from './path-conditions.ts'
import type { PathInvalidation } from './path-invalidation.ts'
import { type CheapestPath, shortestPath } from './shortest-path.ts'

/** Clusters from the source to the target, both included. */
export type Path = readonly string[]

const EWMA = 0.1
const NO_CONDITIONS: PathConditions = {}

export class PathRouter {
  readonly #clock: Clock
  readonly #graph: FederationGraph
  readonly #cache: PathCache
  /** Without it, every change of the graph drops all cached paths, so that each answer is exact. */
  readonly #invalidation: PathInvalidation | undefined
  #requests = 0
  #successes = 0
  #searches = 0
  #searchesWithPath = 0
  #lastSearchMs = 0
  #averageSearchMs = 0

  constructor(clock: Clock, graph: FederationGraph, invalidation?: PathInvalidation) {
    this.#clock = clock
    this.#graph = graph
    this.#invalidation = invalidation
    this.#cache = invalidation?.cache ?? new PathCache(clock)
  }

  /** The cheapest path of at most `hopsMax` edges; of a node to itself, the node. */
  findOptimalPath(
    source: string,
    target: string,
    hopsMax: number = PATH_HOPS_DEFAULT,
    conditions: PathConditions = NO_CONDITIONS,
  ): Path | undefined {
    const limit = limitOf(hopsMax)
    this.#requests++
    const path =
      source === target ? [source] : this.#cheapest(source, target, limit, conditions)?.path
    if (path !== undefined) this.#successes++
    return path
  }

  /**
   * Up to `count` paths that share no edge: the cheapest, the cheapest without its edges, and so
   * on, as long as they cost no more than the first.
   */
  findEqualCostPaths(
    source: string,
    target: string,
    count: number,
    hopsMax: number = PATH_HOPS_DEFAULT,
    conditions: PathConditions = NO_CONDITIONS,
  ): readonly Path[] {
    const limit = limitOf(hopsMax)
    if (source === target) return [[source]]
    this.#requests++
    const first = this.#cheapest(source, target, limit, conditions)
    if (first === undefined) return []
    this.#successes++
    const paths: Path[] = [first.path]
    const costMax = first.cost + EQUAL_COST_TOLERANCE * Math.max(1, first.cost)
    const used = createUsedEdges()
    while (paths.length < count) {
      used.add(paths.at(-1) as Path)
      const next = this.#search(source, target, limit, { ...conditions, without: used })
      if (next === undefined || next.cost > costMax) break
      paths.push(next.path)
    }
    return paths
  }

  statistics() {
    return {
      graph_statistics: {
        ...this.#graph.statistics(),
        cache_statistics: this.#cache.statistics(),
        path_computations: this.#searchesWithPath,
      },
      routing_performance: {
        total_requests: this.#requests,
        successful_routes: this.#successes,
        success_rate: this.#successes / Math.max(1, this.#requests),
        /** Running mean over searches, answers from the cache left out. */
        average_computation_time_ms: this.#averageSearchMs,
      },
      algorithm_performance: {
        dijkstra_last_computation_ms: this.#lastSearchMs,
        /** Always 0: Dijkstra's algorithm finds all paths. */
        astar_last_computation_ms: 0,
      },
    }
  }

  #cheapest(
    source: string,
    target: string,
    hopsMax: number,
    conditions: PathConditions,
  ): CheapestPath | undefined {
    if (conditions.avoid?.has(target) === true) return undefined
    const best = this.#cachedOrFound(source, target, hopsMax, NO_CONDITIONS, '')
    if (best === undefined || meetsConditions(best.path, conditions)) return best
    const key = conditionsKey(this.#graph, source, conditions)
    return this.#cachedOrFound(source, target, hopsMax, conditions, key)
  }

  /** That there is no path is cached as well. */
  #cachedOrFound(
    source: string,
    target: string,
    hopsMax: number,
    conditions: PathConditions,
    key: string,
  ): CheapestPath | undefined {
    // The invalidation has dropped outdated paths already.
    const version = this.#invalidation === undefined ? this.#graph.version : 0
    const cached = this.#cache.get(source, target, hopsMax, key, version)
    if (cached !== undefined) return cached ?? undefined
    const found = this.#search(source, target, hopsMax, conditions)
    this.#cache.set(source, target, hopsMax, key, version, found ?? null)
    return found
  }

  #search(
    source: string,
    target: string,
    hopsMax: number,
    filter: ArcFilter,
  ): CheapestPath | undefined {
    if (!this.#graph.isHealthy(source) || !this.#graph.isHealthy(target)) return undefined
    const startedMs = this.#clock.monotonic()
    const found = shortestPath(this.#graph.arcs(source, filter), source, target, hopsMax)
    const tookMs = this.#clock.monotonic() - startedMs
    this.#lastSearchMs = tookMs
    this.#averageSearchMs =
      this.#searches === 0 ? tookMs : EWMA * tookMs + (1 - EWMA) * this.#averageSearchMs
    this.#searches++
    if (found !== undefined) this.#searchesWithPath++
    return found
  }
}

/** The edges of paths, in either direction. */
function createUsedEdges(): EdgeSet & { add(path: Path): void } {
  const ends = new Set<string>()
  return {
    add(path) {
      for (let i = 1; i < path.length; i++) ends.add(pair(path[i - 1] as string, path[i] as string))
    },
    has: (a, b) => ends.has(pair(a, b)),
  }
}

function pair(a: string, b: string): string {
  return a < b ? `${a}\0${b}` : `${b}\0${a}`
}

/** @throws RangeError below 1 */
function limitOf(hopsMax: number): number {
  if (!(hopsMax >= 1)) throw new RangeError('max_hops must be positive')
  return Math.min(Math.trunc(hopsMax), PATH_HOPS_MAX)
}

/**
 * Finds paths through a federation graph, and measures how long the searches take.
 *
 * A search never modifies the graph, but filters out what it must not use. A path found without
 * conditions answers every query whose conditions it happens to meet, so conditions cause an extra
 * search only when they affect the result.
 */
import type { Clock } from '../../../core/base/index.ts'
import { EQUAL_COST_TOLERANCE, PATH_HOPS_DEFAULT, PATH_HOPS_MAX } from './constants.ts'
import type { ArcFilter, EdgeSet, FederationGraph } from './federation-graph.ts'
import { PathCache } from './path-cache.ts'
import { conditionsKey, meetsConditions, type PathConditions } from './path-conditions.ts'
import type { PathInvalidation } from './path-invalidation.ts'
import { type CheapestPath, shortestPath } from './shortest-path.ts'

/** The clusters on a path, including its source and target. */
export type Path = readonly string[]

const EWMA = 0.1
const NO_CONDITIONS: PathConditions = {}

export class PathRouter {
  readonly #clock: Clock
  readonly #graph: FederationGraph
  readonly #cache: PathCache
  /**
   * Decides which cached paths to drop. If it is undefined, every change of the graph clears the
   * cache, so that every answer is exact.
   */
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

  /**
   * Returns the cheapest path with at most `hopsMax` edges. The path from a node to itself consists
   * of just that node.
   */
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
   * Returns up to `count` paths that share no edge. The first is the cheapest path, the second is
   * the cheapest that avoids the first one's edges, and so on for as long as they cost no more than
   * the first.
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
        /** The running mean over actual searches, excluding answers from the cache. */
        average_computation_time_ms: this.#averageSearchMs,
      },
      algorithm_performance: {
        dijkstra_last_computation_ms: this.#lastSearchMs,
        /** Always 0, because all paths are found with Dijkstra's algorithm and A* is not used. */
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

  /** Returns a cached result or runs a search. The absence of a path is cached too. */
  #cachedOrFound(
    source: string,
    target: string,
    hopsMax: number,
    conditions: PathConditions,
    key: string,
  ): CheapestPath | undefined {
    // With an invalidation, the version is held constant, because outdated paths have already been
    // dropped.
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

/** Creates a set of the edges that paths have used, regardless of direction. */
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

/**
 * Returns the hop limit as an integer, capped at `PATH_HOPS_MAX`.
 * @throws {RangeError} If `hopsMax` is below 1.
 */
function limitOf(hopsMax: number): number {
  if (!(hopsMax >= 1)) throw new RangeError('max_hops must be positive')
  return Math.min(Math.trunc(hopsMax), PATH_HOPS_MAX)
}

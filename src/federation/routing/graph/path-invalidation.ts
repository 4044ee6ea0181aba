/**
 * Decides which cached paths to drop in a graph that changes slightly all the time.
 *
 * A change is compared with the values at the time of the search rather than with the previous
 * measurement, so that many small steps add up to a significant one. If a node or edge got worse,
 * only the paths that use it are dropped. If it got better, it may benefit other paths too, so
 * paths that cost more than it does are also dropped, as are results without a path. After many
 * changes in a short time, the whole cache is cleared.
 *
 * A check costs O(cached paths · hops). An insignificant change leaves cached costs slightly wrong
 * until the path expires.
 */
import type { Clock } from '../../../core/base/index.ts'
import {
  type CacheManagerStatus,
  INVALIDATION_REASONS,
  type InvalidationReason,
} from '../../../core/wire/index.ts'
import { CACHE_CHECKS_MAX, COLLECTION_INTERVAL_MS, SIGNIFICANT_CHANGE } from './constants.ts'
import type { EdgeState, FederationGraph, GraphChange, NodeState } from './federation-graph.ts'
import { PathCache } from './path-cache.ts'
import type { CheapestPath } from './shortest-path.ts'

/** A significant change, with its size if it has one. */
interface SignificantChange {
  readonly reason: InvalidationReason
  readonly size: number | undefined
}

/**
 * Returns the significant change of an edge, or undefined if no cached path needs to be checked.
 */
function significantEdgeChange(
  before: EdgeState | undefined,
  after: EdgeState | undefined,
): SignificantChange | undefined {
  if (before === undefined) return { reason: 'edge_added', size: undefined }
  if (after === undefined) return { reason: 'edge_removed', size: undefined }
  if (!before.usable && !after.usable) return undefined
  const { edge: old } = before
  const { edge: now } = after
  const latency = Math.abs(now.latencyMs - old.latencyMs) / Math.max(1, old.latencyMs)
  if (latency > SIGNIFICANT_CHANGE.latency) return { reason: 'edge_latency_change', size: latency }
  const utilization = Math.abs(now.currentUtilization - old.currentUtilization)
  if (utilization > SIGNIFICANT_CHANGE.utilization)
    return { reason: 'edge_utilization_change', size: utilization }
  const reliability = Math.abs(now.reliabilityScore - old.reliabilityScore)
  if (reliability > SIGNIFICANT_CHANGE.reliability)
    return { reason: 'edge_reliability_change', size: reliability }
  return before.usable === after.usable
    ? undefined
    : { reason: 'edge_usability_change', size: undefined }
}

function significantNodeChange(before: NodeState, after: NodeState): SignificantChange | undefined {
  if (!before.usable && !after.usable) return undefined
  const health = Math.abs(after.node.healthScore - before.node.healthScore)
  if (health > SIGNIFICANT_CHANGE.health) return { reason: 'node_health_change', size: health }
  if (before.usable !== after.usable) return { reason: 'node_healthiness_change', size: undefined }
  const load =
    Math.abs(after.node.currentLoad - before.node.currentLoad) /
    Math.max(1, before.node.maxCapacity)
  return load > SIGNIFICANT_CHANGE.load ? { reason: 'node_load_change', size: load } : undefined
}

export class PathInvalidation {
  /** The cache of the paths found in the graph. */
  readonly cache: PathCache

  readonly #clock: Clock
  /**
   * The values at the time of the search for every node and edge that has changed since. There is
   * at most one entry for each.
   */
  readonly #nodesAtSearch = new Map<string, NodeState>()
  readonly #edgesAtSearch = new Map<string, EdgeState>()
  readonly #byReason = Object.fromEntries(
    INVALIDATION_REASONS.map((reason) => [reason, 0]),
  ) as Record<InvalidationReason, number>
  #invalidations = 0
  #pathsDropped = 0
  #lastReason: string | null = null
  #checks = 0
  #checksSinceMs = Number.NEGATIVE_INFINITY

  constructor(clock: Clock, graph: FederationGraph) {
    this.#clock = clock
    this.cache = new PathCache(clock)
    graph.observe((change) => {
      if (change.kind === 'node') this.#nodeChanged(change)
      else this.#edgeChanged(change)
    })
  }

  status(): CacheManagerStatus {
    return {
      invalidation_strategy: 'adaptive',
      invalidations_triggered: this.#invalidations,
      invalidations_by_reason: { ...this.#byReason },
      last_reason: this.#lastReason,
      paths_dropped: this.#pathsDropped,
      thresholds: {
        latency_change: SIGNIFICANT_CHANGE.latency,
        utilization_change: SIGNIFICANT_CHANGE.utilization,
        reliability_change: SIGNIFICANT_CHANGE.reliability,
        health_change: SIGNIFICANT_CHANGE.health,
        load_change: SIGNIFICANT_CHANGE.load,
      },
    }
  }

  #nodeChanged({ before: last, after }: GraphChange & { readonly kind: 'node' }): void {
    const { nodeId } = last.node
    if (after === undefined) {
      this.#nodesAtSearch.delete(nodeId)
      return
    }
    const before = this.#nodesAtSearch.get(nodeId) ?? last
    const significant = significantNodeChange(before, after)
    this.#nodesAtSearch.set(nodeId, significant === undefined ? before : after)
    if (significant === undefined) return
    this.#count(significant)
    const isWorse = hasWorsened(before, after)
    this.#invalidate((found) =>
      found === null ? !isWorse : !isWorse || found.path.includes(nodeId),
    )
  }

  #edgeChanged({ before: last, after }: GraphChange & { readonly kind: 'edge' }): void {
    const edge = (after ?? last)?.edge
    if (edge === undefined) return
    const { sourceId, targetId } = edge
    const key = `${sourceId}\0${targetId}`
    const before = this.#edgesAtSearch.get(key) ?? last
    const significant = significantEdgeChange(before, after)
    if (after === undefined) this.#edgesAtSearch.delete(key)
    else this.#edgesAtSearch.set(key, significant === undefined ? (before as EdgeState) : after)
    if (significant === undefined) return
    this.#count(significant)
    // An improved edge can only help paths that cost more than the edge itself, because a path over
    // it costs at least the edge's weight.
    const helpsAbove = hasWorsened(before, after) ? Number.POSITIVE_INFINITY : (after?.weight ?? 0)
    this.#invalidate((found) =>
      found === null
        ? Number.isFinite(helpsAbove)
        : found.cost > helpsAbove || usesEdge(found, sourceId, targetId),
    )
  }

  #count({ reason, size }: SignificantChange): void {
    this.#invalidations++
    this.#byReason[reason]++
    this.#lastReason = size === undefined ? reason : `${reason}_${size.toFixed(2)}`
  }

  #invalidate(isOutdated: (found: CheapestPath | null) => boolean): void {
    this.#pathsDropped += this.#hasManyChanges() ? this.cache.clear() : this.cache.drop(isOutdated)
  }

  #hasManyChanges(): boolean {
    const now = this.#clock.monotonic()
    if (now - this.#checksSinceMs >= COLLECTION_INTERVAL_MS) {
      this.#checksSinceMs = now
      this.#checks = 0
    }
    return ++this.#checks > CACHE_CHECKS_MAX
  }
}

type State = Pick<NodeState, 'usable' | 'weight'>

function hasWorsened(before: State | undefined, after: State | undefined): boolean {
  if (after === undefined) return true
  if (before === undefined) return false
  return before.usable === after.usable ? after.weight > before.weight : before.usable
}

function usesEdge({ path }: CheapestPath, sourceId: string, targetId: string): boolean {
  const at = path.indexOf(sourceId)
  return at !== -1 && path[at + 1] === targetId
}

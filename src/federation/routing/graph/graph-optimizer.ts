/**
 * Produces suggestions for operators on how to make the graph of clusters more robust. The
 * suggestions are never applied automatically.
 *
 * If some links of a cluster may be unknown, no suggestion is made that an unknown link could
 * invalidate. Articulation points are found with Tarjan's algorithm. A search costs O(nodes +
 * edges), which is a few milliseconds for a thousand clusters.
 */
import {
  adjacencyLists,
  articulation,
  type Cancel,
  type Env,
  type LogScope,
} from '../../../core/base/index.ts'
import {
  compareCodePoints,
  type GraphSuggestion,
  type OptimizerStatus,
  SUGGESTION_TYPES,
  type SuggestionType,
} from '../../../core/wire/index.ts'
import {
  EDGE_UTILIZATION_HIGH,
  NODE_UTILIZATION_HIGH,
  OPTIMIZATION_INTERVAL_MS,
  SUGGESTIONS_MAX,
} from './constants.ts'
import { nodeUtilization } from './elements.ts'
import type { FederationGraph } from './federation-graph.ts'

/** A graph as this node knows it, which may be incomplete. */
export interface KnownGraph {
  readonly graph: FederationGraph
  /** Returns true if the graph is certain to contain every link of the node. */
  readonly hasAllLinks: (nodeId: string) => boolean
}

/** The priority, benefit and cost that the protocol assigns to each kind of suggestion. */
const GRADES: Readonly<
  Record<
    SuggestionType,
    Pick<GraphSuggestion, 'priority' | 'estimated_improvement' | 'implementation_cost'>
  >
> = {
  add_redundant_connection: { priority: 1, estimated_improvement: 0.3, implementation_cost: 0.1 },
  add_parallel_connection: { priority: 2, estimated_improvement: 0.2, implementation_cost: 0.2 },
  load_balancing: { priority: 1, estimated_improvement: 0.4, implementation_cost: 0.3 },
  add_redundancy: { priority: 1, estimated_improvement: 0.5, implementation_cost: 0.4 },
}

/** Returns every suggestion for the graph, sorted by priority and then by name. */
function suggestionsFor({ graph, hasAllLinks }: KnownGraph): GraphSuggestion[] {
  const suggestions: GraphSuggestion[] = []
  const suggest = (
    optimization_type: SuggestionType,
    description: string,
    ...affected_nodes: readonly string[]
  ): void => {
    suggestions.push({
      optimization_type,
      ...GRADES[optimization_type],
      description,
      affected_nodes,
    })
  }
  const nodes = [...graph.nodes()].sort((a, b) => compareCodePoints(a.nodeId, b.nodeId))
  // In a graph of only two clusters, neither can have more than one neighbour.
  const neighborsWanted = Math.min(2, nodes.length - 1)
  for (const node of nodes) {
    const { nodeId } = node
    const neighbors = [...graph.neighborsOf(nodeId)]
    if (neighbors.length < neighborsWanted && hasAllLinks(nodeId)) {
      const only =
        neighbors[0] === undefined
          ? 'has no link to any other cluster'
          : `has a link to ${neighbors[0]} and to no other cluster`
      suggest('add_redundant_connection', `${nodeId} ${only}: link it to another one.`, nodeId)
    }
    const load = nodeUtilization(node)
    if (load > NODE_UTILIZATION_HIGH)
      suggest(
        'load_balancing',
        `${nodeId} is at ${percent(load)} of its capacity: move or add work elsewhere.`,
        nodeId,
      )
    for (const neighbor of neighbors) {
      const use = nodeId < neighbor ? utilizationOf(graph, nodeId, neighbor) : 0
      if (use > EDGE_UTILIZATION_HIGH) {
        suggest(
          'add_parallel_connection',
          `The link between ${nodeId} and ${neighbor} is at ${percent(use)} of its capacity: link more of their nodes.`,
          nodeId,
          neighbor,
        )
      }
    }
  }
  const ids = nodes.map(({ nodeId }) => nodeId)
  // Report single points of failure only if all links are known, because any unknown link could
  // provide another path.
  const splitting = ids.every(hasAllLinks) ? singlePointsOfFailure(graph, ids) : []
  for (const nodeId of splitting) {
    suggest(
      'add_redundancy',
      `Losing ${nodeId} would cut clusters off from each other: add a link around it.`,
      nodeId,
    )
  }
  return suggestions.sort((a, b) => a.priority - b.priority)
}

function singlePointsOfFailure(graph: FederationGraph, ids: readonly string[]): string[] {
  const { points } = articulation(adjacencyLists(ids, edgesOf(graph, ids)).neighbors)
  return ids.filter((_, at) => points.has(at))
}

function* edgesOf(
  graph: FederationGraph,
  ids: readonly string[],
): Generator<readonly [string, string]> {
  for (const id of ids)
    for (const neighbor of graph.neighborsOf(id)) if (id < neighbor) yield [id, neighbor]
}

/** Returns the utilisation of an edge's busier direction. */
function utilizationOf(graph: FederationGraph, a: string, b: string): number {
  return Math.max(
    graph.edge(a, b)?.currentUtilization ?? 0,
    graph.edge(b, a)?.currentUtilization ?? 0,
  )
}

function percent(part: number): string {
  return `${Math.round(part * 100)} %`
}

export class GraphOptimizer {
  readonly #env: Env
  readonly #currentGraph: () => KnownGraph
  readonly #log: LogScope
  readonly #byType = Object.fromEntries(SUGGESTION_TYPES.map((type) => [type, 0])) as Record<
    SuggestionType,
    number
  >
  #cancel: Cancel | undefined
  #lastAt: number | null = null
  #suggestions: readonly GraphSuggestion[] = []
  #totalFound = 0
  #searched: { readonly graph: FederationGraph; readonly version: number } | undefined

  /** @param currentGraph Returns the graph to search, which may be a different one on each call. */
  constructor(env: Env, currentGraph: () => KnownGraph) {
    this.#env = env
    this.#currentGraph = currentGraph
    this.#log = env.log.scope('fabric.federation')
  }

  start(): void {
    this.#cancel ??= this.#env.timers.every(OPTIMIZATION_INTERVAL_MS, () => this.#search())
  }

  stop(): void {
    this.#cancel?.()
    this.#cancel = undefined
  }

  /** Returns the suggestions for the current graph, most urgent first. */
  suggestions(): readonly GraphSuggestion[] {
    const { graph } = this.#currentGraph()
    if (this.#searched?.graph !== graph || this.#searched.version !== graph.version) this.#search()
    return this.#suggestions
  }

  status(): OptimizerStatus {
    return {
      optimization_status: {
        is_optimizing: this.#cancel !== undefined,
        last_optimization: this.#lastAt,
        optimization_interval: OPTIMIZATION_INTERVAL_MS / 1000,
      },
      optimization_history: {
        total_optimizations: this.#totalFound,
        optimizations_by_type: { ...this.#byType },
      },
      current_suggestions: this.#suggestions.length,
      suggestions_by_priority: Object.fromEntries(
        [1, 2, 3].map((priority) => [
          priority,
          this.#suggestions.filter((suggestion) => suggestion.priority === priority).length,
        ]),
      ),
    }
  }

  /** Recomputes the suggestions. Only those that were not among the previous ones are counted. */
  #search(): void {
    const { graph, hasAllLinks } = this.#currentGraph()
    this.#lastAt = this.#env.clock.wall()
    this.#searched = { graph, version: graph.version }
    const before = new Set(this.#suggestions.map(identityOf))
    const found = suggestionsFor({ graph, hasAllLinks })
    for (const suggestion of found) {
      if (before.has(identityOf(suggestion))) continue
      this.#totalFound++
      this.#byType[suggestion.optimization_type]++
      if (this.#log.debugOn)
        this.#log.debug(`suggestion ${suggestion.optimization_type}: ${suggestion.description}`)
    }
    if (found.length > SUGGESTIONS_MAX)
      this.#log.warn(
        `${found.length} suggestions for the graph of clusters; ${SUGGESTIONS_MAX} are kept`,
      )
    this.#suggestions = found.slice(0, SUGGESTIONS_MAX)
  }
}

function identityOf({ affected_nodes, optimization_type }: GraphSuggestion): string {
  return [optimization_type, ...affected_nodes].join('\0')
}

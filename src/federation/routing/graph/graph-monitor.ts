/**
 * Keeps the graph of clusters up to date while the node runs. It applies measurements
 * (metric-collector.ts), drops cached paths that are no longer valid (path-invalidation.ts), and
 * turns weak points into suggestions (graph-optimizer.ts).
 */
import type { Env } from '../../../core/base/index.ts'
import type {
  ClusterGraph,
  ClusterLink,
  ClusterNode,
  GraphMonitorStatus,
} from '../../../core/wire/index.ts'
import { type GraphEdge, type MeasuredMetric, nodeUtilization } from './elements.ts'
import type { FederationGraph } from './federation-graph.ts'
import { GraphOptimizer, type KnownGraph } from './graph-optimizer.ts'
import { MetricCollector, type MetricSource } from './metric-collector.ts'
import type { PathInvalidation } from './path-invalidation.ts'
import type { PathRouter } from './path-router.ts'

/** A graph with the router that finds paths through it. */
export interface RoutedGraph extends KnownGraph {
  readonly paths: Pick<PathRouter, 'statistics'>
}

export interface GraphMonitorDeps {
  readonly env: Env
  /** The graph that measurements are applied to. */
  readonly graph: FederationGraph
  /** The path invalidation of the router that searches `graph`. */
  readonly invalidation: PathInvalidation
  readonly sources: readonly MetricSource[]
  /** Returns the most complete graph currently available, which is searched for weak points. */
  readonly fullestGraph: () => RoutedGraph
}

export class GraphMonitor {
  readonly #deps: GraphMonitorDeps
  readonly #collector: MetricCollector
  readonly #optimizer: GraphOptimizer
  #startedAt: number | null = null
  #startedMs = 0
  #running = false

  constructor(deps: GraphMonitorDeps) {
    const { env, fullestGraph } = deps
    this.#deps = deps
    this.#collector = new MetricCollector(deps)
    this.#optimizer = new GraphOptimizer(env, fullestGraph)
  }

  start(): void {
    this.#running = true
    this.#startedAt = this.#deps.env.clock.wall()
    this.#startedMs = this.#deps.env.clock.monotonic()
    this.#collector.start()
    this.#optimizer.start()
  }

  stop(): void {
    this.#running = false
    this.#collector.stop()
    this.#optimizer.stop()
  }

  snapshot() {
    // Compute the suggestions first, because the status reports on them.
    const suggestions = this.#optimizer.suggestions()
    return {
      /** The most complete graph, with its measurements. */
      graph: this.#clusterGraph(),
      /** The suggestions for that graph, most urgent first. */
      suggestions,
      status: this.#status(),
    }
  }

  #clusterGraph(): ClusterGraph {
    const { graph: shown, hasAllLinks } = this.#deps.fullestGraph()
    return {
      clusters: Array.from(
        shown.nodes(),
        (node): ClusterNode => ({
          cluster_id: node.nodeId,
          healthy: shown.isHealthy(node.nodeId),
          health_score: node.healthScore,
          utilization: nodeUtilization(node),
          links_known: hasAllLinks(node.nodeId),
        }),
      ),
      links: Array.from(shown.edges())
        // Keep one direction of each edge, because both have the same samples.
        .filter(({ sourceId, targetId }) => sourceId < targetId)
        // Prefer the measured edge, because this node knows more about its own links than it
        // announces.
        .map((edge) =>
          linkOf(
            this.#deps.graph.edge(edge.sourceId, edge.targetId) ?? edge,
            shown.isUsable(edge.sourceId, edge.targetId),
          ),
        ),
    }
  }

  #status(): GraphMonitorStatus {
    return {
      monitoring_status: {
        is_monitoring: this.#running,
        uptime_seconds: this.#running
          ? (this.#deps.env.clock.monotonic() - this.#startedMs) / 1000
          : 0,
        start_time: this.#startedAt,
      },
      metrics_collector: this.#collector.status(),
      cache_manager: this.#deps.invalidation.status(),
      optimizer: this.#optimizer.status(),
      graph_statistics: this.#deps.fullestGraph().paths.statistics().graph_statistics,
    }
  }
}

function linkOf(edge: GraphEdge, usable: boolean): ClusterLink {
  const measured = (metric: MeasuredMetric): number | null =>
    edge.measured.has(metric) ? edge[metric] : null
  return {
    source: edge.sourceId,
    target: edge.targetId,
    usable,
    latency_ms: measured('latencyMs'),
    jitter_ms: measured('jitterMs'),
    packet_loss: measured('packetLossRate'),
    utilization: measured('currentUtilization'),
    samples: edge.sampleCount,
  }
}

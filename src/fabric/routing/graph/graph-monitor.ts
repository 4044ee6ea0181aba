/**
 * Keeps the graph of clusters up to date while the node runs: adds measurements
 * (metric-collector.ts), drops paths that are no longer valid (path-invalidation.ts), and turns
 * weak places into suggestions (graph-optimizer.ts).
 */
import type { Env } from '../../../base/index.ts'
import type {
  ClusterGraph,
  ClusterLink,
  ClusterNode,
  GraphMonitorStatus,
} from '../../../wire/index.ts'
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
  /** What is measured. */
  readonly graph: FederationGraph
  /** Of the router over it. */
  readonly invalidation: PathInvalidation
  readonly sources: readonly MetricSource[]
  /** The most complete graph at present, in which weak places are searched. */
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
    // Comes first: the status includes the suggestions for the present graph.
    const suggestions = this.#optimizer.suggestions()
    return {
      /** The largest graph, with its measurements. */
      graph: this.#clusterGraph(),
      /** For that graph, the most urgent first. */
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
        // The other direction has the same samples.
        .filter(({ sourceId, targetId }) => sourceId < targetId)
        // This node knows more of its own links than it announces.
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

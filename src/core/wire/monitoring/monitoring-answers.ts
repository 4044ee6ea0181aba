/**
 * Maps each monitoring path to the schema of its response body. This is the contract between a
 * node's HTTP service and its clients.
 *
 *     // { status: 'ok', federation_health: {…}, timestamp }
 *     type Body = MonitoringAnswer<'/health'>
 *
 * The service documents its routes with these schemas, and clients derive their types from them.
 * Recorded responses of the Python implementation are tested against them.
 */
import { type TSchema, Type } from 'typebox'
import { FreeObject } from '../codec/schema.ts'
import { linkStateBody } from './link-state.ts'
import * as monitoring from './monitoring.ts'
import {
  amount,
  count,
  list,
  mapOf,
  nullable,
  oneOf,
  optional,
  type ReadOnly,
  record,
  text,
  time,
} from './monitoring-fields.ts'
import * as parts from './monitoring-parts.ts'
import {
  logLine,
  logStatus,
  monitoringEndpoint,
  readiness,
  systemOverview,
} from './monitoring-tools.ts'

const ok = Type.Literal('ok')
const answer = <P extends Record<string, TSchema>>(members: P) =>
  record({ status: ok, ...members, timestamp: time })

/** The body of an error response, which accompanies the HTTP status. */
const monitoringError = record({
  status: Type.Literal('error'),
  message: text,
  /** The values that would have been accepted instead of the one given. */
  valid: optional(list(text)),
})
export type MonitoringError = ReadOnly<typeof monitoringError>

const systemAnswer = answer({
  system: oneOf(monitoring.MONITORED_SYSTEMS),
  metrics: nullable(monitoring.systemMetrics),
})
const readinessAnswer = record({ ...readiness.properties, timestamp: time })
const livenessAnswer = record({ live: Type.Literal(true), timestamp: time })
const explanationAnswer = answer({ name: text, explanation: FreeObject })
const index = { endpoints: list(monitoringEndpoint) }

export const monitoringAnswers = {
  '/': record({
    service: Type.Literal('MPREG Federation Monitoring'),
    version: text,
    federation_mode: monitoring.federationMode,
    cluster_id: text,
    monitoring_port: count,
    ...index,
    timestamp: time,
  }),
  '/endpoints': answer({ ...index, total_endpoints: count }),

  '/health': answer({ federation_health: monitoring.federationHealth }),
  '/health/summary': answer({ health_summary: monitoring.healthSummary }),
  '/health/clusters': answer({ clusters: mapOf(monitoring.clusterHealth), total_clusters: count }),
  '/health/clusters/{cluster_id}': answer({ cluster: monitoring.clusterHealth }),
  '/health/live': livenessAnswer,
  '/health/ready': readinessAnswer,
  '/livez': livenessAnswer,
  '/readyz': readinessAnswer,

  '/metrics': answer({
    federation_metrics: monitoring.federationMetrics,
    collection_info: monitoring.collectionInfo,
  }),
  '/metrics/performance': answer({
    performance: record({
      throughput: record({ requests_per_second: amount }),
      latency: record({ average_ms: amount, p95_ms: amount, p99_ms: nullable(amount) }),
      reliability: record({ error_rate_percent: amount, federation_efficiency_score: amount }),
      topology: record({
        cross_cluster_hops_average: amount,
        bottleneck_clusters: list(text),
        top_performing_clusters: list(text),
      }),
      trend: monitoring.trend,
    }),
  }),
  '/metrics/connections': answer({ connections: monitoring.connectionMetrics }),
  '/metrics/unified': answer({ unified_metrics: monitoring.unifiedMetrics }),
  '/metrics/rpc': systemAnswer,
  '/metrics/pubsub': systemAnswer,
  '/metrics/queue': systemAnswer,
  '/metrics/cache': systemAnswer,
  '/metrics/federation': systemAnswer,
  '/metrics/transport': answer({
    transport_health_snapshots: mapOf(monitoring.transportHealthSnapshot),
    /** The latest 100 results, oldest first. */
    correlation_results: list(monitoring.transportCorrelation),
  }),
  '/metrics/persistence': answer({ persistence_snapshots: parts.persistenceStatus }),
  '/metrics/timeseries': answer({
    metric: text,
    duration_hours: count,
    resolution_minutes: count,
    data_points: count,
    data: list(monitoring.timeseriesPoint),
  }),
  '/transport/endpoints': answer({ transport_endpoints: parts.transportEndpoints }),

  '/discovery/summary': answer({ summary_export: parts.summaryExportStatus }),
  '/discovery/cache': answer({
    resolver_cache: parts.resolverCacheStatus,
    summary_cache: optional(parts.summaryCacheStatus),
  }),
  '/discovery/policy': answer({ policy: parts.namespacePolicyStatus }),
  '/discovery/lag': answer({ lag: parts.discoveryLag }),
  '/dns/metrics': answer({ dns_gateway: parts.dnsGatewayStatus }),

  '/topology': answer({ topology: monitoring.topology }),
  '/topology/graph': record({
    status: ok,
    graph_data: record({
      nodes: list(monitoring.topologyNode),
      /** The number of edges. */
      edges: count,
      edge_list: optional(list(monitoring.topologyEdge)),
      timestamp: time,
    }),
    visualization_ready: Type.Boolean(),
  }),
  '/topology/paths': answer({ routing_paths: monitoring.routingPaths }),
  '/topology/analysis': answer({ analysis: monitoring.topologyAnalysis }),

  '/performance': answer({ performance_summary: monitoring.performanceSummary }),
  '/performance/bottlenecks': answer({ bottlenecks: monitoring.bottlenecks }),
  '/performance/trends': answer({ trends: monitoring.performanceTrends }),
  '/performance/clusters/{cluster_id}': answer({
    cluster_id: text,
    performance: monitoring.clusterPerformance,
  }),

  '/alerts': answer({
    active_alerts: list(monitoring.alert),
    alert_count: count,
    severity_breakdown: monitoring.severityBreakdown,
  }),
  '/alerts/history': answer({ alert_history: list(monitoring.alert), total_alerts: count }),
  '/alerts/acknowledge': record({ status: ok, message: text, alert_id: text, timestamp: time }),

  '/config': answer({ configuration: parts.configurationStatus }),
  '/config/policies': answer({ policies: parts.policyStatus }),
  '/config/validation': answer({ validation: parts.configurationValidation }),

  '/routing/trace': answer({
    destination: text,
    avoid_clusters: list(text),
    trace: parts.routeTrace,
  }),
  '/routing/metrics': answer({ route_metrics: parts.routeStatistics }),
  '/routing/link-state': answer({ link_state: linkStateBody }),

  '/explain/function': explanationAnswer,
  '/explain/route': explanationAnswer,
  '/explain/peer': explanationAnswer,
  '/explain/topic': explanationAnswer,
  '/explain/queue': explanationAnswer,
  '/systems': answer({ systems: list(systemOverview) }),
  /** Each system defines the shape of its own snapshot. */
  '/systems/{name}': answer({ system: systemOverview, snapshot: FreeObject }),
  /** The facts that `mpreg doctor` evaluates. The telemetry module declares their shape. */
  '/diagnosis': answer({ diagnosis: FreeObject }),
  '/log': answer({ log: logStatus }),
  '/log/lines': answer({ lines: list(logLine) }),
  '/timelines/{id}': answer({ id: text, events: list(monitoring.monitoringEvent) }),
} as const

/** A monitoring path whose response is JSON with a declared schema. */
export type MonitoringPath = keyof typeof monitoringAnswers
export type MonitoringAnswer<P extends MonitoringPath> = ReadOnly<(typeof monitoringAnswers)[P]>

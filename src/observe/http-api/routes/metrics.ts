/** `/metrics…` reports the activity and performance of the node's systems. */
import {
  type FederationMetrics,
  MONITORED_SYSTEMS,
  type MonitoredSystem,
  type UnifiedMetrics,
} from '../../../core/wire/index.ts'
import type { MonitorContext } from '../context.ts'
import { metricCatalogue } from '../prometheus/catalogue.ts'
import { EXPOSITION_TYPES, type ExpositionFormat, renderReadings } from '../prometheus/render.ts'
import type { MetricSources } from '../prometheus/sources.ts'
import { targetGroups } from '../prometheus/targets.ts'
import { type MonitorRoute, namesIn, queryText, TextAnswer } from '../route.ts'
import { answer, get } from './answer.ts'

/** The maximum number of transport request results in one response. */
const CORRELATIONS_MAX = 100

export function metricsRoutes(context: MonitorContext): MonitorRoute[] {
  const { views } = context
  return [
    get(
      '/metrics',
      'Federation metrics, as Prometheus text if the Accept header asks for it',
      ({ accept }) => {
        const format = expositionAsked(accept)
        if (format !== undefined) return exposition(context, format)
        const unified = views.unified()
        return answer(context, {
          federation_metrics: federationMetrics(unified),
          collection_info: unified.collection_info,
        })
      },
    ),
    get('/metrics/performance', 'Throughput, latency, reliability and hops', () =>
      answer(context, { performance: performance(context) }),
    ),
    get('/metrics/connections', 'Links to other nodes, by cluster', () =>
      answer(context, { connections: views.connections() }),
    ),
    get('/metrics/unified', 'Metrics of all systems in one body', () =>
      answer(context, { unified_metrics: views.unified() }),
    ),
    ...MONITORED_SYSTEMS.filter((system) => system !== 'federation').map((system) =>
      systemRoute(context, system),
    ),
    get('/metrics/transport', 'Health of the endpoints and the latest requests over them', () => {
      const { correlations, snapshots } = views.transport()
      return answer(context, {
        transport_health_snapshots: snapshots,
        correlation_results: correlations.slice(-CORRELATIONS_MAX),
      })
    }),
    get('/metrics/persistence', 'Stored data, and when it was last saved and restored', () =>
      answer(context, { persistence_snapshots: views.persistence?.() ?? { enabled: false } }),
    ),
    get('/transport/endpoints', 'Listeners and their ports', () =>
      answer(context, { transport_endpoints: views.endpoints() }),
    ),
  ]
}

/**
 * Returns the metrics routes that the Python implementation does not have. They come last in the
 * index.
 */
export function furtherMetricsRoutes(context: MonitorContext): MonitorRoute[] {
  return [
    systemRoute(context, 'federation'),
    {
      method: 'GET',
      path: '/metrics/prometheus',
      description:
        'All metrics as Prometheus text, or as OpenMetrics if the Accept header asks for it',
      reply: ({ accept }) => exposition(context, expositionAsked(accept) ?? 'prometheus'),
    },
    {
      method: 'GET',
      path: '/metrics/targets',
      description: "The nodes of this cluster, for Prometheus's HTTP service discovery",
      query: { cluster: 'The clusters to list instead, separated by commas' },
      async reply(request) {
        const { views } = context
        const { cluster_id: ownCluster, node_id: ownNodeId } = views.identity()
        const asked = namesIn(queryText(request, 'cluster') ?? '')
        // Prometheus sends its token to every target, and each node announces its own address.
        const clusters = asked.length > 0 ? asked : [ownCluster]
        const all = (await views.scrapedNodes?.()) ?? []
        const nodes = all.filter(({ clusterId }) => clusters.includes(clusterId))
        return targetGroups(nodes, { ownNodeId, scraperAddress: request.by.address })
      },
    },
  ]
}

const SYSTEM_TITLES: Readonly<Record<MonitoredSystem, string>> = {
  rpc: 'RPC',
  pubsub: 'Publish/subscribe',
  queue: 'Queue',
  cache: 'Cache',
  federation: 'Federation',
}

function systemRoute(context: MonitorContext, system: MonitoredSystem): MonitorRoute {
  return get(
    `/metrics/${system}`,
    `${SYSTEM_TITLES[system]} metrics; null if the node has no such system`,
    () => answer(context, { system, metrics: context.views.unified()[system] }),
  )
}

function federationMetrics({
  correlation_metrics: correlation,
  federation,
  overall_health: overall,
}: UnifiedMetrics): FederationMetrics {
  return {
    federation_system: {
      requests_per_second: federation?.requests_per_second ?? 0,
      average_latency_ms: federation?.average_latency_ms ?? 0,
      p95_latency_ms: federation?.p95_latency_ms ?? 0,
      error_rate_percent: federation?.error_rate_percent ?? 0,
      active_connections: federation?.active_connections ?? 0,
    },
    correlation_metrics: {
      total_cross_system_correlations: correlation.total_cross_system_correlations,
      federation_success_rate_percent: correlation.federation_success_rate_percent,
      cross_cluster_latency_p95_ms: correlation.cross_cluster_latency_p95_ms,
      federation_message_hops: correlation.federation_message_hops,
    },
    overall_health: {
      health_score: overall.health_score,
      status: overall.status,
      systems_healthy: overall.systems_healthy,
      systems_degraded: overall.systems_degraded,
      systems_critical: overall.systems_critical,
    },
  }
}

function performance({ views }: MonitorContext): object {
  const summary = views.performance()
  return {
    throughput: { requests_per_second: summary.requests_per_second },
    latency: {
      average_ms: summary.average_latency_ms,
      p95_ms: summary.p95_latency_ms,
      p99_ms: summary.p99_latency_ms,
    },
    reliability: {
      error_rate_percent: summary.error_rate_percent,
      federation_efficiency_score: summary.federation_efficiency_score,
    },
    topology: {
      cross_cluster_hops_average: summary.cross_cluster_hops_average,
      bottleneck_clusters: summary.bottleneck_clusters,
      top_performing_clusters: summary.top_performing_clusters,
    },
    trend: summary.recent_performance_trend,
  }
}

/**
 * Returns the exposition format that an `Accept` header asks for, or undefined if JSON should be
 * sent. A scraper names specific formats and versions, which a browser does not.
 */
function expositionAsked(accept: string): ExpositionFormat | undefined {
  if (/\bapplication\/openmetrics-text\b/i.test(accept)) return 'openmetrics'
  const isClassic = (type: string): boolean =>
    /\btext\/plain\s*;/i.test(type) && /\bversion\s*=\s*"?0\.0\.4\b/i.test(type)
  return accept.split(',').some(isClassic) ? 'prometheus' : undefined
}

function exposition(
  { requests, series, views }: MonitorContext,
  format: ExpositionFormat,
): TextAnswer {
  const sources: MetricSources = {
    figures: views.figures(),
    unified: views.unified(),
    clusters: views.clusters(),
    connections: views.connections(),
    transport: views.transport().snapshots,
    alerts: views.alerts?.active() ?? [],
    readiness: views.readiness(),
    identity: views.identity(),
    requests,
  }
  const readings = [
    ...metricCatalogue.map((metric) => ({ metric, samples: metric.read(sources) })),
    ...views.systems.flatMap((system) => system.metrics()),
  ]
  return new TextAnswer(200, EXPOSITION_TYPES[format], renderReadings(readings, format, series))
}

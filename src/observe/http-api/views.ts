/**
 * The interface that the monitoring service needs from a node: a set of read-only functions that
 * the node supplies.
 *
 * These functions are called while a request is waiting, so they return data that is already at
 * hand, with no network access and no scans of history. If a node lacks a feature (a queue, a DNS
 * gateway, link-state routing), it omits the function or returns undefined, and the service reports
 * that as the protocol specifies. If a function throws, that request gets a 500 and other requests
 * are unaffected.
 */
import type { Readable } from 'node:stream'
import type { LogLinesQuery, MetricReading, SystemSource } from '../../core/telemetry/index.ts'
import type {
  Alert,
  Bottlenecks,
  ClusterGraph,
  ClusterHealth,
  ClusterPerformance,
  ConnectionMetrics,
  DiscoveryLag,
  DnsGatewayStatus,
  FederationMode,
  GraphMonitorStatus,
  GraphSuggestion,
  LinkStateBody,
  LogChange,
  LogLine,
  LogStatus,
  MonitoringEvent,
  NamespacePolicyStatus,
  PerformanceSummary,
  PerformanceTrends,
  PersistenceStatus,
  Readiness,
  ResolverCacheStatus,
  RouteStatisticsBody,
  RouteTraceBody,
  SummaryCacheStatus,
  SummaryExportStatus,
  TimeseriesMetric,
  TimeseriesPoint,
  TopologyEdge,
  TopologyNode,
  TransportCorrelation,
  TransportEndpoints,
  TransportHealthSnapshot,
  UnifiedMetrics,
} from '../../core/wire/index.ts'
import type { NodeFigures } from './prometheus/figures.ts'
import type { ScrapedNode } from './prometheus/targets.ts'
import type { Asker } from './route.ts'

export interface MonitorViews {
  identity(): NodeIdentity
  readiness(): Readiness
  /** Returns the latest result of the unified monitor. */
  unified(): UnifiedMetrics
  /** Returns the clusters that this node knows, including its own, by id. */
  clusters(): Readonly<Record<string, ClusterHealth>>
  connections(): ConnectionMetrics
  transport(): TransportView
  endpoints(): TransportEndpoints
  /** Returns the fabric as a graph. Edges connect node ids, and each pair appears once. */
  graph(): GraphView
  /** Returns the graph of clusters, with the status and suggestions of the graph monitor. */
  federation?(): FederationView

  performance(): PerformanceSummary
  performanceTrends(): PerformanceTrends
  bottlenecks(): Omit<Bottlenecks, 'federation_bottlenecks'>
  /** Returns the performance of a cluster, or undefined if this node does not know it. */
  clusterPerformance(clusterId: string): ClusterPerformance | undefined
  /**
   * Returns the points of the last `hours` hours, oldest first. The array is empty if nothing has
   * been collected.
   */
  timeseries(metric: TimeseriesMetric, hours: number): readonly TimeseriesPoint[]
  /**
   * Returns the events for a correlation or tracking id in chronological order. The array is empty
   * if the id is unknown.
   */
  timeline(id: string): readonly MonitoringEvent[]
  /** The node's alerts. It is absent if no thresholds are monitored. */
  readonly alerts?: AlertViews

  configuration(): ConfigurationView
  persistence?(): PersistenceStatus
  discoverySummary?(): SummaryExportStatus
  discoveryCache?(): {
    readonly resolver_cache: ResolverCacheStatus
    readonly summary_cache: SummaryCacheStatus
  }
  discoveryPolicy?(): NamespacePolicyStatus
  discoveryLag?(): DiscoveryLag
  dns?(): DnsGatewayStatus

  routeTrace?(destination: string, avoid: readonly string[]): RouteTraceBody
  routeMetrics?(): RouteStatisticsBody
  /** Returns the link-state status, or undefined if link-state routing is off. */
  linkState?(): LinkStateBody | undefined

  readonly explain: ExplainViews
  readonly systems: readonly SystemView[]
  /** Returns the facts that `mpreg doctor` evaluates. */
  diagnosis(): object
  readonly log: LogViews
  /** Takes CPU profiles and heap snapshots. It is absent if the node cannot take them. */
  readonly evidence?: EvidenceViews
  /** Returns the counters that the Prometheus metrics read. */
  figures(): NodeFigures
  /** Lists the nodes for Prometheus. Unlike the other views, it may have to ask other nodes. */
  scrapedNodes?(): Promise<readonly ScrapedNode[]>
}

export interface NodeIdentity {
  /** The node's name. */
  readonly name: string
  readonly node_id: string
  readonly cluster_id: string
  readonly federation_mode: FederationMode
  /** The version of the MPREG software. */
  readonly version: string
}

export interface TransportView {
  /** The health snapshots by endpoint. */
  readonly snapshots: Readonly<Record<string, TransportHealthSnapshot>>
  /** The results of recent requests, oldest first. */
  readonly correlations: readonly TransportCorrelation[]
}

export interface GraphView {
  /**
   * Whether the links among other nodes are unknown. If so, overall connectivity cannot be
   * determined.
   */
  readonly partial?: boolean
  readonly nodes: readonly TopologyNode[]
  readonly edges: readonly TopologyEdge[]
}

export interface FederationView {
  readonly graph: ClusterGraph
  readonly suggestions: readonly GraphSuggestion[]
  readonly status: GraphMonitorStatus
}

export interface AlertViews {
  /** Returns the alerts that are firing and not acknowledged. */
  active(): readonly Alert[]
  /** Returns recent alerts, newest last. */
  history(): readonly Alert[]
  /** Acknowledges an alert. Returns false if no such alert is active. */
  acknowledge(
    alertId: string,
    by: Asker & { readonly note?: string | undefined },
  ): boolean | Promise<boolean>
}

/**
 * The status of the active settings and policies. Bridges, route policies, namespace rules and the
 * security policy all count as policies.
 */
export interface ConfigurationView {
  readonly policies_total: number
  /** The number of policies that are enabled and currently applicable. */
  readonly policies_active: number
  /**
   * A digest of the settings as they are displayed. It changes with the settings, but not when only
   * a secret changes, because a digest must not reveal secrets.
   */
  readonly version: string
  /** The time of the last change, in Unix seconds. */
  readonly last_update: number
  /** The number of changes in the settings file that take effect only after a restart. */
  readonly pending_changes: number
  readonly errors: readonly string[]
  readonly warnings: readonly string[]
}

/** The constraints that a call can put on a function besides its name. */
export interface FunctionQuestion {
  readonly version_constraint?: string
  readonly resources?: readonly string[]
  readonly function_id?: string
  readonly target_cluster?: string
}

/**
 * The built-in explanations. Each method returns what the node knows about the name, or undefined
 * if the name is unknown.
 */
export interface ExplainViews {
  /** Asks another node of the cluster, for a system that is switched off at this one. */
  elsewhere?(kind: string, name: string): Promise<object | undefined>
  function(
    name: string,
    question: FunctionQuestion,
    timeoutMs?: number,
  ): object | Promise<object> | undefined
  route(cluster: string, timeoutMs?: number): object | Promise<object> | undefined
  peer(nodeId: string): object | undefined
  topic(topic: string): object | undefined
}

/** The monitoring view of one of the node's systems. */
export interface SystemView {
  readonly name: string
  /** The kinds that the system can explain. `subject` says what the name in a query refers to. */
  readonly explains: readonly {
    readonly kind: string
    readonly subject: string
    readonly summary: string
  }[]
  isEnabled(): boolean
  snapshot(): unknown
  /** The source of the system's metrics, or undefined if the system is not measured. */
  readonly meter: SystemSource | undefined
  /** Explains a resource. Returns undefined if the name is unknown. */
  explain(kind: string, name: string): object | Promise<object> | undefined
  /** Returns the system's metrics, all read from one snapshot. */
  metrics(): readonly MetricReading[]
  /**
   * The metrics that the dashboard charts on a node's page, named without their common prefix. If
   * it is absent, all are charted.
   */
  readonly charts?: readonly string[] | undefined
}

export interface LogViews {
  status(): LogStatus
  /**
   * Changes the log settings. The level has already been validated. Unknown scopes are kept and
   * reported in `warnings`.
   */
  change(change: LogChange, by: Asker): LogStatus | Promise<LogStatus>
  /** Returns the most recent log lines, oldest first. */
  lines(query: LogLinesQuery): readonly LogLine[]
}

export interface EvidenceViews {
  /**
   * Records a CPU profile and resolves with it as JSON text.
   * @throws {EvidenceRefusedError} If a profile cannot be taken now.
   */
  cpuProfile(seconds: number, gone: AbortSignal): Promise<string>
  /**
   * Returns a heap snapshot as a stream of JSON.
   * @throws {EvidenceRefusedError} If a snapshot cannot be taken now.
   */
  heapSnapshot(gone: AbortSignal): Readable
}

/** The node's views for the monitoring service. Each value is read from its source on request. */

import type { MemberState } from '../../../cluster/fabric/index.ts'
import type { LogLevel } from '../../../core/base/index.ts'
import {
  bottlenecksView,
  clusterHealthMap,
  clusterPerformanceView,
  connectionMetrics,
  type KnownNode,
  type ProcessReading,
  performanceSummaryView,
  problemOfAlert,
  shellCommand,
} from '../../../core/telemetry/index.ts'
import type { HealthStatus, TopologyEdge, TopologyNode } from '../../../core/wire/index.ts'
import { type Discovery, discoverySystem } from '../../../federation/discovery/index.ts'
import { auditSystem } from '../../../observe/audit/system.ts'
import type { GraphView, MonitorViews } from '../../../observe/http-api/index.ts'
import type { Meters } from '../../../observe/recording/index.ts'
import type { NodeProblems, NodeTelemetry } from '../../diagnosis/index.ts'
import type { Fabric, RunningFabric } from '../../host/index.ts'
import { type LogSwitches, linesText } from '../common/log-switches.ts'
import type { MonitoredNode } from '../common/monitored-node.ts'
import { createEvidence } from '../profiles/evidence.ts'
import { withClusterVerdicts } from './cluster-verdicts.ts'
import { configurationView } from './configuration.ts'
import type { NodeManagement } from './management.ts'
import { telemetryStores } from './stores.ts'

export interface ViewsDeps {
  readonly node: MonitoredNode
  readonly running: RunningFabric
  readonly meters: Meters
  readonly telemetry: NodeTelemetry
  readonly log: LogSwitches
  readonly management: Pick<
    NodeManagement,
    'clusterOf' | 'explainElsewhere' | 'explainPeer' | 'scrapedNodes' | 'workTotals'
  >
  readonly problems: Pick<NodeProblems, 'acknowledge' | 'present' | 'problemOf' | 'refresh'>
}

export function nodeViews(deps: ViewsDeps): MonitorViews {
  const { management, meters, node, problems, running, telemetry } = deps
  const { fabric, host, nodeId } = running
  const { env, settings, systems } = host
  const { events, links } = meters
  const { monitor, performance } = telemetry
  const { clusterId, name, federationConfig } = settings
  const { api: discovery } = systems.of(discoverySystem)
  const { clock } = env
  const { startedAt } = node

  return {
    identity: () => ({
      name,
      node_id: nodeId,
      cluster_id: clusterId,
      federation_mode: federationConfig.federationMode,
      version: node.version,
    }),
    readiness: () => readinessOf(deps),
    scrapedNodes: management.scrapedNodes,
    unified() {
      problems.refresh()
      return monitor.metrics()
    },
    clusters() {
      problems.refresh()
      return withClusterVerdicts(
        clusterHealthMap(links.links(), clusterId, clock.wall(), knownNodes(fabric)),
        problems.present(),
        { ownCluster: clusterId, clusterOf: (id) => management.clusterOf(id) },
      )
    },
    connections: () => connectionMetrics(links.links()),
    // Requests over links are tracked in aggregate, not individually.
    transport: () => ({ snapshots: links.endpoints(), correlations: [] }),
    endpoints() {
      const { assignments, last_updated } = node.endpoints()
      return { last_updated: last_updated ?? 0, assignments }
    },
    graph: () => graphOf(deps),
    federation: () => fabric.routing.snapshot().monitor,

    performance: () => performanceSummaryView(monitor, performance),
    performanceTrends: () => performance.trends(),
    bottlenecks: () => bottlenecksView(monitor, performance),
    clusterPerformance: (id) => clusterPerformanceView(monitor, performance, id),
    timeseries: (metric, hours) => monitor.timeseries(metric, hours),
    timeline: (id) => events.story(id),
    alerts: alertViews(deps),

    configuration: () =>
      configurationView(
        node.settings.current,
        Math.max(node.settings.changedAt ?? startedAt, discovery?.policyAppliedAt() ?? 0),
        host.visibility.policy,
      ),
    ...(discovery && discoveryViews(discovery)),
    ...(systems.paths as Partial<MonitorViews>),

    routeTrace: (destination, avoid) => ({
      ...fabric.routing.explain(destination, avoid),
      refused_announcements: fabric.routing
        .refusedAnnouncements(destination)
        .map(({ count, detail, last_at, reason }) => ({ reason, detail, count, last_at })),
    }),
    routeMetrics: () => fabric.routing.routes.table.statistics(),
    linkState: () => fabric.routingOnDemand.ifCreated?.linkState?.status(),
    explain: {
      ...node.explain,
      function: (name, question, timeoutMs) =>
        node.explain.ask('function', name, { ...question, timeoutMs }),
      route: (cluster, timeoutMs) => node.explain.ask('route', cluster, { timeoutMs }),
      peer: (id) => management.explainPeer(id),
      elsewhere: (kind, name) => management.explainElsewhere(kind, name),
    },
    systems: systems.views,
    diagnosis: () => node.diagnosis(),
    log: logViews(deps),
    evidence: createEvidence(env.log.scope('fabric.monitoring')),
    figures: () => figuresOf(deps, startedAt),
  }
}

function logViews({ log, running }: ViewsDeps): MonitorViews['log'] {
  const { systems } = running.host
  return {
    status: () => log.status(),
    async change({ debug_scopes: debugScopes, level, seconds }, by) {
      const before = log.lasting
      const wanted = { level: level as LogLevel | undefined, debugScopes }
      if (seconds === undefined) log.change(wanted)
      else log.changeFor(seconds * 1000, wanted)
      const record = logRecord(before, log)
      await systems.of(auditSystem).api?.record({ ...by, outcome: 'done', ...record })
      return log.status()
    },
    lines: log.log.lines,
  }
}

function readinessOf({ node, running }: ViewsDeps): ReturnType<MonitorViews['readiness']> {
  const isRunning = node.isRunning()
  const isDrained = running.host.drain.isOn
  let accepting = `listening as ${running.nodeId}`
  if (!isRunning) accepting = 'starting or stopping'
  else if (isDrained) accepting = 'drained, until mpreg node undrain or a restart'
  const { hasRoom } = node.workers
  const { threads, waiting } = node.workers.snapshot()
  const refusing = hasRoom ? '' : '; no more are taken'
  const workers = `${threads} threads, ${waiting} calls waiting${refusing}`
  return {
    ready: isRunning && !isDrained && hasRoom,
    checks: [
      { name: 'accepting', ok: isRunning && !isDrained, detail: accepting },
      { name: 'workers', ok: hasRoom, detail: workers },
    ],
  }
}

function alertViews({ problems, running, telemetry }: ViewsDeps): MonitorViews['alerts'] {
  const { alerts } = telemetry
  return {
    active() {
      problems.refresh()
      return alerts
        .active()
        .map((alert) => ({ ...alert, problem_id: problems.problemOf(alert.alert_id) }))
    },
    history: () => alerts.history(),
    async acknowledge(id, { note, ...by }) {
      if (!alerts.live().some(({ alert_id }) => alert_id === id)) return false
      const problem = problemOfAlert(id)
      if (problem === undefined) telemetry.thresholds.acknowledge(id, 'http', note)
      else problems.acknowledge(problem, 'http', note === undefined ? {} : { note })
      await running.host.systems.of(auditSystem).api?.record({
        ...by,
        outcome: 'done',
        action: 'alert.acknowledge',
        text: `Alert ${id} was acknowledged${note === undefined ? '' : ` (${note})`}`,
      })
      return true
    },
  }
}

function discoveryViews({ policyReport, status }: Discovery): Partial<MonitorViews> {
  return {
    discoverySummary: () => status().summaryExport(),
    discoveryCache: () => ({
      resolver_cache: status().resolver(),
      summary_cache: status().summaryCache(),
    }),
    discoveryPolicy: policyReport,
    discoveryLag: () => status().lag(),
  }
}

/** Returns the metrics that Prometheus scrapes. */
function figuresOf(
  { log, management, meters, node, running, telemetry }: ViewsDeps,
  startedAt: number,
): ReturnType<MonitorViews['figures']> {
  const { process } = telemetry.performance
  const { dropped, lines } = log.log.snapshot()
  const systems = [...running.host.systems.meters].map(
    ([system, meter]) => [system, meter.lifetimeLatencies()] as const,
  )
  return {
    node: node.snapshot(),
    work: { ...management.workTotals, resources: running.host.work.resources() },
    process: process === null ? undefined : processFigures(process, startedAt),
    durations: {
      rpc: meters.rpc.lifetimeLatencies(),
      pubsub: meters.pubsub.lifetimeLatencies(),
      ...Object.fromEntries(systems),
      federation: meters.links.reader.lifetimeLatencies(),
    },
    transport: node.network(),
    log: { lines, dropped },
    federationDecisions: meters.federationDecisions,
    stores: telemetryStores(telemetry),
    notifications: telemetry.notifier.outcomes,
  }
}

function processFigures(
  { cpu_seconds_total, event_loop_p99_ms: delayMs, heap_used_bytes, rss_bytes }: ProcessReading,
  startedAt: number,
): NonNullable<ReturnType<MonitorViews['figures']>['process']> {
  return {
    cpu_seconds_total,
    resident_memory_bytes: rss_bytes,
    heap_used_bytes,
    event_loop_delay_p99_seconds: delayMs && delayMs / 1000,
    start_time_seconds: startedAt,
  }
}

function knownNodes({ membership, peers }: Fabric): KnownNode[] {
  const members = new Map(membership.members().map((member) => [member.node_id, member]))
  return peers.views.listPeers().map(({ cluster_id, url }) => {
    const member = members.get(url)
    const isAlive = member !== undefined && member.state !== 'failed' && member.state !== 'left'
    return {
      node_id: url,
      cluster_id,
      alive: isAlive ? 1 : 0,
      last_seen: peers.statusOf(url)?.timestamp ?? member?.last_seen ?? 0,
    }
  })
}

/**
 * Returns the graph of this node, its peers and its links to them. Links between other nodes are
 * unknown, so the graph is partial once there are two or more peers.
 */
function graphOf({ meters, running, telemetry }: ViewsDeps): GraphView {
  const { fabric, host, nodeId } = running
  const { settings } = host
  const now = host.env.clock.wall()
  const { overall_health: own } = telemetry.monitor.metrics()
  const byId = new Map(meters.links.links().map((link) => [link.remote_node_id, link]))
  const nodes: TopologyNode[] = [
    {
      ...placed(nodeId, settings.clusterId),
      health_score: own.health_score,
      status: own.status,
      last_seen: now,
    },
  ]
  const members = new Map(fabric.membership.members().map((member) => [member.node_id, member]))
  for (const { cluster_id, url } of fabric.peers.views.listPeers()) {
    const link = byId.get(url)
    const member = members.get(url)
    nodes.push({
      ...placed(url, cluster_id),
      health_score: link?.success_rate ?? null,
      status:
        link === undefined
          ? STATUS_OF_UNLINKED[member?.state ?? 'failed']
          : statusOf(link.success_rate),
      last_seen:
        link?.last_health_check_at ??
        fabric.peers.statusOf(url)?.timestamp ??
        member?.last_seen ??
        0,
    })
  }
  const edges: TopologyEdge[] = [...byId.values()].map((link) => ({
    source: nodeId,
    target: link.remote_node_id,
    status: link.is_healthy ? 'healthy' : 'degraded',
    latency_ms: link.round_trip_ms,
  }))
  return { nodes, edges, partial: nodes.length > 2 }
}

function statusOf(successRate: number): HealthStatus {
  if (successRate >= 0.9) return 'healthy'
  return successRate > 0 ? 'degraded' : 'unavailable'
}

/** Nothing is measured for a node without a link, so its status comes from failure detection. */
const STATUS_OF_UNLINKED: Readonly<Record<MemberState | 'joining', HealthStatus>> = {
  joining: 'healthy',
  alive: 'healthy',
  suspect: 'degraded',
  failed: 'unavailable',
  left: 'unavailable',
}

function placed(
  url: string,
  clusterId: string,
): Pick<TopologyNode, 'node_id' | 'cluster_id' | 'host' | 'port'> {
  const { hostname, port } = new URL(url)
  return {
    node_id: url,
    cluster_id: clusterId,
    host: hostname.replace(/^\[|\]$/g, ''),
    port: Number(port),
  }
}

/** Describes a change of the log settings for the audit log. */
function logRecord({ debugScopes, level }: LogSwitches['lasting'], { log }: LogSwitches) {
  const earlier = debugScopes.flatMap((scope) => ['--scope', scope])
  const options = earlier.length === 0 ? ['--no-scope'] : earlier
  return {
    action: 'log.change',
    text: `The log has ${linesText(log.snapshot())}`,
    undo: shellCommand('mpreg monitor log --level', level, options),
  }
}

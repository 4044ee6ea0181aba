/**
 * A single view of all systems: their metrics, the events between them, and the overall health.
 *
 * Systems are attached as they are created. A system that throws is treated as absent and does not
 * affect the others. Readings are computed at most once per second, however many readers there are.
 * Three loops run after `start`: history (5 s), clean-up (60 s) and health checks (10 s).
 */

import type { Cancel, Env, LogScope } from '../../base/index.ts'
import {
  type CorrelationMetrics,
  type EventSystem,
  type HealthStatus,
  MONITORED_SYSTEMS,
  type MonitoredSystem,
  type TimeseriesMetric,
  type TimeseriesPoint,
  type TransportHealthSnapshot,
  type UnifiedMetrics,
} from '../../wire/index.ts'
import { logOncePer, type OncePer } from '../once-per.ts'
import { histogramOf, mergeDurations } from '../work/durations.ts'
import type { WorkTable } from '../work/work-table.ts'
import type { CrossCluster } from './cluster-traffic.ts'
import {
  CLEANUP_INTERVAL_MS,
  COLLECTION_INTERVAL_MS,
  COMPUTED_FOR_MS,
  HEALTH_CHECK_INTERVAL_MS,
  HOUR_MS,
  MINUTE_MS,
} from './constants.ts'
import type { CountedCorrelations } from './correlation-counts.ts'
import type { EventLog } from './event-log.ts'
import type { FederationLinks } from './federation-links.ts'
import { GaugeHistory, HOUR_AND_DAY } from './gauge-history.ts'
import { overallHealth, type SystemFacts, systemCheck } from './overall-health.ts'
import { percent, type SystemReading, type SystemSource } from './system-reading.ts'
import { systemTrackingId } from './tracking-id.ts'
import { transportFacts } from './transport-snapshot.ts'
import { type Verdict, withVerdict } from './verdict.ts'

export interface UnifiedMonitorDeps {
  readonly env: Env
  readonly events: EventLog
  readonly work: Pick<WorkTable, 'recent'>
  /**
   * The peer links. They are attached as the federation system and supply the metrics about other
   * clusters.
   */
  readonly links: FederationLinks
  /** Returns the number of running requests that are not reported until they end. */
  readonly runningRequests?: () => number
}

/** The unified metrics, with the full reading of each system. */
export type UnifiedReading = Omit<UnifiedMetrics, MonitoredSystem> &
  Readonly<Record<MonitoredSystem, SystemReading | null>>

/** The history keeps the processor usage too, which only the trends read. */
export type KeptMetric = TimeseriesMetric | 'cpu_usage_percent'

export class UnifiedMonitor {
  readonly events: EventLog
  readonly links: FederationLinks
  readonly #env: Env
  readonly #work: Pick<WorkTable, 'recent'>
  readonly #runningRequests: () => number
  readonly #clock: Env['clock']
  readonly #log: LogScope
  readonly #sources: Map<MonitoredSystem, SystemSource>
  readonly #history: GaugeHistory
  readonly #failureLog: OncePer
  #transport: (() => Readonly<Record<string, TransportHealthSnapshot>>) | undefined
  #verdict: (() => Verdict) | undefined
  #cpuUsage: () => number | null = () => null
  #loops: Cancel[] = []
  #computed: UnifiedReading | undefined
  #computedAtMs = Number.NEGATIVE_INFINITY
  #lastStatus: HealthStatus | undefined

  constructor(deps: UnifiedMonitorDeps) {
    const { env, links } = deps
    this.#env = env
    this.#work = deps.work
    this.events = deps.events
    this.links = links
    this.#runningRequests = deps.runningRequests ?? (() => 0)
    const { clock } = env
    this.#clock = clock
    this.#log = env.log.scope('core.monitoring')
    this.#sources = new Map<MonitoredSystem, SystemSource>([['federation', links.reader]])
    this.#history = new GaugeHistory(clock, { ...HOUR_AND_DAY, scopesMax: 1 })
    this.#failureLog = logOncePer({ clock, intervalMs: MINUTE_MS })
  }

  /** Sets the metrics source of a system, replacing any previous one. */
  attach(system: Exclude<MonitoredSystem, 'federation'>, source: SystemSource): void {
    this.#sources.set(system, source)
    this.#computed = undefined
  }

  /** Sets the source of the transport's health snapshots, which are keyed by endpoint. */
  attachTransport(snapshots: () => Readonly<Record<string, TransportHealthSnapshot>>): void {
    this.#transport = snapshots
    this.#computed = undefined
  }

  attachCpuUsage(percent: () => number | null): void {
    this.#cpuUsage = percent
  }

  /** From now on, the overall health follows this verdict instead of the systems' own scores. */
  attachVerdict(verdict: () => Verdict): void {
    this.#verdict = verdict
  }

  start(): void {
    if (this.#loops.length > 0) return
    this.#every(COLLECTION_INTERVAL_MS, 'the collection', () => this.#collect())
    this.#every(CLEANUP_INTERVAL_MS, 'the clean-up', () => this.events.sweep())
    this.#every(HEALTH_CHECK_INTERVAL_MS, 'the health check', () => this.#check())
  }

  stop(): void {
    for (const cancel of this.#loops) cancel()
    this.#loops = []
  }

  /** The numbers are at most a second old, and the verdict is the current one. */
  metrics(): UnifiedReading {
    const measured = this.measured()
    if (this.#verdict === undefined) return measured
    return { ...measured, overall_health: withVerdict(measured.overall_health, this.#verdict()) }
  }

  /**
   * Returns the reading without the verdict. Threshold alerts use this reading, because they become
   * problems that affect the verdict and would otherwise sustain themselves.
   */
  measured(): UnifiedReading {
    const nowMs = this.#clock.monotonic()
    if (this.#computed === undefined || nowMs - this.#computedAtMs >= COMPUTED_FOR_MS) {
      this.#computed = this.#compute()
      this.#computedAtMs = nowMs
    }
    return this.#computed
  }

  /** The points of the last `hours`, oldest first. */
  timeseries(metric: KeptMetric, hours: number): readonly TimeseriesPoint[] {
    return this.#history.of('node')?.points(metric, hours * HOUR_MS) ?? []
  }

  snapshot() {
    return {
      history_points: this.#history.size,
      history_points_max: HOUR_AND_DAY.samples + HOUR_AND_DAY.minutes,
    }
  }

  /** A source that throws counts as absent. */
  #guarded<T>(what: string, read: () => T): T | undefined {
    try {
      return read()
    } catch (error) {
      this.#failureLog.log(what, (more) =>
        this.#log.warn(`Metrics of ${what} are missing: ${String(error)}${more}`),
      )
      return undefined
    }
  }

  #reading(system: MonitoredSystem): SystemReading | null {
    const source = this.#sources.get(system)
    return (source && this.#guarded(system, () => source.metrics())) ?? null
  }

  #compute(): UnifiedReading {
    const startMs = this.#clock.monotonic()
    const systems = Object.fromEntries(
      MONITORED_SYSTEMS.map((system) => [system, this.#reading(system)]),
    ) as Record<MonitoredSystem, SystemReading | null>
    const snapshots =
      this.#transport === undefined ? undefined : this.#guarded('transport', this.#transport)
    const present = Object.values(systems).filter((each) => each !== null)
    const cross = this.links.crossCluster()
    const totalRps = present.reduce((sum, each) => sum + each.requests_per_second, 0)
    const latencyMs =
      present.length === 0
        ? 0
        : present.reduce((sum, each) => sum + each.average_latency_ms, 0) / present.length
    const facts = Object.fromEntries(
      MONITORED_SYSTEMS.map((system) => [system, factsOf(systems[system])]),
    ) as Record<MonitoredSystem, SystemFacts | undefined>
    return {
      ...systems,
      transport_health_snapshots: snapshots ?? {},
      correlation_metrics: correlationMetrics(
        this.events.counts.metrics(),
        this.#endToEndP95Ms(),
        cross,
        snapshots ?? {},
      ),
      overall_health: overallHealth({
        ...facts,
        transport: snapshots && transportFacts(snapshots),
      }),
      performance_summary: {
        total_requests_per_second: totalRps,
        average_cross_system_latency_ms: latencyMs,
        total_active_correlations: this.events.activeCorrelations + this.#runningRequests(),
      },
      collection_info: {
        collection_timestamp: this.#clock.wall(),
        collection_duration_ms: this.#clock.monotonic() - startMs,
      },
    }
  }

  /**
   * Returns the 95th percentile of requests, hops, publications and messages together. As in the
   * protocol, work that took no measurable time is left out.
   */
  #endToEndP95Ms(): number {
    const kinds = ['request', 'link_call', 'topic_operation', 'queue_outcome'] as const
    const { buckets, sum_ms } = mergeDurations(
      kinds.flatMap(
        (kind) =>
          this.#work
            .recent(kind)
            .total(({ name }) => kind !== 'topic_operation' || name === 'publish').total ?? [],
      ),
    )
    const measurable = buckets.filter(([bucket]) => bucket > 0)
    return histogramOf({ sum_ms, buckets: measurable }).quantile(0.95) ?? 0
  }

  #collect(): void {
    const now = this.metrics()
    const { failures, operations } = outcomesIn(now)
    const values: Readonly<Record<KeptMetric, number | null>> = {
      health_score: now.overall_health.health_score,
      latency_ms: now.performance_summary.average_cross_system_latency_ms,
      requests_per_second: now.performance_summary.total_requests_per_second,
      active_correlations: now.performance_summary.total_active_correlations,
      error_rate_percent: operations === 0 ? null : percent(failures, operations, 0),
      cross_cluster_latency_ms: this.links.crossCluster().average_latency_ms,
      cpu_usage_percent: this.#cpuUsage(),
    }
    this.#history.add([['node', values]])
    if (this.#log.debugOn) this.#log.debug(collectedLine(now))
    this.#noteStatus(now)
  }

  #noteStatus({ overall_health: { status, health_score } }: UnifiedReading): void {
    if (status === this.#lastStatus) return
    const from = this.#lastStatus
    this.#lastStatus = status
    const score = health_score.toFixed(2)
    // Every node lists the problems of the whole fabric, so only one whose own work suffers warns.
    const level = this.measured().overall_health.status === 'healthy' ? 'info' : 'warn'
    if (status !== 'healthy') this.#log[level](`Overall health is ${status} (score ${score})`)
    else if (from !== undefined)
      this.#log.info(`Overall health is ${status} again (score ${score})`)
  }

  #check(): void {
    const facts: Partial<Record<EventSystem, SystemFacts>> = {}
    for (const system of this.#sources.keys()) {
      const found = factsOf(this.#reading(system))
      if (found !== undefined) facts[system] = found
    }
    const snapshots = this.#transport && this.#guarded('transport', this.#transport)
    if (snapshots !== undefined) facts.transport = transportFacts(snapshots)
    for (const [system, each] of Object.entries(facts) as [EventSystem, SystemFacts][]) {
      const { score, status } = systemCheck(each)
      const id = `health_${system}_${Math.floor(this.#clock.wall())}`
      this.events.report({
        kind: 'health_check',
        id,
        system,
        score,
        status,
        trackingId: systemTrackingId(this.#env.random, system),
      })
    }
  }

  #every(ms: number, what: string, run: () => void): void {
    this.#loops.push(this.#env.timers.every(ms, () => this.#guarded(what, run)))
  }
}

/**
 * Builds the correlation metrics, with the fields in protocol order. Most come from events, and the
 * rest from cross-cluster links and transports.
 */
function correlationMetrics(
  counted: CountedCorrelations,
  endToEndP95Ms: number,
  cross: CrossCluster,
  snapshots: Readonly<Record<string, TransportHealthSnapshot>>,
): CorrelationMetrics {
  const {
    circuit_breaker_events,
    correlation_success_rate_percent,
    correlation_tracking_success_rate,
    federation_message_hops,
    total_cross_system_correlations,
    ...pairs
  } = counted
  return {
    ...pairs,
    federation_message_hops,
    // If no call went to another cluster, these fields have the protocol's values for "none".
    cross_cluster_latency_p95_ms: cross.p95_latency_ms ?? 0,
    federation_success_rate_percent: cross.success_rate_percent ?? 100,
    transport_health_scores: Object.fromEntries(
      Object.entries(snapshots).map(([endpoint, snapshot]) => [
        endpoint,
        snapshot.overall_health_score,
      ]),
    ),
    circuit_breaker_events,
    correlation_tracking_success_rate,
    end_to_end_latency_p95_ms: endToEndP95Ms,
    total_cross_system_correlations,
    correlation_success_rate_percent,
  }
}

function factsOf(reading: SystemReading | null): SystemFacts | undefined {
  return reading === null
    ? undefined
    : { error_rate_percent: reading.error_rate_percent, latency_ms: reading.p95_latency_ms }
}

function collectedLine({
  collection_info,
  overall_health,
  performance_summary,
}: UnifiedReading): string {
  const { health_score: score, status } = overall_health
  const { average_cross_system_latency_ms: latencyMs, total_requests_per_second: rps } =
    performance_summary
  return `collected health=${status} score=${score.toFixed(2)} rps=${rps.toFixed(2)} latency_ms=${latencyMs.toFixed(2)} took_ms=${collection_info.collection_duration_ms.toFixed(2)}`
}

/** Returns the operations and failures of all systems in the last five minutes. */
export function outcomesIn(reading: UnifiedReading): {
  readonly operations: number
  readonly failures: number
} {
  let operations = 0
  let failures = 0
  for (const system of MONITORED_SYSTEMS) {
    operations += reading[system]?.outcomes_last_5_minutes ?? 0
    failures += reading[system]?.failures_last_5_minutes ?? 0
  }
  return { operations, failures }
}

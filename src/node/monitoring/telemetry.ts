/**
 * What follows from what a running node measures: one view over all systems and its history, the
 * performance of the cluster, the alerts and who is notified of them. monitoring/views.ts shows it.
 */
import type { Cancel } from '../../base/index.ts'
import type { ConnectionEvent } from '../../fabric/index.ts'
import { createAlertBackends } from '../../http-api/index.ts'
import {
  ALERT_PRESETS,
  type AlertMetric,
  type AlertSubscriber,
  Alerts,
  type ClusterMeasurements,
  Notifier,
  outcomesIn,
  PerformanceService,
  type ProcessProbe,
  UnifiedMonitor,
} from '../../telemetry/index.ts'
import { MONITORED_SYSTEMS, type MonitoredSystem } from '../../wire/index.ts'
import { AnnouncedReports } from '../management/nodes/announced-reports.ts'
import type { RunningFabric } from '../wiring/running-fabric.ts'
import { type Contributor, contributorTo } from './contributors.ts'
import type { Meters } from './meters.ts'
import { watchVanishedPeers } from './vanished-peers.ts'

export interface NodeTelemetryDeps {
  readonly running: RunningFabric
  readonly meters: Meters
  readonly probe: ProcessProbe
  /** Where the console channel of alerts writes a record; false when it was lost. */
  print(record: string): boolean
}

type LostConnection = Extract<ConnectionEvent, { readonly type: 'connection_lost' }>

/** How often the links to peers are looked at for their status and round trip. */
const LINK_LOOK_MS = 5_000

/**
 * Operations in five minutes below which their latency and the share that failed say nothing: one
 * slow or mistyped call on a quiet node must not raise an alert.
 */
const JUDGED_OPERATIONS_MIN = 20

/**
 * Records of five seconds until there is a normal throughput to fall below: each looks back a
 * minute, so that the first five of them would be five views of one burst.
 */
const THROUGHPUT_SAMPLES_MIN = 60

/** The same for failed operations: two of twenty-two are ten percent, and still two. */
const JUDGED_FAILURES_MIN = 5

/**
 * The measurements as alerts judge them. A figure of too few operations counts as good, so that its
 * alert ends.
 * @param forbidden failures that show a caller without the right: no fault of the node, and any
 *   visitor of a page can cause them
 */
function judged(
  measured: ClusterMeasurements,
  monitor: UnifiedMonitor,
  forbidden: number,
): ClusterMeasurements {
  const outcomes = outcomesIn(monitor.metrics())
  const operations = outcomes.operations - forbidden
  const failures = outcomes.failures - forbidden
  const faultless = { ...measured, error_rate_percent: 0, health_score: 100 }
  if (operations < JUDGED_OPERATIONS_MIN) return { ...faultless, avg_latency_ms: 0 }
  if (failures < JUDGED_FAILURES_MIN) return faultless
  return { ...measured, error_rate_percent: (100 * failures) / operations }
}

/** Whether the protocol has metrics of a system; others show theirs by their own paths. */
function isMonitored(name: string): name is Exclude<MonitoredSystem, 'federation'> {
  return name !== 'federation' && (MONITORED_SYSTEMS as readonly string[]).includes(name)
}

export class NodeTelemetry {
  readonly monitor: UnifiedMonitor
  readonly performance: PerformanceService
  readonly alerts: Alerts
  readonly notifier: Notifier
  readonly #running: RunningFabric
  readonly #meters: Meters
  readonly #deaths = { total: 0, at: 0 }
  readonly #stops: Cancel[] = []

  constructor({ meters, print, probe, running }: NodeTelemetryDeps) {
    const { env, executor, refusals, settings, systems } = running.host
    const { clusterId } = settings
    this.#running = running
    this.#meters = meters
    this.monitor = new UnifiedMonitor({
      env,
      events: meters.events,
      links: meters.links,
      runningRequests: () => executor.snapshot().requests_in_flight,
    })
    this.monitor.attach('rpc', meters.rpc)
    this.monitor.attach('pubsub', meters.pubsub)
    for (const [system, meter] of systems.meters)
      if (isMonitored(system)) this.monitor.attach(system, meter)
    this.monitor.attachTransport(meters.linkHealth.snapshots)
    this.performance = new PerformanceService({ env, monitor: this.monitor, probe })
    this.alerts = new Alerts(env, {
      contributor: (metric, cluster) =>
        cluster === clusterId ? this.contributorTo(metric)?.text : undefined,
      thresholds: ALERT_PRESETS[settings.alertPreset],
      throughputSamplesMin: THROUGHPUT_SAMPLES_MIN,
    })
    this.notifier = new Notifier(
      env,
      createAlertBackends(print),
      settings.alerting ?? { enabled: false },
      running.nodeId,
      (channelId, reason) => refusals.record('output', channelId, 'alert', reason),
    )
  }

  /** To a figure of the own cluster. */
  contributorTo(metric: AlertMetric): Contributor | undefined {
    return contributorTo(metric, {
      deaths: this.#deaths,
      meters: this.#meters,
      monitor: this.monitor,
      refusals: this.#running.host.refusals,
    })
  }

  /** @param notify gets each event of an alert, for those who are called */
  start(notify: AlertSubscriber = (event) => this.notifier.handle(event)): void {
    const { fabric, host, nodeId } = this.#running
    const { events } = this.#meters
    this.#followLinks()
    this.#followRoutes()
    const clusterOf = (id: string): string =>
      fabric.catalog.node(id)?.cluster_id ?? host.settings.clusterId
    const reports = new AnnouncedReports(fabric.catalog)
    const nameOf = (id: string): string => reports.of(id)?.name ?? id
    const { alerts, monitor, performance } = this
    const { membership } = fabric
    this.#stops.push(watchVanishedPeers({ env: host.env, membership, alerts, clusterOf, nameOf }))
    performance.onMeasured((measured) =>
      alerts.check(judged(measured, monitor, this.#meters.forbidden.total())),
    )
    alerts.subscribe('notifier', notify)
    alerts.subscribe('events', ({ alert, type }) => {
      if (type !== 'fired') return
      const { alert_id: id, cluster_id, message, metric_name: metric, severity } = alert
      const kind = 'performance_alert'
      events.report({ kind, id, severity, metric, clusterId: cluster_id, message })
    })
    monitor.start()
    performance.start()
    events.report({ kind: 'system_start', id: nodeId, system: 'rpc' })
  }

  /** The node begins to stop, and can be asked for a moment yet. */
  stopping(): void {
    this.#meters.events.report({ kind: 'system_stop', id: this.#running.nodeId, system: 'rpc' })
  }

  stop(): void {
    for (const stop of this.#stops.splice(0)) stop()
    this.performance.stop()
    this.monitor.stop()
    this.alerts.stop()
    this.notifier.stop()
  }

  /**
   * Links that were open before this observer started, and from now on those that open and close.
   */
  #followLinks(): void {
    const { fabric, host } = this.#running
    const { events: connections, sender } = fabric.peers
    for (const id of sender.connected())
      this.#linkOpened(id, sender.clusterOf(id) ?? host.settings.clusterId)
    this.#stops.push(
      connections.observe((event) => {
        if (event.type === 'connection_established') {
          this.#linkOpened(event.node_url, event.cluster_id)
          this.#reportDial(event.node_url)
        } else if (event.type === 'connection_lost') this.#linkLost(event)
      }),
      this.#watchLinks(),
    )
  }

  #linkOpened(id: string, cluster: string): void {
    const { fabric, host } = this.#running
    if (cluster !== host.settings.clusterId)
      this.#meters.decided(fabric.peers.federationAllows(cluster, id).verdict)
    this.#meters.links.opened(id, cluster)
    this.#meters.linkHealth.opened(id)
  }

  #linkLost({ node_url: id, why }: LostConnection): void {
    const { linkHealth, links } = this.#meters
    const isFault = why !== 'goodbye' && why !== 'stopping'
    links.closed(id)
    linkHealth.closed(id)
    if (isFault) this.#reportDial(id, why)
  }

  /** @param error undefined: it succeeded */
  #reportDial(id: string, error?: string): void {
    const dial = { kind: 'dial', id, url: id, latencyMs: 0, ok: error === undefined } as const
    this.#meters.events.report(error === undefined ? dial : { ...dial, error })
  }

  /** Notes what peers report of themselves, and how long their answers take. */
  #watchLinks(): Cancel {
    const { fabric, host } = this.#running
    const { links } = this.#meters
    const { peers } = fabric
    const statusAt = new Map<string, number>()
    return host.env.timers.every(LINK_LOOK_MS, () => {
      const linked = peers.sender.connected()
      for (const id of linked) {
        const reported = peers.statusOf(id)?.timestamp
        if (reported !== undefined && reported !== statusAt.get(id)) {
          statusAt.set(id, reported)
          links.statusSeen(id)
        }
        const ms = peers.sender.roundTripMs(id)
        if (ms !== undefined) links.roundTrip(id, ms)
      }
      for (const id of statusAt.keys()) if (!linked.includes(id)) statusAt.delete(id)
    })
  }

  /** The way to another cluster is a new one, or is gone. */
  #followRoutes(): void {
    this.#stops.push(
      this.#running.fabric.routing.routes.observe(({ best, destination, reason }) =>
        this.#meters.events.report({
          kind: 'route_change',
          id: `route ${destination}`,
          destination,
          nextHop: best?.nextHop ?? null,
          reason,
        }),
      ),
    )
  }
}

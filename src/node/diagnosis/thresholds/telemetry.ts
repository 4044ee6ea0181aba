/**
 * Evaluates a running node's measurements. It provides a unified view of all systems and its
 * history, the cluster's performance, and alerts with their notifications. monitoring/views.ts
 * presents the results.
 */

import type { ConnectionEvent } from '../../../cluster/fabric/index.ts'
import type { Cancel } from '../../../core/base/index.ts'
import {
  ALERT_PRESETS,
  type AlertMetric,
  nodeName,
  PerformanceService,
  type ProcessProbe,
  UnifiedMonitor,
} from '../../../core/telemetry/index.ts'
import { MONITORED_SYSTEMS, type MonitoredSystem } from '../../../core/wire/index.ts'
import type { AlertSubscriber } from '../../../observe/diagnosis/index.ts'
import {
  Alerts,
  createAlertBackends,
  Notifier,
  ThresholdWatch,
} from '../../../observe/diagnosis/index.ts'
import type { Meters } from '../../../observe/recording/index.ts'
import type { RunningFabric } from '../../host/index.ts'
import { AnnouncedReports } from '../../host/index.ts'
import { alertFigures } from './alert-figures.ts'
import { type Contributor, type ContributorDeps, contributorTo } from './contributors.ts'
import { failuresByName, mostFailedRequests } from './failed-requests.ts'
import { watchVanishedPeers } from './vanished-peers.ts'

const UNREACHED = Number.MAX_SAFE_INTEGER
/** A development server compiles in the node's process, with every core that it can get. */
const ANY_CPU = { cpu_usage_percent: { warning: UNREACHED, error: UNREACHED, critical: UNREACHED } }

export interface NodeTelemetryDeps {
  readonly running: RunningFabric
  readonly meters: Meters
  readonly probe: ProcessProbe
  /** Writes a record for the console alert channel. Returns false if the record was lost. */
  print(record: string): boolean
}

type LostConnection = Extract<ConnectionEvent, { readonly type: 'connection_lost' }>

/** How often the status and round-trip time of peer links are sampled. */
const LINK_LOOK_MS = 5_000

/**
 * How many five-second samples are needed to establish the normal throughput. Each sample covers
 * the previous minute, so the first five would be five views of the same burst.
 */
const THROUGHPUT_SAMPLES_MIN = 60

/**
 * Whether the monitoring protocol defines metrics for this system. Other systems expose theirs
 * under their own paths.
 */
function isMonitored(name: string): name is Exclude<MonitoredSystem, 'federation'> {
  return name !== 'federation' && (MONITORED_SYSTEMS as readonly string[]).includes(name)
}

export class NodeTelemetry {
  readonly monitor: UnifiedMonitor
  readonly performance: PerformanceService
  readonly thresholds: ThresholdWatch
  readonly alerts: Alerts
  readonly notifier: Notifier
  readonly #running: RunningFabric
  readonly #meters: Meters
  readonly #latestFailures: ContributorDeps['latestFailures'] = new Map()
  readonly #stops: Cancel[] = []

  constructor({ meters, print, probe, running }: NodeTelemetryDeps) {
    const { env, executor, refusals, settings, systems } = running.host
    this.#running = running
    this.#meters = meters
    this.monitor = new UnifiedMonitor({
      env,
      events: meters.events,
      work: running.host.work,
      links: meters.links,
      runningRequests: () => executor.snapshot().requests_in_flight,
    })
    this.monitor.attach('rpc', meters.rpc)
    this.monitor.attach('pubsub', meters.pubsub)
    for (const [system, meter] of systems.meters)
      if (isMonitored(system)) this.monitor.attach(system, meter)
    systems.onTurnedOn(({ meter, name }) => {
      if (meter !== undefined && isMonitored(name)) this.monitor.attach(name, meter)
    })
    this.monitor.attachTransport(() => meters.links.endpoints())
    this.performance = new PerformanceService({ env, monitor: this.monitor, probe })
    this.thresholds = new ThresholdWatch(env, {
      contributor: (metric) => this.contributorTo(metric)?.text,
      nodeName: nodeName(settings.name, running.nodeId),
      thresholds: { ...ALERT_PRESETS[settings.alertPreset], ...(settings.development && ANY_CPU) },
      throughputSamplesMin: THROUGHPUT_SAMPLES_MIN,
    })
    this.alerts = new Alerts(env)
    this.thresholds.observe((key, now) => this.alerts.show(key, now))
    this.notifier = new Notifier(
      env,
      createAlertBackends(print),
      settings.alerting ?? { enabled: false },
      running.nodeId,
      (channelId, reason) => refusals.record('output', channelId, 'alert', reason),
    )
  }

  /** Returns the largest contributor to a metric of this node's cluster. */
  contributorTo(metric: AlertMetric): Contributor | undefined {
    return contributorTo(metric, {
      latestFailures: this.#latestFailures,
      times: this.#meters.functions,
      examples: this.#running.host.work.examples,
      mostFailed: () => mostFailedRequests(this.#running.host.work.recent('request')),
      failedQueues: () =>
        failuresByName(this.#running.host.work.recent('queue_outcome').intervals()),
      monitor: this.monitor,
      refusals: this.#running.host.refusals,
    })
  }

  /** @param notify Receives every alert event, in order to notify the people on call. */
  start(notify: AlertSubscriber = (event) => this.notifier.handle(event)): void {
    const { fabric, host, nodeId } = this.#running
    const { events } = this.#meters
    this.#followLinks()
    this.#followRoutes()
    const clusterOf = (id: string): string =>
      fabric.catalog.node(id)?.cluster_id ?? host.settings.clusterId
    const reports = new AnnouncedReports(fabric.catalog)
    const nameOf = (id: string): string => reports.of(id)?.name ?? id
    const hasJoined = (id: string): boolean => !this.#running.lost.reader()(id).is_unannounced
    const { alerts, monitor, performance, thresholds } = this
    const { membership } = fabric
    this.#stops.push(
      watchVanishedPeers({ env: host.env, membership, thresholds, hasJoined, clusterOf, nameOf }),
    )
    const callTimes = this.#meters.functions
    performance.onMeasured((measured) => {
      if (host.isPassive) return
      const { excused } = this.#meters
      thresholds.check(alertFigures(measured, { callTimes, excused, reading: monitor.measured() }))
    })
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

  /** Called when the node begins to stop. It can still be queried for a moment. */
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

  /** Tracks the links that are already open, and all links that open or close from now on. */
  #followLinks(): void {
    const { fabric, host } = this.#running
    const { events: connections, sender } = fabric.peers
    for (const id of sender.connected())
      this.#linkOpened(id, sender.clusterOf(id) ?? host.settings.clusterId)
    this.#stops.push(
      connections.observe((event) => {
        if (event.type === 'connection_established')
          this.#linkOpened(event.node_url, event.cluster_id)
        else if (event.type === 'connection_lost') this.#linkLost(event)
      }),
      this.#watchLinks(),
    )
  }

  #linkOpened(id: string, cluster: string): void {
    const { fabric, host } = this.#running
    if (cluster !== host.settings.clusterId)
      this.#meters.decided(fabric.peers.federationAllows(cluster, id).verdict)
    this.#meters.links.opened(id, cluster)
    this.#reportDial(id)
  }

  #linkLost({ node_url: id, why }: LostConnection): void {
    const { links } = this.#meters
    const isFault = why !== 'goodbye' && why !== 'stopping'
    links.closed(id)
    if (isFault) this.#reportDial(id, why)
  }

  /** @param error Undefined if the dial succeeded. */
  #reportDial(id: string, error?: string): void {
    const dial = { kind: 'dial', id, url: id, latencyMs: 0, ok: error === undefined } as const
    this.#meters.events.report(error === undefined ? dial : { ...dial, error })
  }

  /** Periodically records the status reports and round-trip times of peers. */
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

  /** Reports an event whenever the route to another cluster changes or is lost. */
  #followRoutes(): void {
    this.#running.fabric.routingOnDemand.whenCreated(({ routes }) =>
      this.#stops.push(
        routes.observe(({ best, destination, reason }) =>
          this.#meters.events.report({
            kind: 'route_change',
            id: `route ${destination}`,
            destination,
            nextHop: best?.nextHop ?? null,
            reason,
          }),
        ),
      ),
    )
  }
}

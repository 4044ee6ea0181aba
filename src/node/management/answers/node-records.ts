/**
 * The data that this node keeps about itself and other nodes without querying them: the node list,
 * metric history, and what lost nodes used to offer.
 */
import type { Cancel } from '../../../core/base/index.ts'
import type { Gauges } from '../../../core/telemetry/index.ts'
import { nodeName } from '../../../core/telemetry/index.ts'
import type { NodeRow, Vitals } from '../../../core/wire/index.ts'
import { queueSystem } from '../../../jobs/server/index.ts'
import type { Meters } from '../../../observe/recording/index.ts'
import type { NodeProblems, NodeTelemetry } from '../../diagnosis/index.ts'
import type { RunningFabric } from '../../host/index.ts'
import { AnnouncedReports, createReportReader, startSelfReports } from '../../host/index.ts'
import type { MonitoredNode } from '../common/monitored-node.ts'
import { clusterRows } from '../fabric/clusters.ts'
import { type Charts, createCharts, REPORTED_METRICS } from '../history/charts.ts'
import { createSystemNumbers, type SystemNumbers } from '../history/system-metrics.ts'
import { createWorkRates, type WorkRates } from '../history/work-rates.ts'
import { type DetailSources, workOf } from '../nodes/node-detail.ts'
import { NodeTable } from '../nodes/node-table.ts'
import { ownVitals, together } from '../nodes/vitals.ts'
import { type LastWork, rememberWork } from '../nodes/work-of-lost-nodes.ts'
import { QueueNumbers } from '../queues/queue-statistics.ts'
import { OwnWork } from '../work/own-work.ts'

export interface NodeRecordsDeps {
  readonly node: MonitoredNode
  readonly running: RunningFabric
  readonly meters: Meters
  readonly telemetry: NodeTelemetry
  readonly problems: NodeProblems
}

type Scopes = Generator<readonly [scope: string, Gauges]>

export class NodeRecords {
  readonly table: NodeTable
  readonly details: DetailSources
  readonly queues: QueueNumbers
  readonly work: WorkRates
  readonly history: OwnWork
  readonly charts: Charts
  readonly #running: RunningFabric
  readonly #problems: NodeProblems
  readonly #vitals: () => Vitals
  readonly #systemNumbers: SystemNumbers
  readonly #lastWork: LastWork
  #stopReports: Cancel = () => {}

  constructor({ meters, node, problems, running, telemetry }: NodeRecordsDeps) {
    const { fabric, host, nodeId } = running
    const { env, settings, systems } = host
    const { clock } = env
    const { clusterId } = settings
    const { isBuiltin } = host.declarations.builtins
    const name = nodeName(settings.name, nodeId)
    this.#running = running
    this.#problems = problems
    this.history = new OwnWork(env, host.work, clusterId, host.machine ? 'plain' : 'deflate')
    this.#vitals = ownVitals(telemetry, this.history, systems.meters, clock.wall())
    const announced = new AnnouncedReports(fabric.catalog)
    this.table = this.#createTable(name, node.version, announced)
    const nameOf = (id: string): string =>
      this.table.row(id)?.name ?? nodeName(announced.lastOf(id)?.name, id)
    const queues = () => systems.of(queueSystem).api
    this.queues = new QueueNumbers({ clock, nodeId, clusterId, queues, nameOf })
    this.work = createWorkRates(running, meters)
    this.#systemNumbers = createSystemNumbers(clock, systems.views)
    this.charts = createCharts(
      env,
      () => this.#ownNumbers(),
      () => this.#numbersOfClusters(),
      () => this.#reportedNumbers(),
    )
    this.#lastWork = rememberWork(fabric.membership, (id) => workOf({ fabric, isBuiltin }, id))
    this.details = {
      nodeId,
      clusterId,
      name,
      fabric,
      explain: node.explain,
      isBuiltin,
      nameOf,
      monitoringUrl: () => node.monitoringUrl(),
      drain: () => host.drain.state(),
      lastWorkOf: this.#lastWork.of,
      lastReportOf: this.charts.lastReport,
      reportedBy: this.charts.reportedBy,
      metrics: this.#systemNumbers.names,
    }
  }

  start(): void {
    const { fabric, host, nodeId } = this.#running
    this.#stopReports = startSelfReports({
      env: host.env,
      nodeId,
      fabric,
      vitals: this.#vitals,
      findings: () => this.#problems.own(),
      onExamined: (observer) => this.#problems.onExamined(observer),
    })
    this.charts.start()
  }

  stop(): void {
    this.#stopReports()
    this.charts.stop()
    this.#lastWork.stop()
  }

  /**
   * Yields the chart values by scope, most important first. It is called every few seconds and also
   * samples the rates.
   */
  *#ownNumbers(): Scopes {
    const { host, nodeId } = this.#running
    this.work.look()
    yield ['fabric', { ...together(this.table.rows(), nodeId) }]
    yield [`node:${nodeId}`, { ...this.#vitals(), ...this.#systemNumbers.look() }]
    yield* this.queues.collect((queue) => `queue:${host.settings.clusterId}/${queue}`)
  }

  *#numbersOfClusters(): Scopes {
    for (const row of clusterRows(this.table.rows(), this.#running.nodeId)) {
      const { calls_per_second, failed_percent, messages_waiting, p95_ms } = row
      const numbers = { calls_per_second, failed_percent, messages_waiting, p95_ms }
      yield [`cluster:${row.cluster_id}`, numbers]
    }
  }

  /**
   * Yields the values that other nodes report. This cluster comes first, because a large fabric has
   * more nodes than there is room for.
   */
  *#reportedNumbers(): Scopes {
    const { host, nodeId } = this.#running
    const isFar = ({ cluster_id }: NodeRow) => Number(cluster_id !== host.settings.clusterId)
    const others = this.table
      .rows()
      .filter(({ node_id, status }) => node_id !== nodeId && status !== 'unavailable')
    for (const row of others.sort((a, b) => isFar(a) - isFar(b))) {
      const numbers = Object.fromEntries(REPORTED_METRICS.map((metric) => [metric, row[metric]]))
      yield [`node:${row.node_id}`, numbers]
    }
  }

  #createTable(name: string, version: string, announced: AnnouncedReports): NodeTable {
    const { fabric, host, nodeId } = this.#running
    const { clock } = host.env
    return new NodeTable({
      clock,
      nodeId,
      clusterId: host.settings.clusterId,
      fabric,
      own: () => ({
        name,
        version,
        release: host.release,
        service: host.service,
        sharesQueues: host.sharesQueues,
        vitals: this.#vitals(),
        observedAt: clock.wall(),
        isDrained: host.drain.isOn,
      }),
      reportOf: createReportReader(clock, fabric.catalog, (id) => announced.of(id)),
      problems: () => this.#problems.present(),
    })
  }
}

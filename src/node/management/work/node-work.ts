/** Feeds a running node's resources and changes into its table of measurements. */
import type { Cancel } from '../../../core/base/index.ts'
import type { KeyValueStore, Promised } from '../../../core/storage/index.ts'
import type { ProcessProbe } from '../../../core/telemetry/index.ts'
import { nodeName } from '../../../core/telemetry/index.ts'
import { affectsWork } from '../../../observe/diagnosis/index.ts'
import type { RunningFabric } from '../../host/index.ts'
import { AnnouncedReports, type Asking, createAsking } from '../../host/index.ts'
import type { MonitoredNode } from '../common/monitored-node.ts'
import { ChangeSources } from './change-sources.ts'
import { type ChosenSettings, settingDifferences } from './chosen-settings.ts'
import { EdgeAnnouncements, type EdgeAnswers } from './edge-announcements.ts'
import { nodeResources } from './node-resources.ts'
import { recordResources } from './resource-rows.ts'

/** The questions that nodes ask each other here. */
type WorkAnswers = EdgeAnswers & {
  /** Returns undefined to a node of another cluster, because settings name people and machines. */
  chosenSettings(question: null, askingCluster?: string): ChosenSettings | undefined
  /** Keeps the spans of calls that are part of another node's example. */
  keepSpans(ids: readonly string[]): null
}

/** The first comparison waits for links to form. Each further attempt waits twice as long. */
const COMPARE_AFTER_MS = 5_000
const COMPARED_NODES_MAX = 3
const DIFFERENCES_MAX = 5

export class NodeWork {
  readonly answers: WorkAnswers
  readonly #running: RunningFabric
  readonly #node: Pick<MonitoredNode, 'workers'>
  readonly #probe: ProcessProbe
  readonly #changes: ChangeSources
  readonly #reports: AnnouncedReports
  readonly #edges: EdgeAnnouncements
  readonly #asking: Asking<WorkAnswers>
  #stopResources: Cancel | undefined
  #stopRows: Cancel | undefined
  #cancelComparison: Cancel | undefined
  /** Unix seconds. */
  #startedAt = 0

  constructor(
    running: RunningFabric,
    node: Pick<MonitoredNode, 'settings' | 'workers'>,
    probe: ProcessProbe,
  ) {
    const { fabric, host, remote } = running
    const { clusterId } = host.settings
    const { catalog } = fabric
    this.#running = running
    this.#node = node
    this.#probe = probe
    this.#reports = new AnnouncedReports(catalog)
    this.#changes = new ChangeSources(host, node.settings, (id) => this.#nameOf(id))
    this.#asking = createAsking({ ...host.env, clusterId, catalog, callNode: remote.callNode })
    this.#edges = new EdgeAnnouncements(running, host.meters?.dependencies.edges)
    this.answers = {
      ...this.#edges.answers,
      keepSpans(ids) {
        host.work.examples.keep(ids)
        return null
      },
      chosenSettings: (_question, cluster) =>
        cluster === clusterId ? this.#changes.chosen : undefined,
    }
  }

  get chosenSettings(): ChosenSettings {
    return this.#changes.chosen
  }

  async start(keys: Promised<KeyValueStore> | undefined): Promise<void> {
    const { host } = this.#running
    if (host.isPassive) return
    const read = () => nodeResources(host, this.#probe, this.#node.workers)
    // The limit of file descriptors must be read before they can run out.
    read()
    this.#stopResources = host.work.addResources(read)
    this.#stopRows = recordResources(host, this.#probe)
    const keepElsewhere = (nodeId: string, ids: readonly string[]): void =>
      void this.#asking.ask(nodeId, 'keepSpans', ids)
    host.work.examples.keepElsewhere = keepElsewhere
    if (host.meters !== undefined) host.meters.routes.callers.issuers = this.#edges
    // A call fails after its node has left, so that node must still be known.
    host.callMeters?.relyOn((nodeId) => this.#reports.lastOf(nodeId)?.measuresWork === true)
    host.work.nameOf = (nodeId) =>
      nodeId === this.#running.nodeId
        ? this.#nameOf(nodeId)
        : nodeName(this.#reports.lastOf(nodeId)?.name, nodeId)
    await this.#changes.start(keys)
    this.#startedAt = host.env.clock.wall()
    this.#compareLater(COMPARE_AFTER_MS)
  }

  stop(): void {
    this.#stopRows?.()
    this.#stopResources?.()
    this.#stopResources = undefined
    this.#running.host.work.examples.keepElsewhere = undefined
    const { meters } = this.#running.host
    if (meters !== undefined) meters.routes.callers.issuers = undefined
    this.#cancelComparison?.()
    this.#changes.stop()
  }

  #nameOf(nodeId: string): string {
    const { host } = this.#running
    const isOwn = nodeId === this.#running.nodeId
    return nodeName(isOwn ? host.settings.name : this.#reports.of(nodeId)?.name, nodeId)
  }

  #compareLater(delayMs: number): void {
    this.#cancelComparison = this.#running.host.env.timers.after(delayMs, async () => {
      const compared = await this.#compareSettings()
      if (!compared && this.#stopResources !== undefined && delayMs < 100 * COMPARE_AFTER_MS)
        this.#compareLater(2 * delayMs)
    })
  }

  /**
   * Reports the settings in which a few linked nodes of the same service agree with each other, but
   * not with this one.
   * @returns False if no node answered.
   */
  async #compareSettings(): Promise<boolean> {
    const { host, nodeId, remote } = this.#running
    const asked = remote.hops
      .siblings()
      .filter((id) => this.#reports.of(id)?.service === host.service)
      .slice(0, COMPARED_NODES_MAX)
    const [first, ...rest] = await this.#asking.askAll(asked, 'chosenSettings', null)
    if (first === undefined) return false
    const others = rest.length === 0 ? `${this.#nameOf(first.nodeId)} has` : 'other nodes have'
    const { chosen, previous } = this.#changes
    const differences = settingDifferences(chosen, first.answer)
      .filter(({ name }) => rest.every(({ answer }) => answer[name] === first.answer[name]))
      // A value that differs from the previous run has already been reported as a change.
      .filter(({ name }) => previous === undefined || previous[name] === chosen[name])
      .filter(({ section }) => affectsWork(section))
    const comparison = previous === undefined ? 'unknown' : 'unchanged'
    for (const { name, other, own, section } of differences.slice(0, DIFFERENCES_MAX)) {
      const summary = `${this.#nameOf(nodeId)} has ${name} = ${own}, while ${others} ${other}`
      const difference = { kind: 'setting', summary, section, comparison, labels: {} } as const
      // The difference has been in effect since the start, so its harm may have begun already.
      host.work.changed(difference, this.#startedAt)
    }
    return true
  }
}

/**
 * Starts the monitoring of a node in two stages. The first binds the port and records what could
 * not be found out later. The second, node-monitoring.ts, evaluates the records, and is a fifth of
 * a node's code. The table of measurements ends no interval before it has an observer, so the
 * second stage sees all earlier work.
 *
 * A node may put off the second stage until its first request, its first link to another node, or
 * a second after its start. See clean-stop.ts for a node with storage.
 */

import {
  type Cancel,
  type OnDemand,
  withoutSpans,
  withTimeLimit,
} from '../../../core/base/index.ts'
import { StorageError } from '../../../core/storage/index.ts'
import { errorFormsOf, type Log, type ProcessProbe } from '../../../core/telemetry/index.ts'
import { errorLine } from '../../../core/wire/index.ts'
import type { ProcessCrash } from '../../../observe/diagnosis/index.ts'
import type { Meters } from '../../../observe/recording/index.ts'
import { leaveCrashNote, type SelfDiagnosis, takeCrashNote } from '../../diagnosis/index.ts'
import { createProcessProbe, type RunningFabric } from '../../host/index.ts'
import type { MonitoredNode } from '../common/monitored-node.ts'
import { EvidenceKeeper } from '../evidence/evidence-keeper.ts'
import { NodeWork } from '../work/node-work.ts'
import { CleanStop } from './clean-stop.ts'
import { createMonitoringServer, type MonitoringServer } from './monitoring.ts'
import type { NodeMonitoring } from './node-monitoring.ts'

const LOAD_AFTER_MS = 1_000
const RETRY_MS = 10_000
const STORAGE_RETRY_MS = 500
/** How long a stopping node waits for the second stage before it says goodbye. */
const LEAVING_MS = 5_000

export interface MonitoringLoaderDeps {
  readonly node: Omit<MonitoredNode, 'diagnosis' | 'explain' | 'startedAt'>
  readonly running: RunningFabric
  readonly meters: Meters
  readonly log: Log
  readonly diagnosis: OnDemand<SelfDiagnosis>
}

export class MonitoringLoader {
  /** Undefined on a simulated machine, which has no HTTP service. */
  readonly server: MonitoringServer | undefined
  readonly #deps: MonitoringLoaderDeps
  readonly #probe: ProcessProbe
  readonly #work: NodeWork
  readonly #keeper: EvidenceKeeper
  readonly #startedAt: number
  /** Cancels the timers and the observer that would begin the load. */
  readonly #triggers: Cancel[] = []
  #loading: Promise<NodeMonitoring> | undefined
  #loaded: NodeMonitoring | undefined
  #cleanStop: CleanStop | undefined
  /** The error that ended the previous process. */
  #crash: ProcessCrash | undefined
  #stopNotingCrashes: Cancel | undefined
  /** Whether the second stage was put off, so that its failure cannot fail the start. */
  #isLate = false
  #isStopped = false

  constructor(deps: MonitoringLoaderDeps) {
    const { log, node, running } = deps
    const { env, machine } = running.host
    this.#deps = deps
    this.#startedAt = env.clock.wall()
    this.#probe = machine?.probe ?? createProcessProbe()
    this.#work = new NodeWork(running, node, this.#probe)
    this.#keeper = new EvidenceKeeper({ running, log, startedAt: this.#startedAt })
    running.host.work.erasures.holder = {
      survey: async (work) => (await this.load()).eraser.survey(work),
      erase: async (erasure) => (await this.load()).eraser.erase(erasure),
    }
    if (machine === undefined)
      this.server = createMonitoringServer(running, () => this.load(), node.findHolder)
  }

  get ifLoaded(): NodeMonitoring | undefined {
    return this.#loaded
  }

  /** Rejects with `MonitorListenError` if the server cannot listen. */
  async start(): Promise<void> {
    const { env, machine, release, settings, storage } = this.#deps.running.host
    const opened = storage.open()
    await this.#work.start(opened?.isDurable === true ? opened.keys : undefined)
    this.#keeper.start()
    const path = opened !== undefined && 'path' in opened ? opened.path : undefined
    if (path !== undefined && machine === undefined) {
      this.#crash = takeCrashNote(path)
      this.#stopNotingCrashes = leaveCrashNote(path, env, errorFormsOf(env.log))
    }
    const mayWait = machine === undefined && !opened?.passive
    const lasting = opened?.cluster ?? opened
    if (mayWait && lasting?.isDurable) {
      const run = [this.#deps.node.version, release, this.#work.chosenSettings]
      this.#cleanStop = new CleanStop(env, lasting.keys, run)
    }
    // The second stage checks the names of disabled actions, and a mistake there must fail the
    // start.
    const isNeeded = this.#crash !== undefined || settings.mgmtDisabledActions.length > 0
    if (mayWait && (await this.#cleanStop?.take()) !== false && !isNeeded) {
      const load = () => this.#loadInBackground()
      this.#isLate = true
      this.#probe.start()
      this.#triggers.push(
        env.timers.after(LOAD_AFTER_MS, load),
        env.timers.every(RETRY_MS, load),
        this.#deps.running.fabric.peers.events.observe(({ type }) => {
          if (type === 'connection_established') load()
        }),
      )
    } else await this.load()
    await this.server?.start()
  }

  /** Resolves when the second stage runs. If its code cannot be read, the next call tries again. */
  load(): Promise<NodeMonitoring> {
    this.#loading ??= withoutSpans(() => this.#load()).catch((error: unknown) => {
      if (this.#loaded === undefined) this.#loading = undefined
      throw error
    })
    return this.#loading
  }

  /**
   * Begins an orderly stop, while the node still has its links. Returns undefined if there is
   * nothing to wait for.
   */
  leave(): Promise<unknown> | undefined {
    const cleanStop = this.#cleanStop
    this.#stopNotingCrashes?.()
    if (cleanStop === undefined || this.#isStopped) return this.#loaded?.degradations.leave()
    // Only the second stage stores the measurements.
    const { timers } = this.#deps.running.host.env
    const late = () => new Error('monitoring has not loaded in time')
    return withTimeLimit(timers, LEAVING_MS, () => this.load(), late).then(
      ({ degradations }) => Promise.all([degradations.leave(), cleanStop.note()]),
      () => {},
    )
  }

  async stop(): Promise<void> {
    this.#stopNotingCrashes?.()
    this.#isStopped = true
    this.#cancelTriggers()
    await this.#loading?.catch(() => {})
    // The server would wait for a request that is taking a profile.
    this.#loaded?.stopProfiles()
    await this.server?.stop()
    this.#work.stop()
    if (this.#loaded === undefined) this.#probe.stop()
    else await this.#loaded.stop()
  }

  /** Comes after {@link stop}, so that the lines of the shutdown are stored too. */
  stopStoring(): Promise<void> | undefined {
    return this.#keeper.stop()
  }

  async #load(): Promise<NodeMonitoring> {
    if (this.#isStopped) throw new Error('the node has stopped')
    const { diagnosis, node } = this.#deps
    const { examine, explain, facts } = diagnosis.get()
    const { NodeMonitoring } = await import('./node-monitoring.ts')
    this.#loaded = new NodeMonitoring({
      ...this.#deps,
      node: { ...node, explain, diagnosis: () => facts(), startedAt: this.#startedAt },
      examine,
      probe: this.#probe,
      work: this.#work,
      keeper: this.#keeper,
    })
    this.#cancelTriggers()
    await this.#loaded.start(
      this.#crash,
      this.#isLate ? (part) => this.#restoreLate(part) : undefined,
    )
    return this.#loaded
  }

  async #restoreLate(part: () => Promise<void>): Promise<void> {
    const { log, timers } = this.#deps.running.host.env
    for (let failures = 0; ; failures++) {
      try {
        return await part()
      } catch (error) {
        if (this.#isStopped || !(error instanceof StorageError)) throw error
        if (failures === 0)
          log
            .scope('fabric.monitoring')
            .error(`monitoring waits for the storage: ${errorLine(error)}`)
        await new Promise<void>((resolve) => timers.after(STORAGE_RETRY_MS, resolve))
      }
    }
  }

  #loadInBackground(): void {
    const log = this.#deps.running.host.env.log.scope('fabric.monitoring')
    this.load().catch((error: unknown) =>
      log.error(
        `monitoring could not be loaded, so this node raises no alerts: ${errorLine(error)}`,
        error,
      ),
    )
  }

  #cancelTriggers(): void {
    for (const cancel of this.#triggers.splice(0)) cancel()
  }
}

/**
 * The life cycle of a node that is one process of a machine. It gets its slot, waits for its turn,
 * serves the shared ports, and hands them over to the other processes before it exits. This applies
 * to the first node that a supervised application creates.
 */
import cluster from 'node:cluster'
import { rmSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { storageDirectory } from '../../../cluster/persistence/index.ts'
import type { LogScope } from '../../../core/base/index.ts'
import type { Settings } from '../../../core/settings/index.ts'
import type { CallCounts, RunningFabric } from '../../host/index.ts'
import {
  type Assignment,
  HEARTBEAT_MS,
  type Listeners,
  leaveService,
  MachineCalls,
  type MachineReport,
  type MachineView,
  machineViews,
  mainProtocol,
  SupervisorChannel,
  type WantedPorts,
  watchRequests,
} from '../../host/index.ts'
import { loadDirectoryLock } from '../../storage/index.ts'
import { refuseLeftStorage } from './left-storage.ts'
import { type ProcessSettings, processSettings } from './process-settings.ts'
import { SharedServers } from './shared-servers.ts'

interface StoppableNode {
  readonly url: string
  readonly monitoringUrl: string | null
  stopConsumers(): void
  stop(): Promise<void>
}

/** The drain time used when `drain_seconds` is 0. */
const DRAIN_SECONDS = 30
/** How long a process waits for its links to the other processes before it serves without them. */
const LINKING_MS = 10_000
/**
 * A signal to the whole process group also reaches the supervisor, whose updated report arrives
 * within this time.
 */
const SIGNAL_MS = 50
/** Clients that connect for a single request finish within this time. */
const NOTICE_MS = 500
/**
 * How long the application's servers may keep requests open before the application gets its signal.
 * Some requests, such as event streams, never end.
 */
const REQUESTS_MS = 3_000
/**
 * The other processes hear within this time that this one is closing. They then hold their calls to
 * its queues, and those that they have sent already are answered.
 */
const CLOSING_MS = 300
/** How long the application may take to exit after its node has stopped. */
const PROGRAM_ENDS_MS = 10_000
/**
 * Handlers must leave this much time before the forced exit, for the node's stop and the cleanup.
 */
const CLEANUP_MS = 5_000
/**
 * The head start that a member of a coordination group gets when a schedule is due. It is preferred
 * because it also coordinates with other machines.
 */
const MEMBER_LEAD_MS = 2_000
const POLL_INTERVAL_MS = 10

let isTaken = false

/**
 * Assigns this process its slot. Returns undefined for any further node of the application, which
 * runs as an ordinary node.
 * @throws {ProcessesError} If the process cannot run with these settings.
 */
export async function takePlace(given: Settings): Promise<SupervisedProcess | undefined> {
  if (isTaken) return undefined
  isTaken = true
  const supervised = new SupervisedProcess(given.drainSeconds || DRAIN_SECONDS)
  await supervised.assign(given)
  machineViews.set(supervised.settings, supervised)
  return supervised
}

export class SupervisedProcess implements MachineView {
  readonly #drainMs: number
  readonly #channel = new SupervisorChannel(() => void this.#end())
  readonly #servers = new SharedServers()
  readonly #requests = watchRequests()
  /** This field and the next are set by {@link assign}. */
  #assignment!: Assignment
  #own!: ProcessSettings
  /** Undefined until the node starts. */
  #node: StoppableNode | undefined
  #running: RunningFabric | undefined
  #calls: MachineCalls | undefined
  #leaving: Promise<void> | undefined
  #wanted: WantedPorts | undefined
  /**
   * How long this process delays its claim on a schedule, so that a group member can claim it
   * first.
   */
  #claimDelayMs = 0
  /**
   * Returns the node that has the SQLite directory open. Undefined if the node does not use SQLite.
   */
  #ownerOfStorage: (() => string | undefined) | undefined
  #heartbeat: NodeJS.Timeout | undefined
  #isEnding = false
  /** The time of the forced exit, on the `performance.now()` clock. */
  #exitAtMs = Number.POSITIVE_INFINITY
  /**
   * Whether the application has received its stop signal, and whether it has a handler for it. A
   * second signal would end it immediately.
   */
  #signal: 'none' | 'handled' | 'unhandled' = 'none'
  readonly #stopped = Promise.withResolvers<void>()
  #isReplaced = false

  constructor(drainSeconds: number) {
    this.#drainMs = drainSeconds * 1000
  }

  get number(): number {
    return this.#assignment.number
  }

  get directory(): string {
    return this.#assignment.directory
  }

  get settings(): Settings {
    return this.#own.settings
  }

  /** The address at which clients reach the machine. Its host is taken from the node's id. */
  get sharedUrl(): string {
    const url = new URL(this.#running?.nodeId ?? this.#own.sharedUrls[0])
    return `${mainProtocol(this.settings)}://${url.hostname}:${this.#assignment.ports.shared}`
  }

  get report(): MachineReport {
    return this.#channel.report
  }

  get callCounts(): Readonly<CallCounts> | undefined {
    return this.#calls?.counts
  }

  /** Whether this process is stopping while other processes of its machine keep running. */
  get isReplaced(): boolean {
    return this.#isReplaced
  }

  async claim(key: string, dueMs: number): Promise<boolean> {
    if (this.#claimDelayMs > 0) await sleep(this.#claimDelayMs)
    return this.#channel.claim(key, dueMs)
  }

  /** Rejects with `ProcessesError` if the process cannot run with these settings. */
  async assign(given: Settings): Promise<void> {
    const { host, monitoringEnabled, monitoringPort, port } = given
    const wanted = { host, port, monitoringPort: monitoringEnabled ? monitoringPort : null }
    const drainSeconds = this.#drainMs / 1000
    try {
      const assignment = await this.#channel.assignment({ mpreg: 'created', wanted, drainSeconds })
      const running = this.#channel.running(assignment.id).map(({ number }) => number)
      this.#assignment = assignment
      this.#wanted = wanted
      this.#own = processSettings(given, assignment, running)
      if (given.coordinationMembers.length > this.settings.coordinationMembers.length)
        this.#claimDelayMs = MEMBER_LEAD_MS
      refuseLeftStorage(given, assignment.ports.own.length)
      if (given.persistenceConfig?.mode === 'sqlite') {
        const { ownerOf } = await loadDirectoryLock()
        this.#ownerOfStorage = () => ownerOf(storageDirectory(this.settings))
      }
    } catch (error) {
      this.failed(error)
      throw error
    }
  }

  /**
   * An application may use its storage before it starts its node, for example with
   * `node.queues.get`. In that case the process's turn begins here. Such a call is synchronous
   * and cannot await a promise, so the thread sleeps.
   */
  takeStorage(): void {
    const predecessor = this.report.processes[this.number - 1]?.id ?? this.#assignment.id
    if (this.#ownerOfStorage === undefined || predecessor === this.#assignment.id) return
    void this.#channel.prepared()
    const deadlineMs = performance.now() + this.#drainMs + 2 * PROGRAM_ENDS_MS
    const never = new Int32Array(new SharedArrayBuffer(4))
    while (this.#ownerOfStorage() !== undefined && performance.now() < deadlineMs)
      Atomics.wait(never, 0, 0, POLL_INTERVAL_MS)
  }

  /** Resolves when the node may open its storage and its ports. */
  async waitForTurn(node: StoppableNode): Promise<void> {
    await this.#channel.prepared()
    this.#node = node
    for (const signal of ['SIGINT', 'SIGTERM'] as const)
      process.prependOnceListener(signal, this.#onSignal)
    // Ignore SIGHUP. It tells the supervisor to reload, but a terminal hang-up also reaches the
    // child processes.
    process.on('SIGHUP', () => {})
  }

  /** Called before any listener is opened. */
  async join(running: RunningFabric): Promise<void> {
    this.#running = running
    this.#calls = new MachineCalls(running.host, this.#assignment, this.#channel)
    running.machineCalls = this.#calls
    await this.#calls.open()
  }

  /**
   * Opens the shared ports once the node has synchronized with the other processes. A client that
   * connected earlier would not find all functions.
   */
  async serve(listeners: Pick<Listeners, 'share'>): Promise<void> {
    const running = this.#running as RunningFabric
    const { fabric, host, remote } = running
    const missing = (): string[] =>
      this.#others().flatMap(({ url }) =>
        url === null || remote.links.isConnected(url) ? [] : url,
      )
    if (!(await until(() => missing().length === 0, LINKING_MS)))
      host.env.log.scope('server').warn(`no link to the processes at ${missing().join(', ')}`)
    await fabric.sync.barrier()
    await listeners.share(this.#own.sharedUrls, (connection) => running.accept(connection))
    await this.#reportPorts(host.env.log.scope('server'))
    const { monitoringUrl, url } = this.#node as StoppableNode
    this.#channel.send({ mpreg: 'ready', url, sharedUrl: this.sharedUrl, monitoringUrl })
    this.#heartbeat = setInterval(
      () => this.#channel.send({ mpreg: 'alive' }),
      HEARTBEAT_MS,
    ).unref()
  }

  /**
   * Called when the node cannot start. The process exits even if the application catches the error,
   * because only a new process can take over the slot.
   */
  failed(error: unknown): void {
    this.#channel.failing(error)
    this.close()
    process.channel?.unref()
    setTimeout(() => process.exit(1), PROGRAM_ENDS_MS).unref()
  }

  /**
   * Moves the clients to the other processes and waits for the work that is running here. The node
   * calls this before it stops.
   */
  leave(): Promise<void> {
    this.#leaving ??= this.#leave()
    return this.#leaving
  }

  /** How much longer the node may wait for its calls and handlers. */
  workSecondsLeft(): number {
    return Math.max(1, Math.round((this.#exitAtMs - CLEANUP_MS - performance.now()) / 1000))
  }

  /**
   * Answers the calls that are still pending at other processes. Must be called while the client
   * connections are still open.
   */
  close(): void {
    this.#calls?.close()
  }

  /**
   * Called when the node has stopped, for whatever reason. The application may keep running. If it
   * has nothing else to do, it exits and is restarted.
   */
  stopped(): void {
    clearInterval(this.#heartbeat)
    this.#stopped.resolve()
    process.channel?.unref()
  }

  /** Reports automatically chosen ports to the callbacks, as a standalone node does. */
  async #reportPorts(log: LogScope): Promise<void> {
    const { monitoringEnabled, monitoringPort, onMonitoringPortAssigned, onPortAssigned } =
      this.settings
    try {
      if (this.#wanted?.port === null) await onPortAssigned?.(this.#assignment.ports.shared)
      if (monitoringEnabled && this.#wanted?.monitoringPort === null)
        await onMonitoringPortAssigned?.(monitoringPort as number)
    } catch (error) {
      log.error('on_port_assigned or on_monitoring_port_assigned failed', error)
    }
  }

  #others(): MachineReport['processes'] {
    return this.#channel.running(this.#assignment.id)
  }

  async #leave(): Promise<void> {
    const calls = this.#calls
    if (this.#running === undefined || calls === undefined) return
    const { host, remote } = this.#running
    const deadlineMs = performance.now() + this.#drainMs
    const leftMs = (): number => Math.max(0, deadlineMs - performance.now())
    await sleep(SIGNAL_MS)
    this.#isReplaced = this.#others().length > 0
    // Open calls may wait for jobs, and only a process of this machine is sure to consume those.
    if (this.#isReplaced) this.#node?.stopConsumers()
    this.#servers.endKeepAlive()
    if (this.#isReplaced) {
      this.#servers.refuseNew()
      await sleep(NOTICE_MS)
    }
    calls.leave(this.#drainMs)
    await until(() => calls.moveClients(), leftMs())
    await until(
      async () => (await this.#servers.closeIdle()) === 0,
      Math.min(REQUESTS_MS, leftMs()),
    )
    const isOutside = (id: string): boolean => this.report.processes.every(({ url }) => url !== id)
    if (this.#isReplaced || remote.hops.siblings().some(isOutside))
      await leaveService(host.env, host.drain, leftMs())
    else await until(() => calls.isIdle(), leftMs())
    host.drain.hasLeftService = true
    if (this.#isReplaced) {
      this.#channel.send({ mpreg: 'closing' })
      await sleep(CLOSING_MS)
    }
    for (const { count, what } of host.drain.left())
      host.env.log.scope('server').warn(`the process stops with ${count} ${what}`)
  }

  /** Ends the application, through its own SIGTERM handler if it has one. */
  async #end(): Promise<void> {
    if (this.#isEnding) return
    this.#isEnding = true
    const node = this.#node
    if (node === undefined) process.exit()
    this.#exitAtMs = performance.now() + this.#drainMs + PROGRAM_ENDS_MS
    // If the supervisor is gone, nothing else would kill a process that fails to exit.
    setTimeout(() => process.exit(1), this.#drainMs + PROGRAM_ENDS_MS).unref()
    process.once('exit', () => {
      if (this.#channel.isOrphaned)
        rmSync(this.#assignment.directory, { recursive: true, force: true })
    })
    const deadlineMs = performance.now() + this.#drainMs
    await this.leave()
    if (this.#signal === 'none') process.emit('SIGTERM', 'SIGTERM')
    await (this.#signal === 'unhandled' ? node.stop() : this.#stopped.promise)
    await this.#requests.finish(deadlineMs - performance.now())
    if (this.#signal === 'unhandled') process.exit()
    // Disconnecting closes any servers that the application left open.
    if (process.connected) cluster.worker?.disconnect()
    setTimeout(() => process.exit(), PROGRAM_ENDS_MS).unref()
  }

  /**
   * Registered as the signal's first listener, so that it can see whether the application has a
   * listener too.
   */
  readonly #onSignal = (signal: NodeJS.Signals): void => {
    if (this.#signal !== 'none') return
    this.#signal = process.listenerCount(signal) > 0 ? 'handled' : 'unhandled'
    void this.#end()
  }
}

/** Resolves with false if the condition does not become true within `longestMs`. */
async function until(holds: () => boolean | Promise<boolean>, longestMs: number): Promise<boolean> {
  const deadlineMs = performance.now() + longestMs
  while (!(await holds())) {
    if (performance.now() >= deadlineMs) return false
    await sleep(POLL_INTERVAL_MS)
  }
  return true
}

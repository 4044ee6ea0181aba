/**
 * Starts the processes of a machine, restarts them when they fail, and replaces them on a reload.
 * It handles no client or node traffic.
 *
 * A successor needs its predecessor's ports and storage. It therefore runs the application up to
 * `node.start()` and waits there, and only then is the old process stopped.
 *
 * A stuck process is reported but not killed, because it may be in a long computation or paused in
 * a debugger.
 */

import type { Env, LogScope } from '../../../../core/base/index.ts'
import { errorFormsOf, REDACTED } from '../../../../core/telemetry/index.ts'
import {
  HEARTBEAT_MS,
  isServing,
  type MachinePorts,
  type MachineReport,
  type ProcessAddresses,
  ProcessesError,
  type ProcessFailure,
  RESTART_EXIT_CODE,
  type ToSupervisor,
  type WantedPorts,
} from '../../../host/index.ts'
import { ChildProcess, PHASE_MS, type Spawned } from './child-process.ts'
import { Slot } from './slot.ts'

export interface ProcessEvents {
  message(message: ToSupervisor): void
  /** Called when the process starts listening on another shared port. */
  listening(): void
  ended(code: number | null, signal: string | null): void
}

/** The operating system services that the supervisor needs. */
export interface ProcessHost {
  readonly directory: string
  spawn(number: number, events: ProcessEvents): Spawned
  /** Rejects with `ProcessesError` if the ports cannot be assigned. */
  portsFor(wanted: WantedPorts): Promise<MachinePorts>
  /** Removes the socket and the journal of a process that exited long ago. */
  removeFiles(id: number): void
}

/**
 * A process that has run this long counts as stable, so a later failure is not a startup failure.
 */
const STABLE_MS = 10_000
/**
 * The number of consecutive failures after which the supervisor gives up on an application that has
 * never run stably.
 */
const START_ATTEMPTS = 3
/** How long a successor may take to listen on as many ports as its predecessor. */
const LISTENING_MS = 10_000
/** How long a successor must live before the next process is replaced. */
const PROBATION_MS = 1_000
/** The number of exited processes whose journals are kept. */
const ENDED_KEPT = 64
const CLAIMS_MAX = 100_000

export class Supervisor {
  readonly #env: Pick<Env, 'clock' | 'timers'>
  readonly #log: LogScope
  readonly #host: ProcessHost
  readonly #slots: readonly Slot[]
  /** All processes that have not exited, including a waiting successor. */
  readonly #children = new Set<ChildProcess>()
  readonly #ended: number[] = []
  /** The latest due time granted for each schedule, with the least recently granted first. */
  readonly #claims = new Map<string, { readonly dueMs: number; readonly number: number }>()
  readonly #outcome = Promise.withResolvers<void>()
  #state: 'starting' | 'running' | 'stopping' = 'starting'
  #lastId = 0
  /**
   * Becomes false once a process has been stable or a reload has begun. A broken new version of the
   * application must not bring down the processes of the old one.
   */
  #mayGiveUp = true
  #isReloading = false
  #replacedNode: string | undefined
  /** True if a reload was requested but has not begun. */
  #isReloadDue = false
  #reloadFailure: ProcessFailure | null = null

  constructor(env: Pick<Env, 'clock' | 'log' | 'timers'>, host: ProcessHost, count: number) {
    this.#env = env
    this.#log = env.log.scope('server')
    this.#host = host
    this.#slots = Array.from({ length: count }, (_, index) => new Slot(index + 1))
  }

  /**
   * Resolves when all processes have exited after {@link stop}.
   * @param onReady Called with the addresses of the first process once all processes are up.
   * @throws {ProcessesError} If the processes cannot start.
   */
  run(onReady: (addresses: ProcessAddresses) => void): Promise<void> {
    const stopChecks = this.#env.timers.every(HEARTBEAT_MS, () => this.#checkProcesses())
    void this.#startAll(onReady)
    return this.#outcome.promise.finally(stopChecks)
  }

  /** Replaces the processes one by one. */
  reload(): void {
    this.#isReloadDue = true
    void this.#reloadWhileDue()
  }

  /**
   * Stops all processes gracefully.
   * @param error The reason, if the supervisor is giving up.
   */
  async stop(error?: ProcessesError): Promise<void> {
    if (this.#state === 'stopping') return
    this.#state = 'stopping'
    for (const slot of this.#slots) slot.cancelTimer?.()
    const stopping = [...this.#children].map((child) => this.#stopChild(child))
    this.#publish()
    await Promise.all(stopping)
    if (error === undefined) this.#outcome.resolve()
    else this.#outcome.reject(error)
  }

  kill(): void {
    for (const child of this.#children) child.spawned.kill()
  }

  report(): MachineReport {
    return {
      processes: this.#slots.map((slot) => slot.report()),
      ended: [...this.#ended],
      reloadFailure: this.#reloadFailure,
      replacedNode: this.#replacedNode,
    }
  }

  /**
   * The first process starts alone, so that a configuration error is reported only once and the
   * application initializes its database only once.
   */
  async #startAll(onReady: (addresses: ProcessAddresses) => void): Promise<void> {
    const [first, ...others] = this.#slots as [Slot, ...Slot[]]
    const addresses = await this.#startFirstTime(first)
    if (addresses === undefined) return
    await Promise.all(others.map((slot) => this.#startFirstTime(slot)))
    if (this.#state !== 'starting') return
    this.#state = 'running'
    this.#log.info(`machine started url=${addresses.sharedUrl} processes=${this.#slots.length}`)
    onReady(addresses)
    void this.#reloadWhileDue()
  }

  async #startFirstTime(slot: Slot): Promise<ProcessAddresses | undefined> {
    if (this.#state === 'stopping') return undefined
    const child = this.#spawn(slot.number)
    this.#occupy(slot, child)
    await child.until(() => child.addresses !== undefined)
    return child.addresses
  }

  #spawn(number: number): ChildProcess {
    const { clock, timers } = this.#env
    const spawned = this.#host.spawn(number, {
      message: (message) => this.#receive(child, message),
      listening: () => child.listened(),
      ended: (code, signal) => this.#onEnded(child, code, signal),
    })
    const init = { id: ++this.#lastId, number, spawned, startedAt: clock.wall() }
    const child = new ChildProcess(timers, init)
    this.#children.add(child)
    return child
  }

  #occupy(slot: Slot, child: ChildProcess): void {
    slot.cancelTimer?.()
    slot.child = child
    if (child.phase === 'prepared') child.start()
    this.#publish()
  }

  #slotOf({ number }: ChildProcess): Slot {
    return this.#slots[number - 1] as Slot
  }

  #receive(child: ChildProcess, message: ToSupervisor): void {
    if (child.hasEnded) return
    switch (message.mpreg) {
      case 'created':
        child.drainSeconds = message.drainSeconds
        void this.#assign(child, message.wanted)
        break
      case 'prepared':
        child.enter('prepared')
        if (this.#slotOf(child).child === child && child.phase === 'prepared') child.start()
        break
      case 'ready':
        this.#onReady(child, message)
        break
      case 'alive':
        this.#onHeartbeat(child)
        break
      case 'closing':
        if (!this.#isReloading || child.phase !== 'stopping') break
        this.#replacedNode = child.addresses?.url
        this.#publish()
        break
      case 'claim':
        child.spawned.send({
          mpreg: 'claimed',
          isGranted: this.#claim(child, message.key, message.dueMs),
        })
        break
      case 'failing': {
        // The reason goes into logs and alerts. That of a failed start keeps its advice in any
        // case.
        const forms = message.isUncaught ? errorFormsOf(this.#log) : REDACTED
        child.reason ||= message.reason && forms.text(message.reason)
      }
    }
  }

  #onHeartbeat(child: ChildProcess): void {
    const wasStuck = child.isStuck
    child.heartbeat()
    if (!wasStuck) return
    this.#log.info(`process ${child.number} responds again`)
    this.#publish()
  }

  #checkProcesses(): void {
    for (const { child } of this.#slots) {
      if (child === undefined || child.isStuck) continue
      child.check()
      if (!child.isStuck) continue
      const problem = child.phase === 'ready' ? 'does not respond' : 'has not started its node yet'
      this.#log.warn(`process ${child.number} ${problem} pid=${child.spawned.pid}`)
      this.#publish()
    }
  }

  /** A process gets its tick again if it could not store it, and so does its successor. */
  #claim({ number }: ChildProcess, key: string, dueMs: number): boolean {
    const last = this.#claims.get(key)
    if (last !== undefined && dueMs <= last.dueMs)
      return dueMs === last.dueMs && number === last.number
    this.#claims.delete(key)
    this.#claims.set(key, { dueMs, number })
    if (this.#claims.size > CLAIMS_MAX)
      this.#claims.delete(this.#claims.keys().next().value as string)
    return true
  }

  async #assign({ id, number, spawned }: ChildProcess, wanted: WantedPorts): Promise<void> {
    try {
      const ports = await this.#host.portsFor(wanted)
      const assignment = { id, number, ports, directory: this.#host.directory }
      spawned.send({ mpreg: 'assigned', assignment, report: this.report() })
    } catch (error) {
      spawned.send({ mpreg: 'refused', reason: (error as Error).message })
    }
  }

  #onReady(child: ChildProcess, addresses: ProcessAddresses): void {
    const slot = this.#slotOf(child)
    child.addresses = addresses
    child.enter('ready')
    if (child.phase !== 'ready') return
    slot.url = addresses.url
    if (this.#replacedNode === slot.url) this.#replacedNode = undefined
    slot.cancelTimer = this.#env.timers.after(STABLE_MS, () => {
      this.#mayGiveUp = false
      slot.failuresInRow = 0
      this.#publish()
    })
    this.#log.info(`process ${slot.number} is ready pid=${child.spawned.pid} id=${addresses.url}`)
    this.#publish()
  }

  #onEnded(child: ChildProcess, code: number | null, signal: string | null): void {
    const slot = this.#slotOf(child)
    const wasStopped = child.phase === 'stopping'
    const how = signal === null ? `exit code ${code}` : `signal ${signal}`
    child.reason = child.reason === '' ? how : `${how}: ${child.reason}`
    child.enter('ended')
    this.#children.delete(child)
    if (this.#ended.push(child.id) > ENDED_KEPT)
      this.#host.removeFiles(this.#ended.shift() as number)
    if (slot.child === child) {
      slot.cancelTimer?.()
      slot.child = undefined
      if (!wasStopped) this.#restart(slot, child, code)
    }
    this.#publish()
  }

  #restart(slot: Slot, { addresses, reason }: ChildProcess, code: number | null): void {
    const { number } = slot
    if (code === RESTART_EXIT_CODE && addresses !== undefined) {
      slot.replacements++
      this.#occupy(slot, this.#spawn(number))
      return
    }
    const pauseMs = slot.failed({ at: this.#env.clock.wall(), reason })
    const isHopeless = slot.url === null || slot.failuresInRow >= START_ATTEMPTS
    if (isHopeless && this.#mayGiveUp) {
      void this.stop(new ProcessesError(`process ${number} cannot start: it ended with ${reason}`))
      return
    }
    this.#log.warn(`process ${number} ended with ${reason}; it starts again in ${pauseMs / 1000} s`)
    slot.cancelTimer = this.#env.timers.after(pauseMs, () => {
      slot.restarts++
      this.#occupy(slot, this.#spawn(number))
    })
  }

  async #reloadWhileDue(): Promise<void> {
    if (this.#isReloading) return
    this.#isReloading = true
    while (this.#isReloadDue && this.#state === 'running') {
      this.#isReloadDue = false
      await this.#replaceAll()
    }
    this.#isReloading = false
  }

  /**
   * Processes that are down or stuck are replaced first, since that loses no capacity. Process 1 is
   * replaced last, because it may be a member of a group.
   */
  async #replaceAll(): Promise<void> {
    this.#mayGiveUp = false
    this.#log.info(`reload begins processes=${this.#slots.length}`)
    const isUp = (slot: Slot): number => Number(isServing(slot.report()))
    for (const slot of this.#slots.toSorted((a, b) => isUp(a) - isUp(b) || b.number - a.number)) {
      const problem = await this.#replace(slot)
      this.#replacedNode = undefined
      this.#publish()
      if (this.#state !== 'running') return
      if (problem === undefined) continue
      const reason = `the new process ${slot.number} ${problem}`
      this.#reloadFailure = { at: this.#env.clock.wall(), reason }
      this.#log.error(`the reload stopped, and the running processes stay in service: ${reason}`)
      this.#publish()
      return
    }
    this.#reloadFailure = null
    this.#log.info('reload done')
    this.#publish()
  }

  /**
   * Resolves with a description of what went wrong, or with undefined once the successor is
   * serving.
   */
  async #replace(slot: Slot): Promise<string | undefined> {
    const next = this.#spawn(slot.number)
    const ending = (): string => `ended with ${next.reason}`
    const tooSlow = `started no node within ${PHASE_MS / 1000} s`
    if (!(await next.until(() => next.phase === 'prepared', PHASE_MS))) {
      if (next.hasEnded) return ending()
      await next.stop()
      return tooSlow
    }
    const old = slot.child
    slot.cancelTimer?.()
    if (old !== undefined) {
      const stopping = this.#stopChild(old)
      this.#publish()
      await stopping
    }
    if (this.#state !== 'running') return undefined
    if (next.hasEnded) {
      this.#restart(slot, next, null)
      return ending()
    }
    slot.replacements++
    this.#occupy(slot, next)
    await next.until(() => next.phase === 'ready' || next.isStuck)
    if (next.isStuck) return tooSlow
    await next.until(() => next.listening >= (old?.listening ?? 0), LISTENING_MS)
    return (await next.until(() => next.hasEnded, PROBATION_MS)) ? ending() : undefined
  }

  async #stopChild(child: ChildProcess): Promise<void> {
    if (await child.stop()) return
    this.#log.warn(`process ${child.number} did not end in time, and was killed`)
  }

  #publish(): void {
    const report = this.report()
    for (const child of this.#children) child.spawned.send({ mpreg: 'report', report })
  }
}

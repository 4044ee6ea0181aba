/** A process's end of the channel to its supervisor. */

import cluster from 'node:cluster'
import { onProcessEnd } from '../../../core/base/index.ts'
import { ProcessesError } from './errors.ts'
import {
  type Assignment,
  isServing,
  type MachineReport,
  type ProcessReport,
  type ToProcess,
  type ToSupervisor,
} from './messages.ts'

/** The maximum length of the error text that is passed to the supervisor. */
const REASON_CHARACTERS_MAX = 500

export class SupervisorChannel {
  readonly #assigned = Promise.withResolvers<Assignment>()
  readonly #mayStart = Promise.withResolvers<void>()
  readonly #observers = new Set<() => void>()
  /** The callbacks of claims that have not been answered yet. */
  readonly #claims: ((isGranted: boolean) => void)[] = []
  #report: MachineReport = { processes: [], ended: [], reloadFailure: null }
  #isPrepared = false
  #isOrphaned = false

  /**
   * @param onStop Called when the supervisor asks this process to stop, or when the supervisor has
   *   exited.
   */
  constructor(onStop: () => void) {
    process.on('message', (message: Partial<ToProcess> | null) => {
      if (message?.mpreg === 'stop') onStop()
      else if (typeof message?.mpreg === 'string') this.#receive(message as ToProcess)
    })
    const { worker } = cluster
    worker?.once('disconnect', () => {
      if (worker.exitedAfterDisconnect) return
      // Without this flag, Node.js would exit the process immediately and abort the running calls.
      worker.exitedAfterDisconnect = true
      this.#isOrphaned = true
      this.#report = { ...this.#report, replacedNode: undefined }
      for (const settle of this.#claims.splice(0)) settle(true)
      onStop()
    })
    onProcessEnd('uncaughtExceptionMonitor', (error) => this.failing(error, { isUncaught: true }))
  }

  /** The latest report from the supervisor. */
  get report(): MachineReport {
    return this.#report
  }

  /** Whether the supervisor has exited before this process. */
  get isOrphaned(): boolean {
    return this.#isOrphaned
  }

  /** Returns the processes that are serving, except the one with the given id. */
  running(besides: number): readonly ProcessReport[] {
    if (this.#isOrphaned) return []
    return this.#report.processes.filter((one) => isServing(one) && one.id !== besides)
  }

  /** Calls the observer after each report. */
  observe(observer: () => void): () => void {
    this.#observers.add(observer)
    return () => this.#observers.delete(observer)
  }

  /** Asks the supervisor for a slot. Rejects with `ProcessesError` if the supervisor refuses. */
  assignment(asked: Extract<ToSupervisor, { mpreg: 'created' }>): Promise<Assignment> {
    this.send(asked)
    return this.#assigned.promise
  }

  /** Resolves when the process that this one replaces has released its ports and its storage. */
  prepared(): Promise<void> {
    if (!this.#isPrepared) this.send({ mpreg: 'prepared' })
    this.#isPrepared = true
    return this.#mayStart.promise
  }

  /**
   * Without a supervisor, every claim is granted. A scheduled message may then be sent twice, but
   * it is not lost.
   */
  async claim(key: string, dueMs: number): Promise<boolean> {
    if (!process.connected) return true
    this.send({ mpreg: 'claim', key, dueMs })
    return new Promise((resolve) => this.#claims.push(resolve))
  }

  /** Tells the supervisor why this process is about to exit. */
  failing(error: unknown, { isUncaught = false } = {}): void {
    const text = error instanceof Error ? error.message : String(error)
    const [line = ''] = text.slice(0, REASON_CHARACTERS_MAX).split('\n')
    this.send({ mpreg: 'failing', reason: line, isUncaught })
  }

  send(message: ToSupervisor): void {
    // Passing a callback prevents an error event if the channel has just closed.
    if (process.connected) process.send?.(message, () => {})
  }

  #receive(message: ToProcess): void {
    if ('report' in message) this.#report = message.report
    if (message.mpreg === 'assigned') this.#assigned.resolve(message.assignment)
    if (message.mpreg === 'refused') this.#assigned.reject(new ProcessesError(message.reason))
    if (message.mpreg === 'claimed') this.#claims.shift()?.(message.isGranted)
    if (message.mpreg === 'start') this.#mayStart.resolve()
    for (const observer of [...this.#observers]) observer()
  }
}

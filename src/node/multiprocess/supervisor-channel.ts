/** A process's end of the channel to its supervisor. */
import cluster from 'node:cluster'
import { ProcessesError } from './errors.ts'
import {
  type Assignment,
  isServing,
  type MachineReport,
  type ProcessReport,
  type ToProcess,
  type ToSupervisor,
} from './messages.ts'

/** Longest part of an error that the supervisor repeats. */
const REASON_CHARACTERS_MAX = 500

export class SupervisorChannel {
  readonly #assigned = Promise.withResolvers<Assignment>()
  readonly #mayStart = Promise.withResolvers<void>()
  readonly #observers = new Set<() => void>()
  /** Claims that wait for their answers. */
  readonly #claims: ((isGranted: boolean) => void)[] = []
  #report: MachineReport = { processes: [], ended: [], reloadFailure: null }
  #isPrepared = false
  #isOrphaned = false

  /** @param onStop called when the supervisor asks for the end, or has ended itself */
  constructor(onStop: () => void) {
    process.on('message', (message: Partial<ToProcess> | null) => {
      if (message?.mpreg === 'stop') onStop()
      else if (typeof message?.mpreg === 'string') this.#receive(message as ToProcess)
    })
    const { worker } = cluster
    worker?.once('disconnect', () => {
      if (worker.exitedAfterDisconnect) return
      // Without this, Node.js ends the process at once, and running calls with it.
      worker.exitedAfterDisconnect = true
      this.#isOrphaned = true
      this.#report = { ...this.#report, replacedNode: undefined }
      for (const settle of this.#claims.splice(0)) settle(true)
      onStop()
    })
    process.on('uncaughtExceptionMonitor', (error) => this.failing(error))
  }

  /** The latest that the supervisor has sent. */
  get report(): MachineReport {
    return this.#report
  }

  /** Whether the supervisor has ended before this process. */
  get isOrphaned(): boolean {
    return this.#isOrphaned
  }

  /** The processes that serve, besides the one with this id. */
  running(besides: number): readonly ProcessReport[] {
    if (this.#isOrphaned) return []
    return this.#report.processes.filter((one) => isServing(one) && one.id !== besides)
  }

  /** Calls the observer after each report. */
  observe(observer: () => void): () => void {
    this.#observers.add(observer)
    return () => this.#observers.delete(observer)
  }

  /** @throws ProcessesError */
  assignment(asked: Extract<ToSupervisor, { mpreg: 'created' }>): Promise<Assignment> {
    this.send(asked)
    return this.#assigned.promise
  }

  /** Resolves when the process before this one has given up its ports and its storage. */
  prepared(): Promise<void> {
    if (!this.#isPrepared) this.send({ mpreg: 'prepared' })
    this.#isPrepared = true
    return this.#mayStart.promise
  }

  /**
   * Without a supervisor every claim is granted: a scheduled message may come twice, but it comes.
   */
  async claim(key: string, dueMs: number): Promise<boolean> {
    if (!process.connected) return true
    this.send({ mpreg: 'claim', key, dueMs })
    return new Promise((resolve) => this.#claims.push(resolve))
  }

  /** Reports why this process is about to end. */
  failing(error: unknown): void {
    const text = error instanceof Error ? error.message : String(error)
    const [line = ''] = text.slice(0, REASON_CHARACTERS_MAX).split('\n')
    this.send({ mpreg: 'failing', reason: line })
  }

  send(message: ToSupervisor): void {
    // With a callback, a channel that has just closed raises no error event.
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

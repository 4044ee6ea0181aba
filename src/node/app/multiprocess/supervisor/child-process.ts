/** One process of a machine, as its supervisor sees it. */
import type { Timers } from '../../../../core/base/index.ts'
import { HEARTBEAT_MS, type ProcessAddresses, type ToProcess } from '../../../host/index.ts'

/** An operating system process. Tests substitute a fake. */
export interface Spawned {
  readonly pid: number | undefined
  /** Does nothing once the process has exited. */
  send(message: ToProcess): void
  kill(): void
}

/** The phases of a process, in order. A process may exit in any of them. */
type Phase = 'loading' | 'prepared' | 'starting' | 'ready' | 'stopping' | 'ended'

/** How long a process has to exit after its node has drained. */
const ENDING_MS = 14_000
/** A ready process is stuck after this time without a heartbeat. */
const SILENCE_MS = 10_000
/** A process that is not ready yet is stuck after this time in one phase. */
export const PHASE_MS = 60_000

export class ChildProcess {
  readonly id: number
  readonly number: number
  readonly spawned: Spawned
  /** When the process started, in Unix seconds. */
  readonly startedAt: number
  /** Undefined until the process is ready. */
  addresses: ProcessAddresses | undefined
  /**
   * The failure that the process reported. After it exits, this also includes its exit code or
   * signal.
   */
  reason = ''
  drainSeconds = 0
  readonly #timers: Timers
  #phase: Phase = 'loading'
  /** The number of shared ports that the process has listened on, including the application's. */
  #listening = 0
  /**
   * The time since the last heartbeat or phase change. It is counted in checks rather than read
   * from a clock, because a supervisor that was itself suspended has read no heartbeats.
   */
  #silentMs = 0
  readonly #observers = new Set<() => void>()

  constructor(timers: Timers, init: Pick<ChildProcess, 'id' | 'number' | 'spawned' | 'startedAt'>) {
    this.#timers = timers
    this.id = init.id
    this.number = init.number
    this.spawned = init.spawned
    this.startedAt = init.startedAt
  }

  get phase(): Phase {
    return this.#phase
  }

  get listening(): number {
    return this.#listening
  }

  get hasEnded(): boolean {
    return this.#phase === 'ended'
  }

  get isStuck(): boolean {
    if (this.#phase === 'stopping' || this.hasEnded) return false
    return this.#silentMs > (this.#phase === 'ready' ? SILENCE_MS : PHASE_MS)
  }

  heartbeat(): void {
    this.#silentMs = 0
  }

  /** Called once per heartbeat interval. */
  check(): void {
    this.#silentMs += HEARTBEAT_MS
    this.#changed()
  }

  enter(phase: Phase): void {
    this.#silentMs = 0
    if (this.#phase !== 'stopping' || phase === 'ended') this.#phase = phase
    this.#changed()
  }

  listened(): void {
    this.#listening++
    this.#changed()
  }

  /** Lets a prepared process open its storage and its ports. */
  start(): void {
    this.enter('starting')
    this.spawned.send({ mpreg: 'start' })
  }

  /** Stops the process gracefully. If that takes too long, kills it and resolves with false. */
  async stop(): Promise<boolean> {
    if (this.hasEnded) return true
    // A process that has opened nothing has nothing to lose, and may not be listening to the
    // supervisor yet.
    if (this.#phase === 'loading' || this.#phase === 'prepared') this.spawned.kill()
    else this.spawned.send({ mpreg: 'stop' })
    this.enter('stopping')
    if (await this.until(() => this.hasEnded, this.drainSeconds * 1000 + ENDING_MS)) return true
    this.spawned.kill()
    await this.until(() => false)
    return false
  }

  /**
   * Resolves with true once the condition holds, or with false if the process exits or the timeout
   * expires first.
   */
  until(holds: () => boolean, longestMs?: number): Promise<boolean> {
    return new Promise((resolve) => {
      const end = (): void => {
        cancel?.()
        this.#observers.delete(look)
        resolve(holds())
      }
      const look = (): void => {
        if (holds() || this.hasEnded) end()
      }
      const cancel = longestMs === undefined ? undefined : this.#timers.after(longestMs, end)
      this.#observers.add(look)
      look()
    })
  }

  #changed(): void {
    for (const observer of [...this.#observers]) observer()
  }
}

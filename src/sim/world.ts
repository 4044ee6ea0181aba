/**
 * State shared by all hosts of a simulation: one time line, one seed, and the list of violations.
 */
import { createSeededRandom, createVirtualTime, type Random } from '../base/index.ts'
import { ranDry } from './real-io.ts'

/** A violation of a condition that must hold, whatever the injected faults. */
export interface Fault {
  /**
   * Stable name: `uncaught_error`, `real_io`, `codec_mismatch`, or an invariant of the explorer.
   */
  readonly kind: string
  readonly host: string
  readonly message: string
  readonly atMs: number
}

/** Enough to understand the cause. */
const FAULTS_MAX = 100

export class World {
  readonly time = createVirtualTime({ ranDry })
  /** In order of occurrence; the list is bounded, and the first ones are kept. */
  readonly faults: Fault[] = []
  readonly seed: number | string
  readonly #log: ((line: string) => void) | undefined

  /**
   * @param log receives the lines of the log, without newline; the log is the same for the same
   *   seed, byte by byte
   */
  constructor(seed: number | string, log?: (line: string) => void) {
    this.seed = seed
    this.#log = log
  }

  /** A separate source of random numbers for each name. */
  random(name: string): Random {
    return createSeededRandom(`${this.seed}/${name}`, () => this.time.clock.wall() * 1000)
  }

  fault(kind: string, host: string, message: string): void {
    this.note(host, `FAULT ${kind}: ${message}`)
    if (this.faults.length < FAULTS_MAX)
      this.faults.push({ kind, host, message, atMs: this.time.clock.monotonic() })
  }

  /** One line of the run's log: `who` is a host, or the part that acts on hosts. */
  note(who: string, line: string): void {
    this.#log?.(`${(this.time.clock.monotonic() / 1000).toFixed(6).padStart(12)} ${who} ${line}`)
  }
}

/** Thrown by operations that advance time, for the first fault of the simulation. */
export class SimulationFaultError extends Error {
  override readonly name = 'SimulationFaultError'
  readonly fault: Fault

  constructor(fault: Fault) {
    super(`${fault.kind} on ${fault.host} at ${(fault.atMs / 1000).toFixed(3)} s: ${fault.message}`)
    this.fault = fault
  }
}

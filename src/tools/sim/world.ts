/**
 * The state shared by all hosts in a simulation: the timeline, the seed, and the list of
 * violations.
 */
import { createSeededRandom, createVirtualTime, type Random } from '../../core/base/index.ts'
import { ranDry } from './real-io.ts'

/** A violation of a condition that must hold regardless of the injected faults. */
export interface Fault {
  /**
   * A stable name for the kind of violation: `uncaught_error`, `real_io`, `codec_mismatch`, or one
   * of the explorer's invariants.
   */
  readonly kind: string
  readonly host: string
  readonly message: string
  readonly atMs: number
}

/** The maximum number of faults to keep, which is enough to understand the cause. */
const FAULTS_MAX = 100

export class World {
  readonly time: ReturnType<typeof createVirtualTime>
  /** The faults in order of occurrence. The list is bounded and keeps the earliest ones. */
  readonly faults: Fault[] = []
  readonly seed: number | string
  readonly #log: ((line: string) => void) | undefined

  /**
   * @param log Receives each line of the log, without a newline. The same seed always produces a
   *   byte-identical log.
   */
  constructor(seed: number | string, log?: (line: string) => void, startAt?: Date) {
    this.time = createVirtualTime({
      ranDry,
      ...(startAt && { startWall: startAt.getTime() / 1000 }),
    })
    this.seed = seed
    this.#log = log
  }

  /** Returns a seeded random number generator. Each name gets an independent sequence. */
  random(name: string): Random {
    return createSeededRandom(`${this.seed}/${name}`, () => this.time.clock.wall() * 1000)
  }

  fault(kind: string, host: string, message: string): void {
    this.note(host, `FAULT ${kind}: ${message}`)
    if (this.faults.length < FAULTS_MAX)
      this.faults.push({ kind, host, message, atMs: this.time.clock.monotonic() })
  }

  /**
   * Writes one line to the run's log. `who` is the name of a host, or of the component that acts on
   * hosts.
   */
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

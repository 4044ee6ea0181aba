import {
  type Clock,
  optionRules as is,
  type OptionRules,
  optionProblem,
} from '../../core/base/index.ts'
import { InvalidOptionError } from '../../core/wire/index.ts'
import type { WorkOptions } from './api.ts'

const FOR_MS_MIN = 1_000
const FOR_MS_MAX = 24 * 86_400_000
const STEP_SHARE = 0.2
const STEP_SHARE_MAX = 0.7
/** This part of the time is kept for handing work back and for disconnecting. */
const CLOSING = { share: 0.2, msMax: 3_000 }

const RULES: OptionRules<WorkOptions> = {
  forMs: {
    holds: (ms) => typeof ms === 'number' && ms >= FOR_MS_MIN && ms <= FOR_MS_MAX,
    wanted: `a number of milliseconds from ${FOR_MS_MIN} up to 24 days`,
  },
  stepMs: {
    holds: (ms) => typeof ms === 'number' && ms >= 0,
    wanted: 'a number of milliseconds, 0 or more',
  },
  scheduled: is.flag,
}

/**
 * Divides the time of one call of `work`. Steps begin in the first part. They can finish in the
 * second, and are interrupted at its end. The third is for closing. Without `forMs`, the first part
 * is infinite.
 */
export class TimeBudget {
  readonly forMs: number
  readonly closingMs: number
  /** Whether the host's scheduler has made the call. */
  readonly isScheduled: boolean
  /** Unix seconds. */
  readonly startedAt: number
  /** The part of the time that a new process has needed to load the worker's code. */
  loadingMs = 0
  readonly #clock: Clock
  readonly #endMs: number
  readonly #stepMs: number

  /** @throws {InvalidOptionError} */
  constructor(clock: Clock, options: WorkOptions) {
    const problem = optionProblem('work', options, RULES)
    if (problem !== undefined) throw new InvalidOptionError(problem)
    const { forMs, stepMs = STEP_SHARE * (forMs ?? 0) } = options
    if (stepMs > STEP_SHARE_MAX * (forMs ?? 0))
      throw new InvalidOptionError(
        `option 'stepMs' of work needs a forMs of at least ${Math.ceil(stepMs / STEP_SHARE_MAX)}, so that there is time to begin a step of ${stepMs} ms: raise forMs, or lower stepMs`,
      )
    this.forMs = forMs ?? Number.POSITIVE_INFINITY
    this.closingMs = Math.min(CLOSING.msMax, CLOSING.share * this.forMs)
    this.isScheduled = options.scheduled === true
    this.startedAt = clock.wall()
    this.#clock = clock
    this.#endMs = clock.monotonic() + this.forMs
    this.#stepMs = stepMs
  }

  get isEndless(): boolean {
    return this.forMs === Number.POSITIVE_INFINITY
  }

  get leftMs(): number {
    return this.#endMs - this.#clock.monotonic()
  }

  /** For how much longer steps may run. */
  get runsForMs(): number {
    return this.leftMs - this.closingMs
  }

  /** For how much longer steps may begin. */
  get beginsForMs(): number {
    return this.runsForMs - this.#stepMs
  }

  outlasts(other: TimeBudget): boolean {
    return this.#endMs > other.#endMs && this.beginsForMs >= other.beginsForMs
  }

  /**
   * Returns whether the call should wait for work that is due then. One without an end always does.
   */
  covers(dueAt: Date | null): boolean {
    const dueMs = dueAt?.getTime() ?? Number.POSITIVE_INFINITY
    return dueMs - this.#clock.wall() * 1000 <= this.beginsForMs
  }
}

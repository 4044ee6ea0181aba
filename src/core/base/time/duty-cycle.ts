/** Spaces out repeated work whose cost can grow, so that it takes only a share of the time. */
import type { Clock } from '../env.ts'

export class DutyCycle {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #share: number
  readonly #intervalMsMax: number
  #lastTookMs = 0
  #dueMs = Number.NEGATIVE_INFINITY

  constructor(clock: Pick<Clock, 'monotonic'>, share: number, intervalMsMax: number) {
    this.#clock = clock
    this.#share = share
    this.#intervalMsMax = intervalMsMax
  }

  get isDue(): boolean {
    return this.#clock.monotonic() >= this.#dueMs
  }

  /**
   * Runs the work, and decides when it is due again. The quicker of the last two runs counts, so a
   * single stall delays nothing, and one quick run ends the delay. A run that fails does not count.
   */
  async run<T>(work: () => Promise<T>): Promise<T> {
    const startedMs = this.#clock.monotonic()
    const result = await work()
    const tookMs = this.#clock.monotonic() - startedMs
    const intervalMs = Math.min(tookMs, this.#lastTookMs) / this.#share
    this.#lastTookMs = tookMs
    this.#dueMs = startedMs + Math.min(intervalMs, this.#intervalMsMax)
    return result
  }
}

/**
 * Measures how long a request has waited for the event loop of its callee, which tells a blocked
 * callee from a slow link.
 *
 * Node.js does not say when bytes have arrived. But a request that is later than the earlier ones
 * of its sender has either waited or been longer on its way, and it cannot have waited for longer
 * than the loop has been busy.
 */
import type { Cancel, Env } from '../../base/index.ts'

const TICK_MS = 1_000
/** A process that has missed its ticks for this long was frozen, although its loop seems idle. */
const FROZEN_MS = 2_500

/** The requests of one sender, whose clock may differ from ours by any amount. */
export class SenderDelay {
  /** The time on the way, plus the difference between the two clocks. */
  #offsetMs = Number.POSITIVE_INFINITY

  /**
   * Returns the wait of a request. The rest of its delay moves the offset, which so follows a slow
   * link and the drift of the clocks.
   * @param delayMs The time at which it begins, less the time at which it was sent.
   * @param busyMs See {@link BusyLoop.ms}.
   */
  waitOf(delayMs: number, busyMs: number): number {
    this.#offsetMs = Math.max(delayMs - busyMs, Math.min(delayMs, this.#offsetMs))
    return delayMs - this.#offsetMs
  }
}

export class BusyLoop {
  readonly #env: Pick<Env, 'clock' | 'timers'>
  #readIdleMs: (() => number) | undefined
  #idleMs = 0
  #lookedMs = 0
  #busyMs = 0
  #tickedMs = 0
  /** The freezes since the last look. */
  #frozenMs = 0

  constructor(env: Pick<Env, 'clock' | 'timers'>) {
    this.#env = env
  }

  /** @param readIdleMs Returns the total time for which the real event loop has been idle. */
  watch(readIdleMs: () => number): Cancel {
    const { clock, timers } = this.#env
    this.#readIdleMs = readIdleMs
    this.#idleMs = readIdleMs()
    this.#lookedMs = clock.monotonic()
    this.#tickedMs = this.#lookedMs
    const stop = timers.every(TICK_MS, () => this.#tick(clock.monotonic()))
    return () => {
      stop()
      this.#readIdleMs = undefined
    }
  }

  /**
   * Returns the longest time that can have passed since the loop last waited for events. The loop
   * reports only the sum of its waits, so all its work since the previous look counts.
   */
  ms(): number {
    if (this.#readIdleMs === undefined) return this.#env.timers.stalledMs ?? 0
    const nowMs = this.#env.clock.monotonic()
    const idleMs = this.#readIdleMs()
    if (nowMs - this.#tickedMs > FROZEN_MS) this.#tick(nowMs)
    const passedMs = nowMs - this.#lookedMs
    const workedMs = Math.min(passedMs, passedMs - (idleMs - this.#idleMs) + this.#frozenMs)
    this.#busyMs = Math.max(0, workedMs) + (idleMs === this.#idleMs ? this.#busyMs : 0)
    this.#lookedMs = nowMs
    this.#idleMs = idleMs
    this.#frozenMs = 0
    return this.#busyMs
  }

  #tick(nowMs: number): void {
    if (nowMs - this.#tickedMs > FROZEN_MS) this.#frozenMs += nowMs - this.#tickedMs
    this.#tickedMs = nowMs
  }
}

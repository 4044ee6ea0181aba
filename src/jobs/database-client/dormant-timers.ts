/** Timers for the queue system in a process that may end or be frozen after any call. */
import type { Cancel, Clock, Timers } from '../../core/base/index.ts'

export class DormantTimers implements Timers {
  readonly #clock: Clock
  readonly #periodic = new Set<{ readonly periodMs: number; run(): void; ranMs: number }>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** The timer does not keep the process alive. The call that waits for it does. */
  after(ms: number, run: () => void): Cancel {
    const timer = setTimeout(run, ms).unref()
    return () => clearTimeout(timer)
  }

  /** The callback runs only within {@link runDue}. */
  every(periodMs: number, run: () => void): Cancel {
    const entry = { periodMs, run, ranMs: this.#clock.monotonic() }
    this.#periodic.add(entry)
    return () => void this.#periodic.delete(entry)
  }

  runDue(): void {
    const nowMs = this.#clock.monotonic()
    for (const entry of this.#periodic) {
      if (nowMs - entry.ranMs < entry.periodMs) continue
      entry.ranMs = nowMs
      entry.run()
    }
  }
}

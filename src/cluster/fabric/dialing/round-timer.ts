/**
 * The timer for the pause between two rounds. The pause can be shortened when something changes.
 */
import { afterAbout, type Cancel, type Env } from '../../../core/base/index.ts'

export type RoundTimer = ReturnType<typeof createRoundTimer>

export function createRoundTimer({ clock, timers }: Pick<Env, 'clock' | 'timers'>) {
  let dueMs = Number.POSITIVE_INFINITY
  let end: (() => void) | undefined
  let cancel: Cancel | undefined
  let stopped = false

  function arm(): void {
    cancel?.()
    cancel = afterAbout(timers, Math.max(0, dueMs - clock.monotonic()), finish)
  }

  function finish(): void {
    cancel?.()
    cancel = undefined
    dueMs = Number.POSITIVE_INFINITY
    end?.()
    end = undefined
  }

  return {
    /** Resolves after `seconds`, or sooner if `hurry` is called. */
    pause(seconds: number): Promise<void> {
      if (stopped) return Promise.resolve()
      dueMs = Math.min(dueMs, clock.monotonic() + 1000 * seconds)
      return new Promise((resolve) => {
        end = resolve
        arm()
      })
    },
    /**
     * Makes the next round due within `seconds`. If called during a round, it applies to the pause
     * that follows.
     */
    hurry(seconds: number): void {
      const atMs = clock.monotonic() + 1000 * seconds
      if (atMs >= dueMs) return
      dueMs = atMs
      if (end !== undefined) arm()
    },
    /** Ends the current pause, and makes every later pause end immediately. */
    stop(): void {
      stopped = true
      finish()
    },
  }
}

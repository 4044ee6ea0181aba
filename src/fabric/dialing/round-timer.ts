/** The pause between two rounds, which news can shorten. */
import { afterAbout, type Cancel, type Env } from '../../base/index.ts'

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
    /** Resolves after this time, or sooner when `hurry` asks for it. */
    pause(seconds: number): Promise<void> {
      if (stopped) return Promise.resolve()
      dueMs = Math.min(dueMs, clock.monotonic() + 1000 * seconds)
      return new Promise((resolve) => {
        end = resolve
        arm()
      })
    },
    /**
     * The next round is due after this time at the latest. During a round, this holds for the pause
     * that follows it.
     */
    hurry(seconds: number): void {
      const atMs = clock.monotonic() + 1000 * seconds
      if (atMs >= dueMs) return
      dueMs = atMs
      if (end !== undefined) arm()
    },
    /** Ends the present pause, and each later one at once. */
    stop(): void {
      stopped = true
      finish()
    },
  }
}

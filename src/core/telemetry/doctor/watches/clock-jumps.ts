/**
 * Logs jumps of the host's wall clock. Timestamps and calendar schedules follow that clock, so
 * anyone comparing two logs needs to know.
 */
import type { Cancel, Env } from '../../../base/index.ts'
import { duration } from '../examination.ts'

const TICK_MS = 5_000
/** Smaller jumps are ignored, because time synchronisation makes such corrections all the time. */
const JUMP_SECONDS_MIN = 1

/** Starts watching the clock and returns a function that stops it. */
export function watchClock({ clock, log, timers }: Pick<Env, 'clock' | 'log' | 'timers'>): Cancel {
  const offset = (): number => clock.wall() - clock.monotonic() / 1000
  let before = offset()
  return timers.every(TICK_MS, () => {
    const now = offset()
    const seconds = now - before
    before = now
    if (Math.abs(seconds) < JUMP_SECONDS_MIN) return
    const size = duration(Math.abs(seconds))
    log
      .scope('core.timer')
      .warn(
        seconds < 0
          ? `the clock of this machine was set back by ${size}`
          : `the clock of this machine went ahead by ${size}: it was set, or the machine slept`,
      )
  })
}

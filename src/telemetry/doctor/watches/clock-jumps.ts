/**
 * Logs when the wall clock of the machine jumps: time stamps and calendars follow it, and whoever
 * compares two logs has to know.
 */
import type { Cancel, Env } from '../../../base/index.ts'
import { duration } from '../examination.ts'

const TICK_MS = 5_000
/** Time services correct smaller differences all the time. */
const JUMP_SECONDS_MIN = 1

/** Returns how to stop. */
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

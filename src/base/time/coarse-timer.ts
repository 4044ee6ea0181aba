/** A single timer that wakes nobody. */
import type { Cancel, Timers } from '../env.ts'

/** A shorter time, ms, is kept exactly. */
const UNHURRIED_MS = 4_000

/**
 * Runs `fn` once, `ms` from now or up to a second later: when other periodic work wakes the process
 * anyway.
 */
export function afterAbout(timers: Timers, ms: number, fn: () => void): Cancel {
  if (ms < UNHURRIED_MS) return timers.after(ms, fn)
  const cancel = timers.every(ms, () => {
    cancel()
    fn()
  })
  return cancel
}

/** A one-shot timer that avoids waking the process on its own. */
import type { Cancel, Timers } from '../env.ts'

/** Delays shorter than this many ms use an exact timer. */
const UNHURRIED_MS = 4_000

/**
 * Runs `fn` once, `ms` from now or up to a second later, so that it can share a wake-up with other
 * periodic work.
 */
export function afterAbout(timers: Timers, ms: number, fn: () => void): Cancel {
  if (ms < UNHURRIED_MS) return timers.after(ms, fn)
  const cancel = timers.every(ms, () => {
    cancel()
    fn()
  })
  return cancel
}

/**
 * A real environment for nodes whose time stands still while the test's process is not running. On
 * a busy machine, their timeouts therefore expire only if a reply is really missing.
 */
import { onTestFinished } from 'vitest'
import { createRealEnv, type Env, silentLog } from '../../src/core/base/index.ts'

const TICK_MS = 10
/** A longer gap between two readings of the clock is a stall, and counts as only this long. */
const GAP_MS_MAX = 50

/** Creates the environment for the current test. Several nodes can share it. */
export function stallFreeEnv(): Env {
  const env = createRealEnv({ log: silentLog })
  let readAtMs = env.clock.monotonic()
  let stalledMs = 0

  function monotonic(): number {
    const nowMs = env.clock.monotonic()
    stalledMs += Math.max(0, nowMs - readAtMs - GAP_MS_MAX)
    readAtMs = nowMs
    return nowMs - stalledMs
  }

  function after(ms: number, run: () => void) {
    const dueMs = monotonic() + ms
    const check = (): void => {
      const restMs = dueMs - monotonic()
      if (restMs > 0) cancel = env.timers.after(restMs, check)
      else run()
    }
    let cancel = env.timers.after(ms, check)
    return () => cancel()
  }

  onTestFinished(env.timers.every(TICK_MS, monotonic))
  return { ...env, clock: { ...env.clock, monotonic }, timers: { ...env.timers, after } }
}

/** Measures the times between the ticks of a timer, which grow when the event loop is delayed. */
import { createHistogram, type Histogram, monitorEventLoopDelay } from 'node:perf_hooks'
import { IS_NODE } from '../../../core/platform/runtime.ts'

export interface LoopGaps {
  /** The gaps, in nanoseconds. */
  readonly gaps: Histogram
  stop(): void
}

/**
 * Deno's own monitor reports microseconds even for a blocked loop. Only blocking the loop would
 * reveal such a monitor, so every runtime but Node.js gets an ordinary timer.
 */
export function watchLoopGaps(tickMs: number): LoopGaps {
  if (IS_NODE) {
    const gaps = monitorEventLoopDelay({ resolution: tickMs })
    gaps.enable()
    return { gaps, stop: () => gaps.disable() }
  }
  const gaps = createHistogram()
  let beforeMs = performance.now()
  const timer = setInterval(() => {
    const nowMs = performance.now()
    gaps.record(Math.max(1, Math.round((nowMs - beforeMs) * 1e6)))
    beforeMs = nowMs
  }, tickMs).unref()
  return { gaps, stop: () => clearInterval(timer) }
}

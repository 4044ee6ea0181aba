/**
 * Limits how often each viewer may ask, using a sliding window log for each key (viewer, command,
 * namespace). Only admitted calls count, so a client that keeps asking is admitted again as soon as
 * its oldest admitted call leaves the window.
 */
import type { Clock } from '../../core/base/index.ts'

export interface RateLimitOptions {
  /** The number of calls admitted within one window. 0 turns the limit off. */
  readonly callsMax: number
  /** The length of the window. 0 turns the limit off. */
  readonly windowSeconds: number
  readonly keysMax: number
}

export type RateLimit = ReturnType<typeof createRateLimit>

export function createRateLimit(
  clock: Pick<Clock, 'monotonic'>,
  { callsMax, keysMax, windowSeconds }: RateLimitOptions,
) {
  const windowMs = windowSeconds * 1000
  /**
   * The times of each key's admitted calls, oldest first. The keys are ordered by their latest
   * admitted call.
   */
  const calls = new Map<string, number[]>()
  let evictedEarly = 0

  /** Makes room for another key. */
  function forgetOldest(nowMs: number): void {
    for (const [key, times] of calls) {
      const isOver = (times.at(-1) as number) <= nowMs - windowMs
      if (!isOver && calls.size < keysMax) return
      if (!isOver) evictedEarly++
      calls.delete(key)
    }
  }

  return {
    /**
     * Counts a call. Returns undefined if it is admitted, or else the milliseconds until the next
     * call will be.
     */
    take(key: string) {
      if (callsMax <= 0 || windowMs <= 0) return undefined
      const nowMs = clock.monotonic()
      let times = calls.get(key)
      if (times === undefined) {
        forgetOldest(nowMs)
        times = []
      }
      const firstInside = times.findIndex((time) => time > nowMs - windowMs)
      times.splice(0, firstInside < 0 ? times.length : firstInside)
      if (times.length >= callsMax) return (times[0] as number) + windowMs - nowMs
      times.push(nowMs)
      calls.delete(key)
      calls.set(key, times)
      return undefined
    },
    /**
     * The number of keys evicted while they still had calls in the window. A value above 0 means
     * that `keysMax` is too small for the traffic.
     */
    get evictedEarly() {
      return evictedEarly
    },
  }
}

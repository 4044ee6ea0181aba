/**
 * A sliding-window rate limiter. Unlike a token bucket it is exact, and it stores no more
 * timestamps than the limit.
 */
import { BoundedQueue, type Clock } from '../../../core/base/index.ts'

export type RateLimit = ReturnType<typeof createRateLimit>

/** @param eventsMax Maximum number of events per window. Must be at least 1. */
export function createRateLimit(
  clock: Pick<Clock, 'monotonic'>,
  eventsMax: number,
  windowMs: number,
) {
  const passed = new BoundedQueue<number>(eventsMax)

  /** Only the latest `eventsMax` timestamps are kept, so it is enough to check the oldest. */
  function mayPass(): boolean {
    const oldestMs = passed.peek()
    return (
      passed.length < eventsMax ||
      oldestMs === undefined ||
      clock.monotonic() - oldestMs >= windowMs
    )
  }

  return {
    /** Records an event and returns true if it is within the limit. Otherwise returns false. */
    tryPass(): boolean {
      if (!mayPass()) return false
      passed.push(clock.monotonic())
      return true
    },
  }
}

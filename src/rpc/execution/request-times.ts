/**
 * When requests begin and end. Reading the clock is a large part of what measuring costs, so one
 * reading serves two successive requests within a turn of the event loop: the second one was
 * waiting for the first, and begins when that one ends.
 */
import type { Clock } from '../../base/index.ts'

export interface RequestTimes {
  /**
   * Monotonic milliseconds.
   * @param isOfConnection false for a call made in-process, which waited for no other
   */
  begin(isOfConnection: boolean): number
  end(): number
}

export function createRequestTimes(clock: Pick<Clock, 'monotonic'>): RequestTimes {
  /** When the last request of this turn ended, if that was measured. */
  let endedMs: number | undefined
  const forgetEnd = (): void => {
    endedMs = undefined
  }
  return {
    begin: (isOfConnection) =>
      endedMs !== undefined && isOfConnection ? endedMs : clock.monotonic(),
    end() {
      if (endedMs === undefined) queueMicrotask(forgetEnd)
      endedMs = clock.monotonic()
      return endedMs
    },
  }
}

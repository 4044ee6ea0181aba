/**
 * Measures when requests start and end. Reading the clock is a large part of the cost of measuring,
 * so two consecutive requests in one turn of the event loop share a reading. The second request was
 * waiting for the first, so it starts when the first one ends.
 */
import type { Clock } from '../../base/index.ts'

export interface RequestTimes {
  /**
   * Returns the start time of a request, in monotonic milliseconds.
   * @param isOfConnection False for an in-process call, which did not wait for another request.
   */
  begin(isOfConnection: boolean): number
  end(): number
}

export function createRequestTimes(clock: Pick<Clock, 'monotonic'>): RequestTimes {
  /** When the previous request of this turn ended, if that was measured. */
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

/**
 * Batches the durations of successful requests that have no detailed events. They are passed to the
 * meter and the event log a few hundred at a time, or when one of those is read. Passing them one
 * by one would cause CPU cache misses on a busy node.
 */
import type { EventLog } from './event-log.ts'
import type { SystemMeter } from './system-meter.ts'

export interface RequestTally {
  /** @param nowMs The monotonic time at which the request ended. */
  add(durationMs: number, nowMs: number): void
  /**
   * Flushes the batch. Call it before a measurement is read, and before later events are reported.
   */
  settle(): void
}

const WAITING_MAX = 256
/**
 * All requests in a batch ended within one interval of this length, because the windows advance by
 * whole intervals.
 */
const STRETCH_MS = 1_000

export function createRequestTally(
  meter: Pick<SystemMeter, 'recordAll'>,
  events: Pick<EventLog, 'leftOut'>,
): RequestTally {
  const durations = new Float64Array(WAITING_MAX)
  let waiting = 0
  let stretchEndMs = Number.NEGATIVE_INFINITY

  function settle(): void {
    if (waiting === 0) return
    const collected = durations.subarray(0, waiting)
    const atMs = stretchEndMs - STRETCH_MS
    waiting = 0
    meter.recordAll(collected, atMs)
    events.leftOut(collected, atMs)
  }

  return {
    add(durationMs, nowMs) {
      if (nowMs >= stretchEndMs) {
        settle()
        stretchEndMs = (Math.floor(nowMs / STRETCH_MS) + 1) * STRETCH_MS
      }
      durations[waiting++] = durationMs
      if (waiting === WAITING_MAX) settle()
    },
    settle,
  }
}

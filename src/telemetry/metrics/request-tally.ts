/**
 * Requests that succeeded without detailed events: only their durations count. They are collected,
 * and passed to the meter and the event log by the hundred, or when one of those is read. One by
 * one, each would load data that a busy node no longer has in its caches.
 */
import type { EventLog } from './event-log.ts'
import type { SystemMeter } from './system-meter.ts'

export interface RequestTally {
  /** @param nowMs The monotonic time at which the request ended. */
  add(durationMs: number, nowMs: number): void
  /**
   * Passes on what was collected. Call it before a measurement is read, and before later events are
   * reported.
   */
  settle(): void
}

const WAITING_MAX = 256
/** What waits ended within one of these stretches: windows move by whole ones. */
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

/**
 * Requests that succeeded without detailed events: only their durations count. They are collected,
 * and passed to the meter and the event log by the hundred, or when one of those is read. One by
 * one, each would load data that a busy node no longer has in its caches.
 */
import type { EventLog } from './event-log.ts'
import type { SystemMeter } from './system-meter.ts'

export interface RequestTally<Who = unknown> {
  /**
   * @param nowMs monotonic, when it ended
   * @param fun the function that was called
   * @param who called it
   */
  add(durationMs: number, nowMs: number, fun: string, who: Who): void
  /**
   * Passes on what was collected. Call it before a measurement is read, and before later events are
   * reported.
   */
  settle(): void
}

/**
 * Counts who called what. The lists are used again: only as many of their first elements are meant
 * as there are durations.
 * @param atMs monotonic
 */
export type CountCallers<Who> = (
  functions: readonly string[],
  callers: readonly Who[],
  durationsMs: Float64Array,
  atMs: number,
) => void

const WAITING_MAX = 256
/** What waits ended within one of these stretches: windows move by whole ones. */
const STRETCH_MS = 1_000

export function createRequestTally<Who = unknown>(
  meter: Pick<SystemMeter, 'recordAll'>,
  events: Pick<EventLog, 'leftOut'>,
  countCallers?: CountCallers<Who>,
): RequestTally<Who> {
  const durations = new Float64Array(WAITING_MAX)
  const functions: string[] = []
  const callers: Who[] = []
  let waiting = 0
  let stretchEndMs = Number.NEGATIVE_INFINITY

  function settle(): void {
    if (waiting === 0) return
    const collected = durations.subarray(0, waiting)
    const atMs = stretchEndMs - STRETCH_MS
    countCallers?.(functions, callers, collected, atMs)
    waiting = 0
    meter.recordAll(collected, atMs)
    events.leftOut(collected, atMs)
  }

  return {
    add(durationMs, nowMs, fun, who) {
      if (nowMs >= stretchEndMs) {
        settle()
        stretchEndMs = (Math.floor(nowMs / STRETCH_MS) + 1) * STRETCH_MS
      }
      functions[waiting] = fun
      callers[waiting] = who
      durations[waiting++] = durationMs
      if (waiting === WAITING_MAX) settle()
    },
    settle,
  }
}

/**
 * Timers that measure how late they fire.
 *
 * When a process is paused (by a long computation, garbage collection, or a starved or suspended
 * machine), its timers fire late and all at once, *before* it reads the messages that arrived in
 * the meantime. A failure detector must not mistake such a timeout for an unresponsive peer, so
 * each callback is told how late it is. Each pause is reported once, by the timer that was delayed
 * the longest.
 */
import {
  type Cancel,
  type Clock,
  type DeadlineHandle,
  DeadlineQueue,
  type Timers,
} from '../../../core/base/index.ts'

interface Alarm {
  readonly dueMs: number
  readonly ring: (latenessMs: number) => void
}

export type AlarmHandle = DeadlineHandle<Alarm>

export interface AlarmsDeps {
  readonly clock: Pick<Clock, 'monotonic'>
  readonly timers: Timers
  /**
   * Called when a pause has ended, before the callback of the first late timer. `latenessMs` is at
   * least the delay of that timer.
   */
  readonly onPause: (latenessMs: number) => void
  /** A timer that is later than this indicates a pause. */
  readonly pauseMs: number
}

export type Alarms = ReturnType<typeof createAlarms>

export function createAlarms({ clock, timers, onPause, pauseMs }: AlarmsDeps) {
  let pauseEndedMs = Number.NEGATIVE_INFINITY
  const series = new Set<Cancel>()

  /**
   * Measures the lateness of a timer that has just fired, and reports a pause if it reveals a new
   * one.
   * @returns The lateness in milliseconds.
   */
  function due(dueMs: number): number {
    const nowMs = clock.monotonic()
    const latenessMs = Math.max(0, nowMs - dueMs)
    if (latenessMs > pauseMs && dueMs > pauseEndedMs) {
      pauseEndedMs = nowMs
      onPause(latenessMs)
    }
    return latenessMs
  }

  const queue = new DeadlineQueue<Alarm>({
    clock,
    timers,
    onExpire: ({ dueMs, ring }) => ring(due(dueMs)),
  })
  return {
    /** Calls `ring` once, `afterMs` from now. */
    set(afterMs: number, ring: Alarm['ring']): AlarmHandle {
      const dueMs = clock.monotonic() + Math.max(0, afterMs)
      return queue.add({ dueMs, ring }, dueMs)
    },
    /**
     * Calls `ring` every `periodMs` until all timers are cancelled. The calls coincide with other
     * periodic work, which wakes the process anyway.
     */
    repeat(periodMs: number, ring: () => void): void {
      // The time of the first call depends on the other periodic work, so it has no due time.
      let dueMs = Number.POSITIVE_INFINITY
      const run = (): void => {
        due(dueMs)
        dueMs = clock.monotonic() + periodMs
        ring()
      }
      series.add(timers.every(periodMs, run))
    },
    cancel(handle: AlarmHandle | undefined): void {
      if (handle !== undefined && queue.remove(handle)) queue.settle()
    },
    /** Cancels all timers. */
    close(): void {
      queue.close()
      for (const cancel of series) cancel()
      series.clear()
    },
  }
}

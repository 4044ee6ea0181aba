/**
 * Timers that notice how late they fire.
 *
 * When a process is paused (a long computation, garbage collection, a starved or suspended
 * machine), its timers fire late and all at once, *before* the messages that arrived meanwhile are
 * read. A failure detector must not take such a timeout for silence of the other side. So each
 * callback gets its lateness. Each pause is reported once, by the timer that had to wait longest.
 */
import {
  type Cancel,
  type Clock,
  type DeadlineHandle,
  DeadlineQueue,
  type Timers,
} from '../../base/index.ts'

interface Alarm {
  readonly dueMs: number
  readonly ring: (latenessMs: number) => void
}

export type AlarmHandle = DeadlineHandle<Alarm>

export interface AlarmsDeps {
  readonly clock: Pick<Clock, 'monotonic'>
  readonly timers: Timers
  /**
   * A pause has ended; `latenessMs` is at least what the first timer missed by. Called before that
   * timer's own callback.
   */
  readonly onPause: (latenessMs: number) => void
  /** Lateness that counts as a pause. */
  readonly pauseMs: number
}

export type Alarms = ReturnType<typeof createAlarms>

export function createAlarms({ clock, timers, onPause, pauseMs }: AlarmsDeps) {
  let pauseEndedMs = Number.NEGATIVE_INFINITY
  const series = new Set<Cancel>()

  /** @returns how late it is */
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
     * Calls `ring` every `periodMs`, when other periodic work wakes the process anyway, until all
     * timers are cancelled.
     */
    repeat(periodMs: number, ring: () => void): void {
      // When the first one comes depends on the other periodic work.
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

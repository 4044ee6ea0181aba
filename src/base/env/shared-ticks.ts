/**
 * Periodic callbacks that share their wake-ups.
 *
 * To wake a process that sleeps costs more than most of its periodic work: each look at this or
 * that every second would wake it once more. So callbacks of half a second and more run at common
 * ticks, up to one tick later than asked. Each still runs as often as its period says. Those of
 * whole seconds, and of several, wait for every second tick, unless the process is awake: if there
 * are no others, it wakes once a second.
 */
import type { Cancel, Clock } from '../env.ts'

/** Time between two ticks, ms: the shortest period that waits for one. */
export const TICK_MS = 500
/** Ticks for periods of whole seconds, ms. */
export const LONG_TICK_MS = 2 * TICK_MS
/** Periods from here on, ms, are not noticeably longer for it. */
const LONG_PERIOD_MS = 4 * LONG_TICK_MS
/** Clocks may miss a tick by a rounding, ms. */
const ROUNDING_MS = 0.5

export interface SharedTicksDeps {
  readonly clock: Pick<Clock, 'monotonic'>
  readonly after: (ms: number, run: () => void) => Cancel
  /**
   * Where the ticks lie, 0 to {@link LONG_TICK_MS}: programs that start together must not all work
   * at the same moment.
   */
  readonly phaseMs: number
  /** Gets how late each tick came, before its callbacks run. */
  readonly woken?: (lateMs: number) => void
}

interface Task {
  readonly periodMs: number
  readonly tickMs: number
  readonly run: () => void
  /** When it should run; it does at the next tick. */
  dueMs: number
}

/** @returns schedules a callback. What it throws reaches the timer that woke it. */
export function createSharedTicks({
  after,
  clock,
  phaseMs,
  woken,
}: SharedTicksDeps): (periodMs: number, run: () => void) => Cancel {
  const tasks = new Set<Task>()
  let armedForMs = Number.POSITIVE_INFINITY
  let isTicking = false
  let cancel: Cancel | undefined

  const tickOf = ({ dueMs, tickMs }: Task): number =>
    Math.ceil((dueMs - phaseMs - ROUNDING_MS) / tickMs) * tickMs + phaseMs

  function arm(): void {
    // The end of the tick does it, for all that it has changed.
    if (isTicking) return
    let earliestMs = Number.POSITIVE_INFINITY
    for (const task of tasks) earliestMs = Math.min(earliestMs, tickOf(task))
    if (earliestMs === armedForMs) return
    cancel?.()
    armedForMs = earliestMs
    cancel = tasks.size === 0 ? undefined : after(Math.max(0, earliestMs - clock.monotonic()), tick)
  }

  function tick(): void {
    const now = clock.monotonic()
    woken?.(Math.max(0, now - armedForMs))
    armedForMs = Number.POSITIVE_INFINITY
    isTicking = true
    try {
      for (const task of tasks) {
        if (task.dueMs > now + ROUNDING_MS) continue
        task.dueMs += task.periodMs
        task.run()
        // What was missed while the process stood still, or the callback ran, is not made up for.
        task.dueMs = Math.max(task.dueMs, clock.monotonic() + 2 * ROUNDING_MS)
      }
    } finally {
      // Also when a callback threw: all must run again.
      isTicking = false
      arm()
    }
  }

  return (periodMs, run) => {
    const tickMs =
      periodMs % LONG_TICK_MS === 0 || periodMs >= LONG_PERIOD_MS ? LONG_TICK_MS : TICK_MS
    const task = { periodMs, tickMs, run, dueMs: clock.monotonic() + periodMs }
    tasks.add(task)
    arm()
    return () => {
      if (tasks.delete(task)) arm()
    }
  }
}

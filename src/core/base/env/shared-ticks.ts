/**
 * Schedules periodic callbacks so that they share their wake-ups.
 *
 * Waking a sleeping process costs more than most periodic work does, and every separate
 * once-a-second check would add a wake-up. Callbacks with a period of half a second or more
 * therefore run on common ticks, up to one tick later than requested. On average, each still runs
 * as often as its period says. Callbacks whose period is a whole number of seconds, or several
 * seconds long, run only on every second tick unless the process is already awake. If all callbacks
 * are of that kind, the process wakes at most once a second.
 */
import type { Cancel, Clock } from '../env.ts'

/** The time between two ticks, in ms. It is also the shortest period that uses shared ticks. */
export const TICK_MS = 500
/** The time between the ticks used for periods of whole seconds, in ms. */
export const LONG_TICK_MS = 2 * TICK_MS
/**
 * Periods of at least this many ms always use the long tick, because the extra delay is not
 * noticeable for them.
 */
const LONG_PERIOD_MS = 4 * LONG_TICK_MS
/** The tolerance, in ms, for clock readings that miss a tick because of rounding. */
const ROUNDING_MS = 0.5

export interface SharedTicksDeps {
  readonly clock: Pick<Clock, 'monotonic'>
  readonly after: (ms: number, run: () => void) => Cancel
  /**
   * The offset of the ticks, from 0 to {@link LONG_TICK_MS}. It keeps processes that start together
   * from all doing their periodic work at the same moment.
   */
  readonly phaseMs: number
  /**
   * Called on each tick, before the callbacks run, with the number of ms by which the tick was
   * late.
   */
  readonly woken?: (lateMs: number) => void
}

interface Task {
  readonly periodMs: number
  readonly tickMs: number
  readonly run: () => void
  /** The time at which the task is due. It runs on the first tick from then on. */
  dueMs: number
}

/**
 * @returns A function that schedules a periodic callback. An exception from a callback propagates
 *   to the timer that ran it.
 */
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
    // During a tick there is nothing to do here: `tick` re-arms the timer once at its end, for all
    // changes.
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
        // Runs that were missed while the process was frozen or the callback was running are
        // skipped.
        task.dueMs = Math.max(task.dueMs, clock.monotonic() + 2 * ROUNDING_MS)
      }
    } finally {
      // The timer is re-armed even if a callback threw, so that all callbacks keep running.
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

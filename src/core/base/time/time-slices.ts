import type { Env } from '../env.ts'

/**
 * The length of a time slice. A longer one would noticeably delay calls that are waiting for the
 * event loop.
 */
const SLICE_MS = 2
/** A bit mask that makes the loop read the clock only once every 64 items. */
const CLOCK_CHECK_MASK = 63

/**
 * Calls `work` for each item without blocking the event loop: it yields to other tasks every few
 * milliseconds. A small number of items is processed synchronously, before this function returns
 * its promise.
 */
export async function inTimeSlices<T>(
  { clock, timers }: Pick<Env, 'clock' | 'timers'>,
  items: Iterable<T>,
  work: (item: T) => void,
): Promise<void> {
  let startedMs = clock.monotonic()
  let done = 0
  for (const item of items) {
    work(item)
    if ((++done & CLOCK_CHECK_MASK) !== 0 || clock.monotonic() - startedMs < SLICE_MS) continue
    await new Promise<void>((resolve) => {
      timers.after(0, resolve)
    })
    startedMs = clock.monotonic()
  }
}

import type { Env } from '../env.ts'

/** Longer, and calls that wait for the event loop would notice. */
const SLICE_MS = 2
/** Items between two looks at the clock. */
const LOOK_MASK = 63

/**
 * Does something with many items without holding up the process: whenever that has taken some
 * milliseconds, others get their turn. A few items are done when this returns its promise.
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
    if ((++done & LOOK_MASK) !== 0 || clock.monotonic() - startedMs < SLICE_MS) continue
    await new Promise<void>((resolve) => {
      timers.after(0, resolve)
    })
    startedMs = clock.monotonic()
  }
}

/**
 * The time by which stored messages wait and expire. While a node runs, it passes as the monotonic
 * clock does, so nothing expires or is held back because somebody sets the wall clock. How far the
 * two have come apart is stored too, and the next run of the node goes on from there.
 */
import type { Env } from '../../../base/index.ts'
import type { Storage } from '../../../storage/index.ts'

export interface StoreClock {
  /** Unix ms, unless the wall clock was set. */
  nowMs(): number
  close(): void
}

/** Key of the storage: by how many ms the wall clock is ahead of the time of stored messages. */
const NAMESPACE = 'queue.clock'
const AHEAD = 'ahead'
const CHECKED_EVERY_MS = 5_000
/** Less is not worth a write. */
const DIFFERENCE_MS_MIN = 5_000

/** @param isEmpty no message waits in the storage, so the wall clock is right again */
export function createStoreClock(
  { clock, timers }: Pick<Env, 'clock' | 'timers'>,
  { keys, now }: Pick<Storage, 'keys' | 'now'>,
  isEmpty: boolean,
): StoreClock {
  const stored = Number(now.keys.get(NAMESPACE, AHEAD, 0) ?? 0)
  let storedMs = Number.isFinite(stored) ? stored : 0
  const aheadMs = isEmpty ? 0 : storedMs
  // The clock may also have been set back while no node ran. What was sent last was not sent in the
  // future.
  const startMs = Math.max(clock.wall() * 1000 - aheadMs, now.queues.latestMs())
  const offsetMs = startMs - clock.monotonic()
  const nowMs = (): number => clock.monotonic() + offsetMs

  const cancel = timers.every(CHECKED_EVERY_MS, () => {
    const differenceMs = Math.round(clock.wall() * 1000 - nowMs())
    if (Math.abs(differenceMs - storedMs) < DIFFERENCE_MS_MIN) return
    const before = storedMs
    storedMs = differenceMs
    keys.put(NAMESPACE, AHEAD, `${differenceMs}`, null).catch(() => {
      // The next check writes it.
      storedMs = before
    })
  })
  return { nowMs, close: cancel }
}

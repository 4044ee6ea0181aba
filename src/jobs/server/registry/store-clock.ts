/**
 * The clock for the delays and expiry of stored messages. While a node runs, it advances with the
 * monotonic clock, so changing the wall clock neither expires nor delays a message. The offset
 * between the two clocks is stored, and the node's next run continues from it.
 */
import type { Env } from '../../../core/base/index.ts'
import type { LocalQueueStorage } from '../../storage/index.ts'

export interface StoreClock {
  /**
   * Returns the time in Unix milliseconds. It differs from the wall clock if that has been changed.
   */
  nowMs(): number
  close(): void
}

/**
 * The storage namespace and key for the offset, in milliseconds, by which the wall clock is ahead
 * of the store clock.
 */
const NAMESPACE = 'queue.clock'
const AHEAD = 'ahead'
const CHECKED_EVERY_MS = 5_000
/** A smaller change of the offset is not worth a write. */
const DIFFERENCE_MS_MIN = 5_000

/**
 * @param isEmpty Whether the storage has no messages. If so, the clock is reset to the wall clock.
 */
export function createStoreClock(
  { clock, timers }: Pick<Env, 'clock' | 'timers'>,
  { keys, now }: Pick<LocalQueueStorage, 'keys' | 'now'>,
  isEmpty: boolean,
): StoreClock {
  const stored = Number(now.keys.get(NAMESPACE, AHEAD, 0) ?? 0)
  let storedMs = Number.isFinite(stored) ? stored : 0
  const aheadMs = isEmpty ? 0 : storedMs
  // The wall clock may also have been set back while no node was running. Start no earlier than the
  // latest stored message.
  const startMs = Math.max(clock.wall() * 1000 - aheadMs, now.queues.latestMs())
  const offsetMs = startMs - clock.monotonic()
  const nowMs = (): number => clock.monotonic() + offsetMs

  const cancel = timers.every(CHECKED_EVERY_MS, () => {
    const differenceMs = Math.round(clock.wall() * 1000 - nowMs())
    if (Math.abs(differenceMs - storedMs) < DIFFERENCE_MS_MIN) return
    const before = storedMs
    storedMs = differenceMs
    keys.put(NAMESPACE, AHEAD, `${differenceMs}`, null).catch(() => {
      // The next check retries the write.
      storedMs = before
    })
  })
  return { nowMs, close: cancel }
}

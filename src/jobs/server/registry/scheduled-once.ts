/**
 * Enqueues each recurring message once when several nodes of a coordination group have a queue with
 * the same schedule. The sending node records the due time only after the message is stored, so
 * that another node enqueues the message if this one fails first. For `fire_and_forget`, the order
 * is the reverse.
 */
import type { Coordination, Env, SharedValue } from '../../../core/base/index.ts'
import { errorLine } from '../../../core/wire/index.ts'
import type { QueueSendResult } from '../../wire/index.ts'
import { sendResult } from '../front/send-result.ts'
import { CATCH_UP_MS, movesOnFirst, type StoredSchedule } from './schedules.ts'

/**
 * The lease on the schedule's lock, which determines how soon another node takes over after a
 * failure.
 */
const LEASE_SECONDS = 5
const RETRY_MS = 1_000
/** The clock skew between two nodes that is tolerated. */
const CLOCKS_DIFFER_MS_MAX = 60_000

export interface ScheduledOnceDeps {
  readonly env: Pick<Env, 'clock' | 'timers'>
  readonly coordination: Pick<Coordination, 'get' | 'lock' | 'set'>
  readonly isClosed: () => boolean
  /**
   * The revisions of recorded due times that lie in the future, by key, as this node saw them at
   * its last tick.
   */
  readonly notesAhead: Map<string, number>
}

/**
 * @param nextMs When the next message is due, in Unix milliseconds. This message is abandoned at
 *   that time, but not before the group has had time to replace a leader. It is undefined if there
 *   is no next message.
 */
export async function sendOnce(
  { coordination, env: { clock, timers }, isClosed, notesAhead }: ScheduledOnceDeps,
  queue: string,
  schedule: Pick<StoredSchedule, 'delivery_guarantee' | 'dueMs' | 'name'>,
  nextMs: number | undefined,
  send: () => QueueSendResult | Promise<QueueSendResult>,
): Promise<QueueSendResult> {
  const { dueMs, name } = schedule
  const key = `mpreg/schedules/${queue}/${name}`
  const id = `${key}/${dueMs}`
  let sent: QueueSendResult | undefined
  /**
   * Whether a node has already sent this message or a later one. A node whose clock is ahead
   * records a time in the future. Such a record counts only while that node keeps updating it.
   * Otherwise, once its clock is corrected, its last record would block the messages of all nodes
   * until that time.
   */
  const isNoted = (last: SharedValue<number> | undefined): boolean => {
    const isAhead =
      last !== undefined &&
      last.value > dueMs &&
      last.value > clock.wall() * 1000 + CLOCKS_DIFFER_MS_MAX
    if (!isAhead) {
      notesAhead.delete(key)
      return last !== undefined && last.value >= dueMs
    }
    const isNew = notesAhead.get(key) !== last.revision
    notesAhead.set(key, last.revision)
    return isNew
  }
  for (;;) {
    try {
      const { release } = await coordination.lock(key, { leaseSeconds: LEASE_SECONDS })
      try {
        const last = await coordination.get<number>(key)
        if (isNoted(last)) return sent ?? sendResult(clock, id, null)
        if (movesOnFirst(schedule)) {
          await coordination.set(key, dueMs)
          return await send()
        }
        sent ??= await send()
        if (sent.success) await coordination.set(key, dueMs)
        return sent
      } finally {
        await release().catch(() => {})
      }
    } catch (error) {
      // Without a majority, it is unknown whether another node has sent the message, so keep
      // retrying.
      const lastMs = Math.max(nextMs ?? Number.POSITIVE_INFINITY, dueMs + CATCH_UP_MS)
      const isOver = isClosed() || clock.wall() * 1000 >= lastMs
      if (isOver) return sent ?? sendResult(clock, id, errorLine(error))
      await new Promise<void>((resolve) => void timers.after(RETRY_MS, resolve))
    }
  }
}

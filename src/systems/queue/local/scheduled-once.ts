/**
 * Recurring messages where several nodes have a queue with the same schedule, and a coordination
 * group: one of them enqueues each message. It notes the time when the message is stored, so that
 * another node enqueues it if this one has failed before.
 */
import type { Coordination, Env, SharedValue } from '../../../base/index.ts'
import { errorLine, type QueueSendResult } from '../../../wire/index.ts'
import { sendResult } from '../core/send-result.ts'
import type { StoredSchedule } from './schedules.ts'

/** How soon another node goes on where one has failed. */
const LEASE_SECONDS = 5
const AGAIN_MS = 1_000
/** By how much the clocks of two nodes may differ unnoticed. */
const CLOCKS_DIFFER_MS_MAX = 60_000

export interface ScheduledOnceDeps {
  readonly env: Pick<Env, 'clock' | 'timers'>
  readonly coordination: Pick<Coordination, 'get' | 'lock' | 'set'>
  readonly isClosed: () => boolean
  /**
   * Revisions of notes with a time to come, by key, as this node found them when its last message
   * was due.
   */
  readonly notesAhead: Map<string, number>
}

/**
 * @param nextMs Unix ms of the message after this one, which then is sent in place of it;
 *   undefined: there is none
 */
export async function sendOnce(
  { coordination, env: { clock, timers }, isClosed, notesAhead }: ScheduledOnceDeps,
  queue: string,
  { dueMs, name }: Pick<StoredSchedule, 'dueMs' | 'name'>,
  nextMs: number | undefined,
  send: () => QueueSendResult | Promise<QueueSendResult>,
): Promise<QueueSendResult> {
  const key = `mpreg/schedules/${queue}/${name}`
  const id = `${key}/${dueMs}`
  let sent: QueueSendResult | undefined
  /**
   * Whether a node has sent this message, or a later one. A node whose clock is ahead notes a time
   * to come. While it goes on, its messages count; once its clock is right, its last note would
   * hold back the messages of all nodes until that time.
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
        sent ??= await send()
        if (sent.success) await coordination.set(key, dueMs)
        return sent
      } finally {
        await release().catch(() => {})
      }
    } catch (error) {
      // Without a majority it is not known whether another node has sent it.
      const isOver = isClosed() || clock.wall() * 1000 >= (nextMs ?? Number.POSITIVE_INFINITY)
      if (isOver) return sent ?? sendResult(clock, id, errorLine(error))
      await new Promise<void>((resolve) => void timers.after(AGAIN_MS, resolve))
    }
  }
}

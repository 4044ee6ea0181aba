/**
 * In SQLite, the message of a tick and the next due time of its schedule are two writes. But the id
 * of the message is stored in the same write as the message, so a starting node can tell that its
 * previous run ended between the two.
 */
import { nextDue } from './cron-times.ts'
import { idOfTick, type StoredSchedule } from './schedules.ts'

/**
 * Moves on the schedules whose due tick has been sent. Returns the given list if there is none.
 * @param sentIds The ids of the messages that the queue has accepted last.
 */
export function afterSentTicks(
  queue: string,
  schedules: readonly StoredSchedule[],
  sentIds: ReadonlySet<string>,
): readonly StoredSchedule[] {
  const isSent = (schedule: StoredSchedule): boolean => sentIds.has(idOfTick(queue, schedule))
  if (!schedules.some(isSent)) return schedules
  return schedules.flatMap((schedule) => {
    const dueMs = isSent(schedule) ? nextDue(schedule, schedule.dueMs) : schedule.dueMs
    return dueMs === undefined ? [] : { ...schedule, dueMs }
  })
}

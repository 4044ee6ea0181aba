/** Tells what a schedule has sent from other jobs and messages. */
import type { QueueSendOptions } from '../../wire/index.ts'

/** The two forms that `tickId` returns. */
const TICK_ID = /^[0-9a-f]{64}$|\/[0-9a-f]{26}$/

/** A completed job has no message any more, so only the form of its id is left to go by. */
export function isTick(
  id: string,
  message: { readonly options: QueueSendOptions } | undefined,
): boolean {
  if (message === undefined) return TICK_ID.test(id)
  const { due_at: dueAt, schedule } = message.options.headers ?? {}
  return dueAt !== undefined && schedule !== undefined
}

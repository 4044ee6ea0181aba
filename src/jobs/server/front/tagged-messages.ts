/** Lists the waiting messages and the dead letters that have some tags, on every storage. */
import type { DeadLetter, Tags, WaitingQueueMessage } from '../../wire/index.ts'
import { fittingLetters } from './dead-letters.ts'
import type { Queue } from './queue.ts'

export async function peekTagged(
  { operations }: Queue,
  tags: Tags,
  limit: number,
): Promise<WaitingQueueMessage[]> {
  const waiting = await operations.taggedMessages(tags, limit)
  return waiting.map(({ attempts, message, readyAt }) => ({
    ...message,
    attempts,
    ready_at: readyAt,
  }))
}

/** Rejects with `QueueMessageTooLargeError` if not even the first letter fits in `bytesMax`. */
export async function taggedDeadLetters(
  { name, operations }: Queue,
  tags: Tags,
  limit: number,
  bytesMax: number,
): Promise<DeadLetter[]> {
  const found = await operations.lettersOf(await operations.taggedLetters(tags, limit))
  return fittingLetters(name, found, limit, bytesMax)
}

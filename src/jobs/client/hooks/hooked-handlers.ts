/** Puts the application's handlers inside the hooks that their messages have, if there are any. */
import type { BatchHandler } from '../batch-consumer.ts'
import type { FailedJob } from '../job-api.ts'
import { HandledMessage, type QueuedMessage } from '../queued-message.ts'
import type { AroundEnded } from './work-hooks.ts'

export function hookedHandler<T>(handle: (message: QueuedMessage<T>) => unknown): typeof handle {
  return (message) => {
    const hooked = HandledMessage.hooksOf(message)
    return hooked === undefined ? handle(message) : hooked.handle(() => handle(message))
  }
}

export function hookedBatchHandler<T>(handle: BatchHandler<T>): BatchHandler<T> {
  return (messages, batch) => {
    const members = messages.flatMap((message) => HandledMessage.hooksOf(message) ?? [])
    const latest = members.at(-1)
    if (latest === undefined) return handle(messages, batch)
    return latest.batch(members, () => {
      batch.signal.throwIfAborted()
      return handle(messages, batch)
    })
  }
}

export function hookedOnFailed(onFailed: (job: FailedJob) => unknown) {
  return (job: FailedJob, around?: AroundEnded): unknown =>
    around === undefined ? onFailed(job) : around(() => onFailed(job))
}

/**
 * Messages with the guarantee `fire_and_forget` are not stored: only the subscribers of the moment
 * get them.
 */
import { isThenable } from '../../../base/index.ts'
import {
  errorLine,
  type QueueMessage,
  type QueueSendResult,
  queueRefusal,
} from '../../../wire/index.ts'
import type { QueueState } from './queue-state.ts'
import { sendResult } from './send-result.ts'

export function deliverAtOnce(state: QueueState, message: QueueMessage): QueueSendResult {
  const { counts, env, log, name, observer, subscriptions } = state
  const { message_id: id, topic } = message
  if (state.isPaused) return state.refused(id, queueRefusal('queue_paused'))
  const delivered: string[] = []
  const failed: string[] = []
  for (const { deliver, subscriberId } of subscriptions.targets(topic)) {
    try {
      const answer = deliver?.({ ...message, attempt: 1 })
      if (isThenable(answer))
        answer.then(undefined, (error: unknown) =>
          log.warn(`subscriber ${subscriberId} of queue ${name} failed: ${errorLine(error)}`),
        )
      delivered.push(subscriberId)
    } catch (error) {
      failed.push(`${subscriberId}: ${errorLine(error)}`)
    }
  }
  counts.messages_received += delivered.length
  if (delivered.length > 0) counts.messages_acknowledged++
  else observer?.meters?.lost(name, 'dropped', 1)
  observer?.sent(name, message)
  return { ...sendResult(env.clock, id, null, delivered), failed_deliveries: failed }
}

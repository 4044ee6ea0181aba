/**
 * Delivers a `fire_and_forget` message. Such messages are not stored, so only the current
 * subscribers get them.
 */
import { isThenable } from '../../../core/base/index.ts'
import { errorLine } from '../../../core/wire/index.ts'
import type { QueueMessage, QueueSendResult } from '../../wire/index.ts'
import type { QueueState } from './queue-state.ts'
import { sendResult } from './send-result.ts'

export function deliverAtOnce(state: QueueState, message: QueueMessage): QueueSendResult {
  const { env, log, name, subscriptions, tally } = state
  const { message_id: id, topic } = message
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
  tally.deliveredAtOnce(message, delivered.length)
  return { ...sendResult(env.clock, id, null, delivered), failed_deliveries: failed }
}

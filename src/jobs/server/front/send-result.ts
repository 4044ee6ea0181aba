/** Builds the result of a send. */
import type { Clock } from '../../../core/base/index.ts'
import { type QueueRefusal, readQueueRefusal } from '../../../core/wire/index.ts'
import type { QueueSendResult } from '../../wire/index.ts'

/**
 * @param error The refusal, or only the text of a failure. It is null if the send succeeded.
 * @param to The cluster or the subscribers that the message was meant for.
 */
export function sendResult(
  clock: Pick<Clock, 'wall'>,
  messageId: string,
  error: QueueRefusal | string | null = null,
  to: readonly string[] = NO_RECIPIENTS,
): QueueSendResult {
  const result = {
    success: error === null,
    message_id: messageId,
    delivered_to: error === null ? to : NO_RECIPIENTS,
    failed_deliveries: error === null ? NO_RECIPIENTS : to,
    error_message: null,
    delivery_timestamp: clock.wall(),
  }
  if (error === null) return result
  const { code, text } = typeof error === 'string' ? readQueueRefusal(error) : error
  return { ...result, error_message: text, error_code: code }
}

/** Notes that the queue had accepted the message before. Senders see an ordinary success. */
export function asRepeat(result: QueueSendResult): QueueSendResult {
  repeats.add(result)
  return result
}

export function isRepeat(result: object): boolean {
  return repeats.has(result)
}

const repeats = new WeakSet<object>()
const NO_RECIPIENTS: readonly string[] = []

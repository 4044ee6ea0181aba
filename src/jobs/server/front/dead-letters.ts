/** Makes dead letters, and says why their messages failed. */
import { copiedText } from '../../../core/base/index.ts'
import {
  CONSUMER_DISCONNECTED,
  CONSUMER_SILENT,
  CONSUMER_STOPPED,
  cutError,
} from '../../../core/wire/index.ts'
import type { DeadLetter, DeadLetterReason } from '../../wire/index.ts'
import { QueueMessageTooLargeError } from './errors.ts'
import { letterBytes } from './message-size.ts'
import type { Rejection, StoredMessage } from './stored-message.ts'

/**
 * Returns as many of the first letters as fit in `bytesMax` bytes.
 * @throws {QueueMessageTooLargeError} If not even the first one fits.
 */
export function fittingLetters(
  queue: string,
  letters: Iterable<DeadLetter>,
  limit = Number.POSITIVE_INFINITY,
  bytesMax = Number.POSITIVE_INFINITY,
): DeadLetter[] {
  const out: DeadLetter[] = []
  let bytes = 0
  for (const letter of letters) {
    if (out.length >= limit) break
    if (bytesMax !== Number.POSITIVE_INFINITY) bytes += letterBytes(letter)
    if (bytes > bytesMax && out.length === 0)
      throw new QueueMessageTooLargeError(queue, letter.message.message_id, bytes, bytesMax)
    if (bytes > bytesMax) break
    out.push(letter)
  }
  return out
}

/** The failure detail for a message that a consumer rejects without giving an error. */
export const GIVEN_BACK = 'gave it back'
export const SUBSCRIBER_GONE = {
  reason: 'Max retries exceeded',
  detail: 'its subscriber has gone',
} as const
export const TIMED_OUT = {
  reason: 'Max retries exceeded',
  detail: CONSUMER_SILENT,
} as const
const CONSUMER_ENDED: readonly unknown[] = [
  CONSUMER_STOPPED,
  CONSUMER_DISCONNECTED,
  SUBSCRIBER_GONE.detail,
]

/**
 * Whether a failure is the consumer's fault. It is not if the message was returned because its
 * consumer stopped or disconnected; the message then goes to another consumer.
 */
export function isConsumerFailure(detail: string | null): boolean {
  return !CONSUMER_ENDED.includes(detail)
}

/**
 * Whether a consumer is returning a message that no handler has seen. This does not count as an
 * attempt.
 */
export function isUnseen({ detail, requeue }: Rejection): boolean {
  return detail === CONSUMER_STOPPED && requeue !== false
}

/** Returns whether a job goes back because a provider has told it to wait, which is no failure. */
export function isPostponed(rejection: Rejection): boolean {
  return rejection.isPostponed === true && rejection.requeue !== false
}

/** Returns why a message failed, preferring the consumer's error if there is one. */
export function errorOf({ detail, reason }: Pick<DeadLetter, 'detail' | 'reason'>): string {
  if (detail === null || detail === '') return reason
  return detail.endsWith(` ${GIVEN_BACK}`) ? `its consumer ${GIVEN_BACK} without an error` : detail
}

/** @param diedAt When the message became a dead letter, in Unix seconds. */
export function letterOf(
  { attempt: attempts, deliveries, message }: StoredMessage,
  reason: DeadLetterReason,
  detail: string | null,
  diedAt: number,
): DeadLetter {
  const last_delivered_to = deliveries.map(({ subscriber }) => subscriber)
  const said = detail && copiedText(cutError(detail))
  return { message, reason, detail: said, attempts, last_delivered_to, died_at: diedAt }
}

/**
 * Decides what a consumer asks its queue to do after a failure: retry the message, and when, or
 * give up on it.
 */

import { InvalidOptionError } from '../../core/wire/browser.ts'
import { problemText } from './problem-texts.ts'
import type { QueuedMessage } from './queued-message.ts'

/**
 * Decides how long a message waits after a failed attempt. The queue still dead-letters the message
 * after its `max_retries`.
 * @param attempt The number of the attempt that failed, starting at 1.
 * @returns The delay in seconds, `false` to dead-letter the message immediately, or `undefined` to
 *   use `retryDelaySeconds` or else the queue's setting.
 */
export type Backoff = (
  attempt: number,
  error: unknown,
  message: QueuedMessage,
) => number | false | undefined

/** The `queue_nack` arguments that a backoff function overrides. */
export interface NackOverrides {
  readonly requeue?: false
  readonly delay_seconds?: number
}

/**
 * Calls a backoff function and converts its answer into `queue_nack` arguments.
 * @param onMistake Receives the error if `backoff` throws or returns an invalid value. The message
 *   is then retried as if there were no backoff function.
 */
export function retryOf(
  backoff: Backoff,
  error: unknown,
  message: QueuedMessage,
  onMistake: (mistake: unknown) => void,
): NackOverrides {
  try {
    const answer = backoff(message.attempt, error, message)
    if (answer === undefined) return {}
    if (answer === false) return { requeue: false }
    if (Number.isFinite(answer) && answer >= 0) return { delay_seconds: answer }
    onMistake(new InvalidOptionError(problemText('backoff is invalid', String(answer))))
  } catch (mistake) {
    onMistake(mistake)
  }
  return {}
}

/** What a consumer asks of its queue after a failure: another attempt, and when, or none. */
import { InvalidOptionError } from '../../wire/browser.ts'
import type { QueuedMessage } from './queued-message.ts'

/**
 * Decides how long a message waits after a failed attempt. The queue still gives the message up
 * after its `max_retries`.
 * @param attempt the one that failed, from 1
 * @returns seconds; `false` to make the message a dead letter at once; `undefined` for
 *   `retryDelaySeconds` or the setting of the queue
 */
export type Backoff = (
  attempt: number,
  error: unknown,
  message: QueuedMessage,
) => number | false | undefined

/** Arguments of `queue_nack` that differ from those of a consumer without a backoff function. */
export interface Retry {
  readonly requeue?: false
  readonly delay_seconds?: number
}

/**
 * @param onMistake gets what `backoff` throws, or an error about its answer. The message is then
 *   retried as without the function
 */
export function retryOf(
  backoff: Backoff,
  error: unknown,
  message: QueuedMessage,
  onMistake: (mistake: unknown) => void,
): Retry {
  try {
    const answer = backoff(message.attempt, error, message)
    if (answer === undefined) return {}
    if (answer === false) return { requeue: false }
    if (Number.isFinite(answer) && answer >= 0) return { delay_seconds: answer }
    onMistake(
      new InvalidOptionError(
        `backoff must return seconds from 0 on, false or undefined, got ${String(answer)}`,
      ),
    )
  } catch (mistake) {
    onMistake(mistake)
  }
  return {}
}

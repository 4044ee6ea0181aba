/** The options and the handle of a queue consumer, as applications see them. */
import type { Backoff } from './backoff.ts'
import type { FailedJob } from './job-api.ts'
import type { QueuedMessage } from './queued-message.ts'

export interface ConsumeOptions {
  /**
   * How many messages are handled at the same time. Defaults to 1, which handles them one after
   * another in queue order.
   */
  readonly concurrency?: number | undefined
  /**
   * How long a message waits for redelivery after the handler threw. Defaults to the queue's
   * setting.
   */
  readonly retryDelaySeconds?: number | undefined
  /**
   * Computes the retry delay for each failure, or dead-letters the message. For example, `(attempt)
   * => 2 ** attempt` backs off exponentially.
   */
  readonly backoff?: Backoff | undefined
  /**
   * Longest time for the function to handle a message; default: as long as it takes. Then the
   * delivery has failed, and the consumer goes on with other messages. A message with a key keeps
   * that key until the function has ended, but no longer than its visibility timeout.
   */
  readonly timeoutMs?: number | undefined
  /** Aborting this signal stops the consumer, like {@link Consumer.stop}. */
  readonly signal?: AbortSignal | undefined
  /**
   * Called when the handler throws, with the message that it was handling. It is also called,
   * without a message, when the queue cannot be reached. By default, both kinds of error are
   * logged.
   */
  readonly onError?: ((error: unknown, message?: QueuedMessage) => void) | undefined
  /**
   * Called at least once for each job of the queue that has failed for good or has expired, also if
   * its last attempt crashed or a dependency failed. One of the consumers with this option gets the
   * job. If the function throws or its process ends, the job is handed out again within 30 seconds.
   */
  readonly onFailed?: ((job: FailedJob) => unknown) | undefined
}

export interface Consumer extends AsyncDisposable {
  readonly queue: string
  /** The number of messages that are being handled now. */
  readonly running: number
  /**
   * Stops receiving messages. Resolves when the messages in progress have been handled and
   * acknowledged. Never rejects.
   *
   * Inside the consumer's own handler, it does not wait for them. In browsers,
   * that holds only before the handler's first `await`, so call it there without awaiting it.
   */
  stop(): Promise<void>
}

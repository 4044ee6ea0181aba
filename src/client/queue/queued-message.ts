import type { User } from '../../base/index.ts'

/** A queue message as its consumer receives it. */
export interface QueuedMessage<T = unknown> {
  readonly messageId: string
  readonly topic: string
  readonly payload: T
  readonly headers: Readonly<Record<string, string>>
  /** The number of this delivery attempt, starting at 1. */
  readonly attempt: number
  /** When the queue accepted the message, in Unix seconds. */
  readonly createdAt: number
  /**
   * Reports the progress of the work, as any text of up to 1,000 characters. The report is shown by
   * `queue_info` and, for a job, passed to the callers that follow it. This never throws. If the
   * report cannot be recorded, the failure is logged.
   */
  reportProgress(progress: string): void
  /**
   * Aborts when the `timeoutMs` of the consumer is over, its job is cancelled, or the queue has
   * taken the message back. The function should end then.
   */
  readonly signal: AbortSignal
  /**
   * For a job, the results of the jobs that it depended on, in the order of `after`. It is
   * undefined if the message is not a job.
   */
  readonly results?: readonly unknown[] | undefined
  /**
   * The application's user who submitted the job, or for whom it was submitted. It has no `data`.
   */
  readonly user?: User | undefined
}

/**
 * The message object that is passed to a handler. Its abort signal is created on first use, because
 * most handlers never access it.
 */
export class HandledMessage<T> implements QueuedMessage<T> {
  readonly messageId: string
  readonly topic: string
  readonly payload: T
  readonly headers: Readonly<Record<string, string>>
  readonly attempt: number
  readonly createdAt: number
  readonly reportProgress: (progress: string) => void
  #controller: AbortController | undefined
  /** Set when the handler was given up while it still ran. Resolves when it has ended. */
  #running: Promise<void> | undefined

  constructor(message: Omit<QueuedMessage<T>, 'signal'>) {
    this.messageId = message.messageId
    this.topic = message.topic
    this.payload = message.payload
    this.headers = message.headers
    this.attempt = message.attempt
    this.createdAt = message.createdAt
    this.reportProgress = message.reportProgress
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController()
    return this.#controller.signal
  }

  get stillRunning(): Promise<void> | undefined {
    return this.#running
  }

  abort(reason: Error, stillRunning?: Promise<void>): void {
    this.#running ??= stillRunning
    this.#controller ??= new AbortController()
    this.#controller.abort(reason)
  }
}

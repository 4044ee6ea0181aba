/** A message of a queue, as its consumer gets it. */
export interface QueuedMessage<T = unknown> {
  readonly messageId: string
  readonly topic: string
  readonly payload: T
  readonly headers: Readonly<Record<string, string>>
  /** 1 for the first delivery. */
  readonly attempt: number
  /** When the queue accepted it, Unix seconds. */
  readonly createdAt: number
  /**
   * Notes how far the work is, for `queue_info` and for whoever follows its job: any text of up to
   * 1,000 characters. Never throws; what can not be noted is logged.
   */
  reportProgress(progress: string): void
  /**
   * Aborts when the `timeoutMs` of the consumer is over, its job is cancelled, or the queue has
   * taken the message back. The function should end then.
   */
  readonly signal: AbortSignal
  /**
   * Of a job: the results of the jobs that it waited for, in the order of `after`. Undefined: the
   * message is no job.
   */
  readonly results?: readonly unknown[] | undefined
}

/** As its consumer gets it. Most functions never ask for the signal, and then none is made. */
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

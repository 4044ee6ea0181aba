import type { User } from '../../core/base/index.ts'
import { applicationTags } from '../../core/wire/browser.ts'
import { EVENT_KEY_TAG, type Tags, tagsIn } from '../wire/browser.ts'
import type { HookedDelivery } from './hooks/hooked-delivery.ts'
import type { JobDependency } from './job-api.ts'
import { JobOutputError, type OutputWriter } from './output/output-api.ts'
import { problemText } from './problem-texts.ts'

/** A queue message as its consumer receives it. */
export interface QueuedMessage<T = unknown, Chunk = unknown, Progress = unknown> {
  readonly messageId: string
  readonly topic: string
  readonly payload: T
  readonly headers: Readonly<Record<string, string>>
  /** It is undefined if there are none. Pass it on as `tags` to the work that a handler sends. */
  readonly tags?: Tags | undefined
  /** The number of this delivery attempt, starting at 1. */
  readonly attempt: number
  /** When the queue accepted the message, in Unix seconds. */
  readonly createdAt: number
  /**
   * Reports the progress of the work, as any JSON value of up to 1,000 characters. The report is
   * shown by `queue_info` and, for a job, passed to the callers that follow it. This never throws.
   * If the report cannot be recorded, the failure is logged.
   */
  reportProgress(progress: Progress): void
  /** Adds to the output of a job. If this attempt fails, its chunks are taken back. */
  readonly output: OutputWriter<Chunk>
  /**
   * Aborts when the `timeoutMs` of the consumer is over, its job is cancelled, or the queue has
   * taken the message back. The function should end then.
   */
  readonly signal: AbortSignal
  /**
   * For a job, the results of the jobs that it depended on, in the order of `after`. It is
   * undefined if the message is not a job. Reading it throws if the results have more than 16
   * million characters; use `dependencies` then.
   */
  readonly results?: readonly unknown[] | undefined
  /**
   * The application's user who submitted the job, or for whom it was submitted. It has no `data`.
   */
  readonly user?: User | undefined
  /**
   * Reads from the queue how the jobs in `after` have ended, in that order. The options select a
   * range of them. The list is empty if there are none.
   */
  dependencies<R = unknown>(range?: DependencyRange): Promise<JobDependency<R>[]>
}

/** What the queue says about a message. */
export type MessageFields<T> = Omit<QueuedMessage<T>, 'dependencies' | 'output' | 'signal'>

export interface DependencyRange {
  readonly offset?: number | undefined
  readonly limit?: number | undefined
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
  readonly reportProgress: (progress: unknown) => void
  #hooked: HookedDelivery | undefined
  #controller: AbortController | undefined
  #onGivenUp: (() => void) | undefined
  /** Set when the handler was given up while it still ran. Resolves when it has ended. */
  #running: Promise<void> | undefined

  constructor(message: MessageFields<T>) {
    this.messageId = message.messageId
    this.topic = message.topic
    this.payload = message.payload
    this.headers = message.headers
    this.attempt = message.attempt
    this.createdAt = message.createdAt
    this.reportProgress = message.reportProgress
  }

  get tags(): Tags | undefined {
    const all = tagsIn(this.headers)
    if (all?.[EVENT_KEY_TAG] === undefined) return all
    // Applications pass these tags on, and other work must not get the events of this run.
    const others = applicationTags(all)
    return Object.keys(others).length === 0 ? undefined : others
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController()
    return this.#controller.signal
  }

  /** It is a getter, so that a handler can take the function out of its message. */
  get dependencies(): QueuedMessage['dependencies'] {
    return async () => []
  }

  get output(): OutputWriter {
    const problem = problemText('only a job has output', this.messageId)
    return {
      write() {
        throw new JobOutputError(problem)
      },
    }
  }

  get stillRunning(): Promise<void> | undefined {
    return this.#running
  }

  abort(reason: Error, stillRunning?: Promise<void>): void {
    this.#running ??= stillRunning
    this.#controller ??= new AbortController()
    this.#controller.abort(reason)
    if (stillRunning !== undefined) this.#onGivenUp?.()
  }

  /**
   * Returns undefined unless the consumer had hooks when the message came. This and the next two
   * methods are static, because a handler may assign members of any name to its message.
   */
  static hooksOf(message: unknown): HookedDelivery | undefined {
    return message instanceof HandledMessage ? message.#hooked : undefined
  }

  static setHooks(message: HandledMessage<unknown>, hooked: HookedDelivery): void {
    message.#hooked = hooked
  }

  static abortReasonOf(message: HandledMessage<unknown>): unknown {
    return message.#controller?.signal.reason
  }

  /** Unlike a listener of the signal, this costs a message next to nothing. */
  static whenGivenUp(message: unknown, listener: (() => void) | undefined): void {
    if (message instanceof HandledMessage) message.#onGivenUp = listener
  }
}

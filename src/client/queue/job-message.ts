/**
 * A job as its consumer receives it. It carries the results of the jobs that it depended on, and a
 * signal that aborts when the job is cancelled.
 */
import { type Cancel, describeThrown, type User } from '../../base/index.ts'
import {
  encodeJson,
  JOB_HEADER,
  JOB_PROGRESS_KEPT,
  JOB_RESULT_CHARACTERS_MAX,
  MpregError,
  ownerOfJob,
  parseJson,
  RawJson,
} from '../../wire/browser.ts'
import { jobErrorOf } from './job-errors.ts'
import type { JobFollowers } from './job-followers.ts'
import { HandledMessage, type QueuedMessage } from './queued-message.ts'

/**
 * The value that a job's handler returned cannot be stored, because it is too large or is not JSON.
 * The job fails without a retry, which would fail in the same way.
 */
export class JobResultError extends MpregError {
  override readonly name = 'JobResultError'
  readonly code = 'invalid_job_result'
}

export class JobMessage<T> extends HandledMessage<T> {
  readonly results: readonly unknown[]
  override readonly reportProgress = (progress: string): void => this.#report(progress)
  readonly #queue: string
  readonly #followers: JobFollowers
  /** Sends one progress report. Never rejects. */
  readonly #sendProgress: (progress: string) => Promise<void>
  /**
   * The reports waiting to be sent. They are sent one at a time so that they arrive in order. Only
   * as many are buffered as the queue would keep.
   */
  readonly #unsent: string[] = []
  #sending: Promise<void> | undefined
  #stopFollowing: Cancel | undefined
  #hasEnded = false
  /**
   * Whether the job was cancelled or removed while it ran. This is detected only if its handler has
   * accessed `signal`.
   */
  isWithdrawn = false
  /** Whether the handler returned a value that cannot be stored. */
  hasBadResult = false

  constructor(
    message: Omit<QueuedMessage<T>, 'signal'>,
    queue: string,
    followers: JobFollowers,
    sendProgress: (progress: string) => Promise<void>,
  ) {
    // Remove the job header, so that a handler that forwards the headers does not turn its own
    // messages into jobs.
    const { [JOB_HEADER]: results, ...headers } = message.headers
    super({ ...message, headers })
    this.results = listIn(results)
    this.#queue = queue
    this.#followers = followers
    this.#sendProgress = sendProgress
  }

  get user(): User | undefined {
    return ownerOfJob(this.messageId)
  }

  /** The job is watched for cancellation only once its handler accesses this signal. */
  override get signal(): AbortSignal {
    if (!this.#hasEnded) this.#stopFollowing ??= this.#follow()
    return super.signal
  }

  /** @throws {JobResultError} If the result is too large or cannot be encoded as JSON. */
  encoded(result: unknown): RawJson {
    try {
      return encodedResult(result)
    } catch (error) {
      this.hasBadResult = true
      throw error
    }
  }

  /** The handler has ended. Returns a promise if progress reports are still being sent. */
  end(): Promise<void> | undefined {
    this.#hasEnded = true
    this.#stopFollowing?.()
    return this.#sending
  }

  #follow(): Cancel {
    return this.#followers.follow(
      { queue: this.#queue, id: this.messageId },
      {
        wantsChanges: false,
        wasSeen: true,
        onReport: (report) => {
          if (report.state !== 'cancelled' && report.state !== 'removed') return
          this.isWithdrawn = true
          this.abort(jobErrorOf(this.#queue, report))
        },
        // The consumer's own calls fail with the same error, and it reports that.
        onError() {},
      },
    )
  }

  #report(progress: string): void {
    if (this.#unsent.push(progress) > JOB_PROGRESS_KEPT) this.#unsent.shift()
    this.#sending ??= this.#sendReports()
  }

  async #sendReports(): Promise<void> {
    while (this.#unsent.length > 0) await this.#sendProgress(this.#unsent.shift() as string)
    this.#sending = undefined
  }
}

/** @throws {JobResultError} If the result is too large or cannot be encoded as JSON. */
function encodedResult(result: unknown): RawJson {
  let text: string
  try {
    text = encodeJson(result)
  } catch (cause) {
    const why = describeThrown(cause).message
    throw new JobResultError(`the result of the job is not valid JSON: ${why}`, { cause })
  }
  if (text.length <= JOB_RESULT_CHARACTERS_MAX) return new RawJson(text)
  throw new JobResultError(
    `the result of the job has ${text.length} characters as JSON, and may have ${JOB_RESULT_CHARACTERS_MAX}: return a reference to the data instead`,
  )
}

/**
 * Parses the results in the job header. Any sender can set that header, so it may contain anything.
 */
function listIn(text = ''): readonly unknown[] {
  try {
    const value = parseJson(text)
    return Array.isArray(value) ? value : []
  } catch {
    return []
  }
}

/**
 * A job, as its consumer gets it: with the results of the jobs that it waited for, and a signal
 * that aborts when it is cancelled.
 */
import { type Cancel, describeThrown } from '../../base/index.ts'
import {
  encodeJson,
  JOB_HEADER,
  JOB_PROGRESS_KEPT,
  JOB_RESULT_CHARACTERS_MAX,
  MpregError,
  parseJson,
  RawJson,
} from '../../wire/browser.ts'
import { jobErrorOf } from './job-errors.ts'
import type { JobFollowers } from './job-followers.ts'
import { HandledMessage, type QueuedMessage } from './queued-message.ts'

/**
 * What a handler has returned can not be kept. The job fails without another attempt, which would
 * end in the same way.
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
  /** Never rejects. */
  readonly #sendProgress: (progress: string) => Promise<void>
  /**
   * Reports go one at a time, so that they arrive in order. Of those that wait, only as many count
   * as the queue would keep.
   */
  readonly #unsent: string[] = []
  #sending: Promise<void> | undefined
  #stopFollowing: Cancel | undefined
  #hasEnded = false
  /** The job was cancelled or removed while it ran, and its handler had asked for the signal. */
  isWithdrawn = false
  /** What its handler has returned can not be kept. */
  hasBadResult = false

  constructor(
    message: Omit<QueuedMessage<T>, 'signal'>,
    queue: string,
    followers: JobFollowers,
    sendProgress: (progress: string) => Promise<void>,
  ) {
    // A handler that passes the headers on must not make jobs of its own messages.
    const { [JOB_HEADER]: results, ...headers } = message.headers
    super({ ...message, headers })
    this.results = listIn(results)
    this.#queue = queue
    this.#followers = followers
    this.#sendProgress = sendProgress
  }

  /** Only a job whose handler asks for the signal is followed. */
  override get signal(): AbortSignal {
    if (!this.#hasEnded) this.#stopFollowing ??= this.#follow()
    return super.signal
  }

  /** @throws JobResultError */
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
        // The consumer meets the same error with its own calls, and reports it.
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

/** @throws JobResultError */
function encodedResult(result: unknown): RawJson {
  let text: string
  try {
    text = encodeJson(result)
  } catch (cause) {
    const why = describeThrown(cause).message
    throw new JobResultError(`the result of the job is no JSON: ${why}`, { cause })
  }
  if (text.length <= JOB_RESULT_CHARACTERS_MAX) return new RawJson(text)
  throw new JobResultError(
    `the result of the job has ${text.length} characters as JSON, and may have ${JOB_RESULT_CHARACTERS_MAX}: return a reference to the data instead`,
  )
}

/** Any sender can set the header, so it may hold anything. */
function listIn(text = ''): readonly unknown[] {
  try {
    const value = parseJson(text)
    return Array.isArray(value) ? value : []
  } catch {
    return []
  }
}

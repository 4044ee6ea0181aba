/**
 * The types for jobs. A job is a message whose outcome the queue keeps, so that its sender or any
 * other application can wait for it.
 */

import type { RestoredError } from '../../core/wire/browser.ts'
import type {
  DependencyFailurePolicy,
  JobDetails,
  JobPage,
  JobQuery,
  JobState,
} from '../wire/browser.ts'
import type { JobError } from './job-errors.ts'
import type { OutputEvent, OutputOptions } from './output/output-api.ts'
import type { SendOptions } from './queue-sender.ts'

/** Identifies a job. A {@link Job} handle can be used as a `JobId`. */
export interface JobId {
  readonly queue: string
  readonly id: string
}

export interface JobOwner {
  /** The user for whom the job was submitted. The id is then the one that you gave it. */
  readonly user?: string | undefined
}

export interface SubmitOptions extends SendOptions {
  /**
   * The id of the job. As long as the queue remembers a job with this id, `submit` adds nothing and
   * returns the existing job, whose `isNew` is false.
   */
  readonly messageId?: string | undefined
  /**
   * The id of the application's user for whom the job is submitted. That user can then follow it,
   * and the handler gets them as `message.user`. The job's id begins with the user's, so pass on
   * `job.id`, or give the same `user` wherever you look for the job by its `messageId`.
   */
  readonly user?: string | undefined
  /**
   * Up to 1,000 jobs, from any queues, that must complete before this one runs. The handler gets
   * their results as `message.results`. If one of them ends without completing, this job fails
   * without running. `delaySeconds` counts from the moment the last one completes.
   */
  readonly after?: readonly JobId[] | undefined
  /**
   * What happens if a job in `after` ends without a result. With `fail`, the default, this job
   * fails too. With `run`, it runs once all have ended, and `message.dependencies()` tells which
   * failed. With `wait`, it stays blocked until that job has been retried and has completed.
   */
  readonly onDependencyFailure?: DependencyFailurePolicy | undefined
}

/** How a job in `after` has ended. */
export interface JobDependency<Result = unknown> extends JobId {
  readonly state: JobState
  /** It is set only if the job has completed. */
  readonly result: Result | undefined
  readonly error: string | undefined
  /** A copy of what the handler of a failed job threw in its last attempt. */
  readonly cause?: RestoredError
}

/** A job that has failed for good or has expired, as a consumer's `onFailed` receives it. */
export interface FailedJob<T = unknown> extends JobId {
  readonly payload: T
  /** It is 0 if the job never ran, for example because a dependency failed. */
  readonly attempts: number
  /**
   * The error with which the job's `result()` rejects. Here its `cause` also has the stack traces.
   */
  readonly error: JobError
}

export interface JobWaitOptions {
  /** Aborting this signal stops waiting. It does not cancel the job. */
  readonly signal?: AbortSignal | undefined
  /**
   * How long to wait before rejecting with a `RequestTimeoutError`. This does not cancel the job.
   * By default there is no limit.
   */
  readonly timeoutMs?: number | undefined
}

export interface JobCancelOptions {
  /** Ends a run at once, without its cleanup. */
  readonly force?: boolean | undefined
}

export interface JobStatus<Result = unknown, Progress = string> {
  readonly state: JobState
  /** How many times the job has been delivered so far. */
  readonly attempts: number
  /** The latest progress report from the job's handler. */
  readonly progress: Progress | undefined
  /** The value that the handler returned. It is set only if the job has completed. */
  readonly result: Result | undefined
  /** The reason why the job ended without a result, if it did. */
  readonly error: string | undefined
  /** For a blocked job, the dependencies that have not completed yet. */
  readonly waitsFor: readonly JobId[]
}

/** A handle for a job. It holds only the job's id, so discarding it has no effect on the job. */
export interface Job<Result = unknown, Chunk = unknown, Report = string> extends JobId {
  /**
   * Whether `submit` added the job. It is false if the queue already knew the id. It is undefined
   * for a handle from `job()`, and for a job submitted in a transaction.
   */
  readonly isNew?: boolean | undefined
  /**
   * Waits for the job to end, and resolves with the value that its handler returned. The wait
   * survives reconnects, and also restarts of the queue if it has storage.
   *
   * If there is no result, it rejects with `JobFailedError`, `JobCancelledError`,
   * `JobExpiredError`, `JobRemovedError` or `JobNotFoundError`.
   */
  result(options?: JobWaitOptions): Promise<Result>
  /**
   * Fetches the current status of the job, without waiting for it to end. Rejects with the same
   * errors as `call`.
   */
  status<Progress = Report>(): Promise<JobStatus<Result, Progress>>
  /**
   * Yields the reports that the handler makes with `reportProgress`, in order, until the job ends
   * for any reason. The queue keeps the latest 20 reports, so a reader that falls further behind
   * skips the older ones.
   */
  progress<Progress = Report>(
    options?: Pick<JobWaitOptions, 'signal'>,
  ): AsyncIterableIterator<Progress>
  /**
   * Yields the job's status now and after each change, until the job ends. A slow reader gets the
   * latest status and skips those in between. The loop survives reconnects.
   */
  watch(options?: JobWatchOptions): AsyncIterableIterator<JobStatus<Result, Report>>
  /**
   * Yields the chunks that the job has written and those that it writes from now on, and then how
   * it has ended. The loop survives reconnects, and throws `JobNotFoundError` for an unknown job.
   */
  output(options?: OutputOptions): AsyncIterableIterator<OutputEvent<Chunk>>
  /**
   * Cancels the job. A waiting job is removed, and a running job has the `signal` of its handler
   * aborted. The job is not delivered again, and its result is discarded. A run of a workflow
   * cleans up first, and ends later.
   * @param reason The reason reported to callers that are waiting for the job.
   * @returns False if the job had already ended or is unknown. Cancelling an unknown run rejects
   *   with `JobNotFoundError`.
   */
  cancel(reason?: string, options?: JobCancelOptions): Promise<boolean>
  /**
   * Runs a failed, cancelled or expired job again, with its payload and a fresh count of attempts.
   * The jobs that have failed because of it wait for it again.
   * @returns False if the job is in any other state, or is unknown.
   */
  retry(): Promise<boolean>
}

export interface JobListing {
  /**
   * Lists the jobs that match all given filters, the most recently submitted one first. Pass the
   * `cursor` of a page to get the next one. Payloads and results are not included.
   */
  list(queue: string, query?: JobQuery): Promise<JobPage>
  /**
   * Describes one job with its attempts, parents, children, payload and result. It needs the right
   * to consume. Resolves with undefined if the queue does not know the job.
   */
  details(queue: string, id: string): Promise<JobDetails<unknown> | undefined>
}

export interface JobWatchOptions extends Pick<JobWaitOptions, 'signal'> {
  /**
   * Follows the id and not one job: the loop goes on while the job is unknown and after it has
   * ended, and yields the status of a retry or of the next job with that id.
   */
  readonly pastEnd?: boolean | undefined
}

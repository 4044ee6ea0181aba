/**
 * Jobs: messages whose outcome the queue keeps, so that their sender, or any other program, can
 * wait for it.
 */
import type { JobState } from '../../wire/browser.ts'
import type { SendOptions } from './queue-sender.ts'

/** Names a job. A {@link Job} is one. */
export interface JobId {
  readonly queue: string
  readonly id: string
}

export interface SubmitOptions extends SendOptions {
  /**
   * The id of the job. While the queue knows a job with this id, `submit` adds nothing and returns
   * that job.
   */
  readonly messageId?: string | undefined
  /**
   * Up to 1,000 jobs, of any queues, that have to complete first. The handler gets their results as
   * `message.results`. If one of them ends in another way, this job fails without running.
   * `delaySeconds` counts from when the last one completes.
   */
  readonly after?: readonly JobId[] | undefined
}

export interface JobWaitOptions {
  /** Ends the wait, not the job. */
  readonly signal?: AbortSignal | undefined
  /** The same after so much time, with a RequestTimeoutError. Default: as long as it takes. */
  readonly timeoutMs?: number | undefined
}

export interface JobStatus<Result = unknown> {
  readonly state: JobState
  /** Deliveries so far. */
  readonly attempts: number
  /** What its handler has reported last. */
  readonly progress: string | undefined
  /** Of a job that has completed. */
  readonly result: Result | undefined
  /** Why it has ended without a result. */
  readonly error: string | undefined
  /** Of a blocked job: those that have not completed yet. */
  readonly waitsFor: readonly JobId[]
}

/** A handle of a job. It holds nothing but the id: to drop it changes nothing. */
export interface Job<Result = unknown> extends JobId {
  /**
   * Waits for what the handler returns. The wait survives reconnects, and restarts of a queue that
   * has storage.
   * @throws JobFailedError, JobCancelledError, JobExpiredError, JobRemovedError, JobNotFoundError
   *   (by way of the promise)
   */
  result(options?: JobWaitOptions): Promise<Result>
  /**
   * Asks once.
   * @throws the errors of `call`
   */
  status(): Promise<JobStatus<Result>>
  /**
   * Yields what the handler reports with `reportProgress`, in order, until the job ends in any way.
   * The queue keeps the latest 20 reports: a reader that falls further behind skips the older ones.
   */
  progress(options?: Pick<JobWaitOptions, 'signal'>): AsyncIterableIterator<string>
  /**
   * Removes the job if it waits, and aborts the `signal` of its handler if it runs. It is not
   * delivered again, and its result is dropped.
   * @param reason for whoever waits for the job
   * @returns false: it had ended before, or is unknown
   */
  cancel(reason?: string): Promise<boolean>
}

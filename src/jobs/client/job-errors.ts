/** The base class of the errors for a job that ended without a result. */

import { ownTraceKey, withTraceId } from '../../core/base/index.ts'
import { MpregError, RUN_TIMED_OUT, restoredError } from '../../core/wire/browser.ts'
import type { JobReport, JobState } from '../wire/browser.ts'

export abstract class JobError extends MpregError {
  readonly queue: string
  readonly jobId: string
  /**
   * The handler's error message, the reason passed to `cancel`, or a description of what else
   * happened.
   */
  readonly reason: string

  /**
   * @param ending The words that follow the job's name in the error message, such as "was
   *   cancelled".
   */
  constructor(
    queue: string,
    jobId: string,
    ending: string,
    reason: string,
    options?: ErrorOptions,
  ) {
    super(`job ${jobId} of queue ${queue} ${ending}: ${reason}`, options)
    this.queue = queue
    this.jobId = jobId
    this.reason = reason
  }
}

/** The job's last attempt failed, or a job that it depended on did not complete. */
export class JobFailedError extends JobError {
  override readonly name = 'JobFailedError'
  readonly code = 'job_failed'
}

/** The job was cancelled. This error is also the abort reason of its handler's `signal`. */
export class JobCancelledError extends JobError {
  override readonly name = 'JobCancelledError'
  readonly code = 'job_cancelled'
  /** It is set if a run was cancelled because of its `timeoutMs`. */
  declare readonly details?: { readonly timedOut: true }
}

/** The job waited longer than the `message_ttl_seconds` of its queue. */
export class JobExpiredError extends JobError {
  override readonly name = 'JobExpiredError'
  readonly code = 'job_expired'
}

/** The job was purged, deleted, replaced or moved to another queue, or its queue was deleted. */
export class JobRemovedError extends JobError {
  override readonly name = 'JobRemovedError'
  readonly code = 'job_removed'
}

/** The job never existed, its outcome is no longer kept, or it was lost with an in-memory queue. */
export class JobNotFoundError extends JobError {
  override readonly name = 'JobNotFoundError'
  readonly code = 'job_not_found'
}

type Ending = readonly [new (...given: ConstructorParameters<typeof JobError>) => JobError, string]

const ENDINGS: Partial<Record<JobState, Ending>> = {
  cancelled: [JobCancelledError, 'was cancelled'],
  expired: [JobExpiredError, 'expired'],
  removed: [JobRemovedError, 'was removed'],
  unknown: [JobNotFoundError, 'is unknown'],
}

/** Creates the error for a job that ended without a result. Its cause is what the handler threw. */
export function jobErrorOf(
  queue: string,
  report: Pick<JobReport, 'error' | 'error_details' | 'job_id' | 'state' | 'trace_id'>,
): JobError {
  const [Class, ending] = ENDINGS[report.state] ?? [JobFailedError, 'failed']
  const options = report.error_details && { cause: restoredError(report.error_details) }
  const error = new Class(queue, report.job_id, ending, report.error ?? report.state, options)
  const traceKey = report.trace_id ?? ownTraceKey(queue, report.job_id)
  if (report.state === 'failed') withTraceId(error, traceKey)
  return Object.assign(error, report.error === RUN_TIMED_OUT && { details: { timedOut: true } })
}

/** A step or a handler was still running when the time of `work({ forMs })` was over. */
export class WorkTimeLimitError extends MpregError {
  override readonly name = 'WorkTimeLimitError'
  readonly code = 'work_time_limit'
  /** Whether the work began so late that the next call of `work` may have enough time for it. */
  readonly beganLate: boolean

  constructor(message: string, { beganLate }: { readonly beganLate: boolean }) {
    super(message)
    this.beganLate = beganLate
  }
}

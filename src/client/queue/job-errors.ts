/** How a job ends without a result. */
import { type JobReport, type JobState, MpregError } from '../../wire/browser.ts'

export abstract class JobError extends MpregError {
  readonly queue: string
  readonly jobId: string
  /** The error text of the handler, the reason given to `cancel`, or what else has happened. */
  readonly reason: string

  /** @param ending follows the name of the job: "was cancelled" */
  constructor(queue: string, jobId: string, ending: string, reason: string) {
    super(`job ${jobId} of queue ${queue} ${ending}: ${reason}`)
    this.queue = queue
    this.jobId = jobId
    this.reason = reason
  }
}

/** Its last attempt has failed, or a job that it waited for did not complete. */
export class JobFailedError extends JobError {
  override readonly name = 'JobFailedError'
  readonly code = 'job_failed'
}

/** Also the reason of the `signal` of its handler. */
export class JobCancelledError extends JobError {
  override readonly name = 'JobCancelledError'
  readonly code = 'job_cancelled'
}

/** It waited longer than the `message_ttl_seconds` of its queue. */
export class JobExpiredError extends JobError {
  override readonly name = 'JobExpiredError'
  readonly code = 'job_expired'
}

/** It was purged, deleted, replaced or moved to another queue, or its queue was deleted. */
export class JobRemovedError extends JobError {
  override readonly name = 'JobRemovedError'
  readonly code = 'job_removed'
}

/**
 * There never was such a job, its outcome is no longer kept, or it was lost with a queue in memory.
 */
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

/** The error of a job that has ended without a result. */
export function jobErrorOf(queue: string, report: JobReport<unknown>): JobError {
  const [Class, ending] = ENDINGS[report.state] ?? [JobFailedError, 'failed']
  return new Class(queue, report.job_id, ending, report.error ?? report.state)
}

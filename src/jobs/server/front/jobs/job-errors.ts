/**
 * The errors that job operations throw. The way a job ended is reported in the result, not as an
 * error.
 */

import { MpregError } from '../../../../core/wire/index.ts'
import { RETRY_LATER } from '../../../wire/index.ts'
import { isMessageId } from '../config.ts'

/** The job is being moved to another queue or node, or waits for an operator to move it. */
export class JobMovingError extends MpregError {
  override readonly name = 'JobMovingError'
  readonly code = 'job_moving'

  constructor(queue: string, id: string, { isSetAside = false } = {}) {
    super(
      isSetAside
        ? `job ${id} of queue ${queue} was not changed, because it may be in a second queue of that name that is set aside; try again after mpreg queue merge ${queue}, or ask mpreg doctor`
        : `job ${id} of queue ${queue} is moving to another node, and was not changed; try again in a moment`,
    )
  }
}

/** A run has closed for signals, and it is still unknown whether it completes or goes on. */
export class RunClosingError extends MpregError {
  override readonly name = 'RunClosingError'
  readonly code = 'run_closing'

  constructor(queue: string, id: string) {
    super(
      `the signal was not stored, because run ${id} of queue ${queue} is about to complete and its worker has not finished that; send the signal again in a moment`,
    )
  }
}

/** A job has ended without a result, but cannot be retried. */
export class JobNotRetryableError extends MpregError {
  override readonly name = 'JobNotRetryableError'
  readonly code = 'job_not_retryable'

  constructor(queue: string, id: string, why: string) {
    super(`job ${id} of queue ${queue} was not retried: ${why}`)
  }
}

/** A job cannot be retried yet. Callers get the same name and code as for a final refusal. */
export class JobNotYetRetryableError extends JobNotRetryableError {
  constructor(queue: string, id: string, why: string, when: string) {
    super(queue, id, `${why}; ${RETRY_LATER} ${when}`)
  }
}

/** An argument of a job function is invalid. */
export class JobArgumentError extends MpregError {
  override readonly name = 'JobArgumentError'
  readonly code = 'invalid_job_argument'

  constructor(queue: string, argument: string, wanted: string) {
    super(`jobs of queue ${queue}: ${argument} must be ${wanted}`)
  }
}

/** The maximum number of calls is already waiting for jobs of this queue. */
export class TooManyJobWaitersError extends MpregError {
  override readonly name = 'TooManyJobWaitersError'
  readonly code = 'too_many_job_waiters'

  constructor(queue: string, max: number) {
    super(
      `${max} calls are already waiting for jobs of queue ${queue}; wait for several jobs in one call, or poll without waiting`,
    )
  }
}

export class RunNotForkableError extends MpregError {
  override readonly name = 'RunNotForkableError'
  readonly code = 'run_not_forkable'

  constructor(queue: string, id: string, why: string) {
    super(`run ${id} of queue ${queue} cannot be forked: ${why}`)
  }
}

/** @throws {JobArgumentError} If no job can have this id. */
export function checkJobId(queue: string, id: string): void {
  const wanted = 'the id of a job, which has 1 to 128 visible ASCII characters'
  if (!isMessageId(id)) throw new JobArgumentError(queue, 'job_id', wanted)
}

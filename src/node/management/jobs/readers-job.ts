/**
 * What a reader without the right to data sees of a job: the forms of its errors, and no values.
 */
import type { ErrorForms } from '../../../core/base/index.ts'
import { errorPattern } from '../../../core/telemetry/index.ts'
import type { JobCounts, JobDetail, StoredError } from '../../../core/wire/index.ts'
import type { JobDetails } from '../../../jobs/wire/index.ts'

interface Failed {
  readonly error: string | null
  readonly error_details?: StoredError | undefined
}

export function withErrorForm<Part extends Failed>(part: Part, forms: ErrorForms): Part {
  return { ...part, error: part.error && forms.text(part.error, part.error_details) }
}

/** The queue's node does this before it cuts the texts, and while it has the errors' classes. */
export function withErrorsAsForms(job: JobDetails, forms: ErrorForms): JobDetails {
  return { ...withErrorForm(job, forms), steps: job.steps.map((one) => withErrorForm(one, forms)) }
}

/** The asking node does this again, because the queue's node may run an older release. */
export function readersJob(job: JobDetail, forms: ErrorForms): JobDetail {
  const shown = <Part extends Failed & Pick<JobDetail, 'cause' | 'stack_trace'>>(part: Part) => {
    const { cause, stack_trace: _, ...rest } = withErrorForm(part, forms)
    // A strict form already has the class and the code of the cause.
    return { ...rest, ...(cause && !forms.isStrict && { cause: forms.text(cause) }) }
  }
  return {
    ...shown(job),
    progress: [],
    attempt_log: job.attempt_log.map((one) => withErrorForm(one, forms)),
    steps: job.steps.map((step) => ({
      ...shown(step),
      attempts: step.attempts.map((one) => withErrorForm(one, forms)),
    })),
  }
}

export function readersCounts(counts: JobCounts, forms: ErrorForms): JobCounts {
  const errors = counts.errors.map((group) => {
    const error = forms.text(group.error)
    return error === group.error ? group : { ...group, error, pattern: errorPattern(error) }
  })
  return { ...counts, errors }
}

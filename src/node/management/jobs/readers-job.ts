/**
 * What a reader without the right to data sees of a job: the forms of its errors, and no values.
 */
import type { ErrorForms } from '../../../core/base/index.ts'
import { errorPattern, strictErrorText } from '../../../core/telemetry/index.ts'
import type { JobCounts, JobDetail, StoredError } from '../../../core/wire/index.ts'
import { type JobDetails, shownJob } from '../../../jobs/wire/index.ts'

interface Failed {
  readonly error: string | null
  readonly error_details?: StoredError | undefined
}

export function withErrorForm<Part extends Failed>(part: Part, forms: ErrorForms): Part {
  return { ...part, error: part.error && forms.text(part.error, part.error_details) }
}

/** The queue's node does this before it cuts the texts, and while it has the errors' classes. */
export function shownWithForms(job: JobDetails, forms: ErrorForms): ReturnType<typeof shownJob> {
  const steps = job.steps.map((one) => withErrorForm(one, forms))
  return shownJob({ ...withErrorForm(job, forms), steps }, strictErrorText)
}

/** The asking node does this again, because its own forms may be stricter. */
export function readersJob(
  job: JobDetail,
  forms: ErrorForms,
  { withProgress = false } = {},
): JobDetail {
  const shown = <Part extends Failed & Pick<JobDetail, 'cause' | 'stack_trace'>>(part: Part) => {
    const { cause, stack_trace: _, ...rest } = withErrorForm(part, forms)
    // Readers get only the class and the code of a cause, which a strict error already has.
    return { ...rest, ...(cause && !forms.isStrict && { cause: strictErrorText(cause) }) }
  }
  return {
    ...shown(job),
    progress: withProgress ? job.progress : [],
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

/** Finds the jobs that an action on tags must leave to the runs that have started them. */
import { thrownClassOf, workflowOfQueue } from '../../../core/wire/index.ts'
import {
  isOpenJob,
  isRetryableJob,
  JOB_RELAY_PREFIX,
  type JobReference,
  type JobStep,
  referenceText,
} from '../../wire/index.ts'
import type { TaggedDetails } from '../jobs/tagged-details.ts'
import { QueueNotFoundError } from '../registry/queue-access.ts'
import type { JobService } from '../service/job-service.ts'

const CALL = { timeoutMs: 30_000 }

/** It keeps all details that it has read, so use one for each page of jobs. */
export class RunTies {
  readonly #service: JobService
  readonly #details = new Map<string, Promise<TaggedDetails | null>>()

  constructor(service: JobService) {
    this.#service = service
  }

  /** Returns whether the job is a run that cleans up, or descends from a step of such a cleanup. */
  async isCleanup(first: JobReference): Promise<boolean> {
    let job = await this.#read(first)
    if (job?.is_cleaning_up) return true
    // Ids that are used again can make two runs the ancestors of each other.
    const seen = new Set<TaggedDetails>()
    for (let reference = first; job?.started_by && !seen.has(job);) {
      seen.add(job)
      const run = await this.#read(job.started_by)
      if (run === null || !isOpenJob(run.state)) return false
      const step = stepOf(run, reference)
      // The details of a long run list only its latest steps.
      if (step === undefined && run.step_count === run.steps.length) return false
      const startedAt = step?.started_at ?? job.submitted_at
      if (run.is_cleaning_up && startedAt >= (run.cancel_asked_at ?? 0)) return true
      reference = job.started_by
      job = run
    }
    return false
  }

  /**
   * Returns whether a run is responsible for the job's failure. If that run has failed, its retry
   * repeats the job. Otherwise it has dealt with the failure, and does not expect the job to run.
   */
  async isLeftToRun(reference: JobReference): Promise<boolean> {
    const job = await this.#read(reference)
    if (job === null) return false
    if (!job.started_by?.is_detached)
      return job.parents.some(({ job_id }) => job_id.startsWith(JOB_RELAY_PREFIX))
    // A retried run resumes its child, so nothing runs twice. But it replaces a failed job.
    if (workflowOfQueue(reference.queue_name) !== undefined) return false
    const run = await this.#read(job.started_by)
    return run !== null && (isRetryableJob(run.state) || stepOf(run, reference) === undefined)
  }

  #read({ job_id, queue_name }: JobReference): Promise<TaggedDetails | null> {
    const asked = { queue_name, job_id, with_data: false }
    const key = referenceText(asked)
    const details =
      this.#details.get(key) ??
      this.#service.call('queue_job_details', asked, CALL).then(
        (job) => job as TaggedDetails | null,
        (error) => (isMissingQueue(error) ? null : Promise.reject(error)),
      )
    this.#details.set(key, details)
    return details
  }
}

function isMissingQueue(error: unknown): boolean {
  return error instanceof QueueNotFoundError || thrownClassOf(error) === 'QueueNotFoundError'
}

/** Until its submission is recorded, the id of a user's job lacks its prefix. */
function stepOf(
  { steps }: TaggedDetails,
  { job_id, queue_name }: JobReference,
): JobStep | undefined {
  return steps.findLast(({ job }) => job?.queue_name === queue_name && job_id.endsWith(job.job_id))
}

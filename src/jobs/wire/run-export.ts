/** What `queue_job_export` says about a run. */
import type { JobHistoryPage } from './job-steps.ts'
import type { JobState } from './jobs.ts'

/** What a replay must know of a run, besides its history. */
export interface RunHead<Value = unknown> {
  readonly state: JobState
  /**
   * Whether the queue lets cancelled runs clean up. The format requires it, but no replay reads it.
   */
  readonly unwinds: boolean
  /** The headers of the job that a worker reads. */
  readonly headers: Readonly<Record<string, string>>
  /** The job's payload. It is missing if a completed run has not kept it. */
  readonly input?: Value | undefined
  readonly result: Value | null
  readonly error: string | null
}

/** The answer of `queue_job_export`. Only the first page has the head. */
export interface RunExportPage<Value = unknown> extends JobHistoryPage {
  readonly head?: RunHead<Value> | undefined
}

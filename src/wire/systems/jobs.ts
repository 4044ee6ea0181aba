/**
 * A job is a queue message whose outcome the queue keeps. The `queue_job_*` functions take and
 * return these records.
 */
import type { RawJson } from '../codec/json.ts'

/**
 * The header that marks a message as a job. Its value is a JSON array with the results of the jobs
 * that it depended on. Being a header, it passes unchanged through nodes and storage from releases
 * that do not support jobs.
 */
export const JOB_HEADER = 'x-mpreg-job'

/**
 * The maximum length of a job's result as JSON. Even at three bytes per character, it fits the
 * smallest message size limit, which is that of a link to a Python node.
 */
export const JOB_RESULT_CHARACTERS_MAX = 250_000

/** The number of progress reports that a job keeps for senders that follow it. */
export const JOB_PROGRESS_KEPT = 20

/**
 * The state of a job.
 *
 * - `blocked`: it is waiting for other jobs
 * - `waiting`: it is waiting for a consumer, for its delay to pass, or for its next attempt
 * - `running`: a consumer is working on it
 * - `failed`: its last attempt failed, or a job that it depended on did not complete
 * - `expired`: it waited longer than `message_ttl_seconds`
 * - `removed`: it was purged, deleted, replaced or moved to another queue, or its queue was
 *   deleted
 * - `unknown`: the job never existed, or its outcome is no longer kept
 */
export type JobState = (typeof OPEN_STATES)[number] | JobEnd | 'unknown'
export type JobEnd = 'completed' | 'failed' | 'cancelled' | 'expired' | 'removed'

const OPEN_STATES = ['blocked', 'waiting', 'running'] as const

/** Returns whether a job in this state has not ended yet. */
export function isOpenJob(state: JobState): boolean {
  return (OPEN_STATES as readonly JobState[]).includes(state)
}

export interface JobReference {
  readonly queue_name: string
  readonly job_id: string
}

/**
 * @typeParam Result The type of the result, which is JSON text on a node and a parsed value on a
 *   client.
 */
export interface JobReport<Result = RawJson | null> {
  readonly job_id: string
  readonly state: JobState
  /** A value that changes with every state change, attempt and progress report. */
  readonly version: string
  /** The number of deliveries so far. */
  readonly attempts: number
  /** The most recent progress reports, oldest first. */
  readonly progress: readonly string[]
  /** The total number of progress reports, including those that are no longer kept. */
  readonly progress_count: number
  /** The job's result, or null if it has not completed. */
  readonly result: Result
  /** Why the job ended without a result. */
  readonly error: string | null
  /** For a blocked job, the dependencies that have not completed yet. */
  readonly waits_for: readonly JobReference[]
}

/** The jobs of one queue, for operators. */
export interface JobsSummary {
  /**
   * The number of jobs that are waiting for other jobs. They are not counted as waiting messages.
   */
  readonly blocked: number
  readonly outcomes_kept: number
  /** The number of outcomes that were dropped early to make room for newer ones. */
  readonly outcomes_dropped: number
  /** The oldest blocked jobs. */
  readonly waits: readonly Pick<JobReport, 'job_id' | 'waits_for'>[]
}

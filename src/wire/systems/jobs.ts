/**
 * Jobs: messages of a queue whose outcome the queue keeps. The `queue_job_*` functions take and
 * return these records.
 */
import type { RawJson } from '../codec/json.ts'

/**
 * The header that makes a message a job. Its value is a JSON list: the results of the jobs that it
 * waited for. As a header, it passes unchanged through nodes and storage of releases that know no
 * jobs.
 */
export const JOB_HEADER = 'x-mpreg-job'

/**
 * Of a result as JSON. At three bytes a character it still fits the narrowest link, that to a
 * Python node.
 */
export const JOB_RESULT_CHARACTERS_MAX = 250_000

/** Progress reports that a job keeps for senders that follow it. */
export const JOB_PROGRESS_KEPT = 20

/**
 * - `blocked`: it waits for other jobs
 * - `waiting`: for a consumer, for its delay to pass, or for its next attempt
 * - `running`: a consumer has it
 * - `failed`: its last attempt failed, or a job that it waited for did not complete
 * - `expired`: it waited longer than `message_ttl_seconds`
 * - `removed`: it was purged, deleted, replaced or moved to another queue, or its queue was deleted
 * - `unknown`: there never was such a job, or its outcome is no longer kept
 */
export type JobState = (typeof OPEN_STATES)[number] | JobEnd | 'unknown'
export type JobEnd = 'completed' | 'failed' | 'cancelled' | 'expired' | 'removed'

const OPEN_STATES = ['blocked', 'waiting', 'running'] as const

/** Whether a job has not ended. */
export function isOpenJob(state: JobState): boolean {
  return (OPEN_STATES as readonly JobState[]).includes(state)
}

export interface JobReference {
  readonly queue_name: string
  readonly job_id: string
}

/** @typeParam Result the result as its JSON text at the node, and as a value at a client */
export interface JobReport<Result = RawJson | null> {
  readonly job_id: string
  readonly state: JobState
  /** Changes with the state, with each attempt and with each progress report. */
  readonly version: string
  /** Deliveries so far. */
  readonly attempts: number
  /** The latest reports, the newest last. */
  readonly progress: readonly string[]
  /** All reports so far, also those that are no longer kept. */
  readonly progress_count: number
  /** Null unless it has completed. */
  readonly result: Result
  /** Why it ended without a result. */
  readonly error: string | null
  /** Of a blocked job: those that have not completed yet. */
  readonly waits_for: readonly JobReference[]
}

/** The jobs of one queue, for operators. */
export interface JobsSummary {
  /** Jobs that wait for other jobs. They are not among the waiting messages. */
  readonly blocked: number
  readonly outcomes_kept: number
  /** Outcomes that made room for newer ones before their time was over. */
  readonly outcomes_dropped: number
  /** The oldest blocked jobs. */
  readonly waits: readonly Pick<JobReport, 'job_id' | 'waits_for'>[]
}

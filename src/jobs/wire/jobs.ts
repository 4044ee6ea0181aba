/**
 * A job is a queue message whose outcome the queue keeps. The `queue_job_*` functions take and
 * return these records.
 */
import type { RawJson } from '../../core/wire/codec/json.ts'
import type { StoredError } from '../../core/wire/systems/stored-error.ts'
import type { JobSignal, JobStep } from './job-steps.ts'
import type { Tags } from './tags.ts'

/**
 * The header that marks a message as a job. Its value is a JSON array with the results of the jobs
 * that it depended on. If the results are too large to travel with the message, the value is
 * `{"characters": N}`, and the consumer reads them with `queue_job_dependencies`.
 */
export const JOB_HEADER = 'x-mpreg-job'

export const RESERVED_HEADER_PREFIX = 'x-mpreg-'

/** Records how a dead letter has failed, while it is a message of another queue. */
export const DEATH_HEADER = 'x-mpreg-death'

/** Marks the message of a retried job, so that a queue with deduplication accepts it again. */
export const JOB_RETRY_HEADER = 'x-mpreg-job-retry'

/**
 * Names a job that will be submitted later, with this one in its `after`. The queue does not prune
 * this job before that one has come.
 */
export const JOB_WAITER_HEADER = 'x-mpreg-job-waiter'

/** Returns the headers that announce a waiter. See {@link JOB_WAITER_HEADER}. */
export function jobWaiterHeaders(waiter: JobReference): Readonly<Record<string, string>> {
  return { [JOB_WAITER_HEADER]: referenceText(waiter) }
}

/** Returns a text that is equal for equal references. */
export function referenceText({ job_id, queue_name }: JobReference): string {
  return JSON.stringify({ queue_name, job_id })
}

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
 * - `suspended`: it is a run of a workflow that sleeps, or waits for a signal or for a job
 * - `failed`: its last attempt failed, or a job that it depended on did not complete
 * - `expired`: it waited longer than `message_ttl_seconds`
 * - `removed`: it was purged, deleted, replaced or moved to another queue, or its queue was
 *   deleted
 * - `unknown`: the job never existed, or its outcome is no longer kept
 */
export type JobState = (typeof OPEN_STATES)[number] | JobEnd | 'unknown'
export type JobEnd = 'completed' | 'failed' | 'cancelled' | 'expired' | 'removed'

const OPEN_STATES = ['blocked', 'waiting', 'running', 'suspended'] as const

/** The states that a known job can have. */
export const JOB_STATES = [
  ...OPEN_STATES,
  'completed',
  'failed',
  'cancelled',
  'expired',
  'removed',
] as const satisfies readonly JobState[]

/** Returns whether a job in this state can be retried. */
export function isRetryableJob(state: JobState): boolean {
  return state === 'failed' || state === 'cancelled' || state === 'expired'
}

/**
 * What a job does when one of its dependencies ends without a result: it fails, it runs all the
 * same, or it stays blocked until that dependency is retried and completes.
 */
export type DependencyFailurePolicy = (typeof DEPENDENCY_FAILURE_POLICIES)[number]
export const DEPENDENCY_FAILURE_POLICIES = ['fail', 'run', 'wait'] as const

/** Returns whether a job in this state has not ended yet. */
export function isOpenJob(state: JobState): boolean {
  return (OPEN_STATES as readonly JobState[]).includes(state)
}

/**
 * The report of an ended or unknown job ends every poll. A caller that has seen it, and waits for
 * the next job with that id, puts this prefix before its version.
 */
export const PAST_VERSION = 'past '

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
  /**
   * If a running job has been signalled, the number of its signals. It is part of `version`, so
   * that a worker can wait for the next one.
   */
  readonly signal_count?: number
  /** The job's result, or null if it has not completed. */
  readonly result: Result
  /** Why the job ended without a result. */
  readonly error: string | null
  /**
   * What the handler of a failed job threw in its last attempt, without stack traces. The
   * application's users do not get it.
   */
  readonly error_details?: StoredError
  /** The message of a failed job's error, if the application has written it for its users. */
  readonly user_error?: string
  /** The trace of a failed job, if its sender has given it one. */
  readonly trace_id?: string
  /** Set if the node cannot decrypt the report, and says why. The job then seems to be waiting. */
  readonly unreadable?: string
  /** For a blocked job, the dependencies that have not completed yet. */
  readonly waits_for: readonly JobReference[]
}

/** The jobs of one queue, for operators. */
export interface JobsSummary {
  /**
   * The number of jobs that are waiting for other jobs. They are not counted as waiting messages.
   */
  readonly blocked: number
  /** The number of runs of a workflow that sleep or wait. */
  readonly suspended: number
  /** When the next run is due or times out, in Unix seconds. A PostgreSQL queue leaves it out. */
  readonly next_wake_at?: number | null
  readonly outcomes_kept: number
  /** The number of outcomes that were dropped early to make room for newer ones. */
  readonly outcomes_dropped: number
  /** The oldest blocked jobs. */
  readonly waits: readonly Pick<JobReport, 'job_id' | 'waits_for'>[]
}

/** The filters of `queue_job_list`. A job is listed if it matches all that are given. */
export interface JobQuery {
  readonly state?: Exclude<JobState, 'unknown'> | undefined
  /** If true, only the jobs that have not ended are listed. */
  readonly open?: boolean | undefined
  readonly id?: string | undefined
  /** See {@link ListedJob.key}. */
  readonly key?: string | undefined
  /** Only the jobs that have all of these tags are listed. */
  readonly tags?: Tags | undefined
  /** Only the jobs that belong to the user with this id are listed. */
  readonly user?: string | undefined
  /** A part of the error with which the job ended. Case is ignored. */
  readonly error?: string | undefined
  /** The earliest and the latest time of submission, in Unix seconds. Both are inclusive. */
  readonly since?: number | undefined
  readonly until?: number | undefined
  /** The maximum number of jobs in the page, from 1 to 500. The default is 50. */
  readonly limit?: number | undefined
  /** The cursor of the previous page. */
  readonly cursor?: string | undefined
}

/** A job in a list. It has neither the payload nor the result. */
export interface ListedJob {
  readonly job_id: string
  readonly state: JobState
  /** The job's order key, or else its fair key, or else its replace key. */
  readonly key: string | null
  readonly trace_id: string | null
  /** Unix seconds. A retry does not change it. */
  readonly submitted_at: number
  readonly ended_at: number | null
  /** The number of deliveries since the job was submitted or last retried. */
  readonly attempts: number
  readonly error: string | null
  /** It is absent if the job has no tags. */
  readonly tags?: Tags | undefined
}

export interface JobPage {
  /** The most recently submitted job comes first. */
  readonly jobs: readonly ListedJob[]
  /** Continues the list. It is null if no further job can match. */
  readonly cursor: string | null
  /**
   * True if the search stopped at its limit of examined jobs before the page was full. Older jobs
   * may still match, and `cursor` continues the search.
   */
  readonly is_partial: boolean
  /** Says why jobs may be missing from the list, such as a merge. It is absent if none can be. */
  readonly incomplete?: string
}

/** One delivery of a job to a consumer. */
export interface JobAttempt {
  /** It starts at 1, and again at 1 after a retry or a redrive. */
  readonly attempt: number
  /** The id of the consumer. */
  readonly worker: string
  /** Unix seconds. */
  readonly started_at: number
  /** It is null while the attempt runs, and if the queue's node crashed during the attempt. */
  readonly ended_at: number | null
  /** It is null if the attempt succeeded or still runs. */
  readonly error: string | null
}

/** The number of attempts that a job keeps. Older ones are dropped. */
export const JOB_ATTEMPTS_KEPT = 50

/** The answer of `queue_job_details`. */
export interface JobDetails<Value = RawJson | null> extends ListedJob {
  /** The latest attempts, oldest first. */
  readonly attempt_log: readonly JobAttempt[]
  /**
   * What the handler threw in the attempt that ended last, with its stack trace and causes. It is
   * set if data was asked for, while the job has failed or is being attempted again.
   */
  readonly error_details?: StoredError
  readonly progress: readonly string[]
  /** The jobs that wait or waited for this one. At most 1,000 are listed. */
  readonly parents: readonly JobReference[]
  /** The jobs in this job's `after`. */
  readonly children: readonly JobReference[]
  /** For a blocked job, the children that it still waits for. */
  readonly waits_for: readonly JobReference[]
  /**
   * What a suspended run waits for, in words that fit after "waits for". It is set for a start
   * delay, a slot, a run with the same `replaceKey`, other code and a queue that does not exist.
   */
  readonly wait_reason?: string
  /** When the start delay of a suspended run ends, in Unix seconds. */
  readonly delayed_until?: number
  /**
   * Set while `maxOpenPerKey` or a `replaceKey` keeps a run from beginning, also during its start
   * delay. It has the ids of up to 20 runs that are in its way.
   */
  readonly slot_holders?: readonly string[]
  /** For a run of a workflow, its latest 1,000 steps in the order in which they began. */
  readonly steps: readonly JobStep[]
  readonly step_count: number
  /** The latest 1,000 signals that the run has received, oldest first. */
  readonly signals: readonly JobSignal[]
  /** The releases of the workers that have stored steps of the run, the earliest first. */
  readonly releases?: readonly string[]
  /** When the run was last asked to clean up and end, in Unix seconds. */
  readonly cancel_asked_at?: number
  /**
   * The input of a run that has completed or has continued as a new one, as JSON text that may be
   * cut. It is set only if data was asked for.
   */
  readonly kept_input?: { readonly json: string; readonly is_cut: boolean }
  readonly can_retry: boolean
  /** It is null once the job has completed or was removed, and if no data was asked for. */
  readonly payload: Value
  /** It is null unless the job has completed and data was asked for. */
  readonly result: Value
}

/** How a dependency ended. `queue_job_dependencies` returns these in the order of `after`. */
export interface DependencyOutcome<Result = RawJson | null> extends JobReference {
  readonly state: JobState
  readonly result: Result
  readonly error: string | null
  /** See {@link JobReport.error_details}. */
  readonly error_details?: StoredError
}

/** A job that has failed for good, as `queue_job_take_failure` hands it to one consumer. */
export interface JobFailure<Payload = RawJson | null> {
  readonly job_id: string
  /** Identifies this failure, because a job can fail again after a retry. */
  readonly receipt: string
  /** It is `cancelled` only in a queue with `report_cancelled_jobs`. */
  readonly state: 'failed' | 'expired' | 'cancelled'
  readonly error: string
  /** What the handler threw in the last attempt. It is absent after `queue_nack`. */
  readonly error_details?: StoredError
  readonly attempts: number
  readonly payload: Payload
  /** The headers of the job, with its tags. */
  readonly headers?: Readonly<Record<string, string>> | undefined
}

/** How long a consumer has a {@link JobFailure} to itself, unless it renews the lease. */
export const JOB_FAILURE_LEASE_SECONDS = 30

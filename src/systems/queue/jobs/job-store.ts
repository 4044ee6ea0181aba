/**
 * What a queue knows of its jobs. A job is a message with the header {@link JOB_HEADER}, and a
 * record beside it that outlives the message. The record changes in the same transaction as the
 * message, so no crash leaves an acknowledged job without its outcome.
 *
 * A job that waits for others is a record only. It holds the message until job-dependencies.ts
 * sends it to the queue.
 *
 * local-jobs.ts and shared-jobs.ts implement the store. job-inspection.ts builds lists and details
 * on it, and node-jobs.ts builds retries.
 */
import type { Cancel } from '../../../base/index.ts'
import type { JobPart, JobPartSize, JobScan, ScannedJob } from '../../../storage/index.ts'
import {
  type DependencyFailurePolicy,
  JOB_HEADER,
  type JobAttempt,
  type JobReference,
  type JobReport,
  type JobState,
  type JobsSummary,
  type QueueConfig,
  type QueueMessage,
  type QueueSendOptions,
  RawJson,
} from '../../../wire/index.ts'
import type { StepStore } from './step-store.ts'

/** Promises reject with StorageError. */
export interface JobStore {
  readonly steps: StepStore
  /** One for each id, in their order. */
  reports(ids: readonly string[]): Promise<JobReport[]>
  /** True if the store can tell at once that no job has this id. Otherwise `reports` decides. */
  readonly isNew?: ((id: string) => boolean) | undefined
  /**
   * Calls the listener when one of these jobs may have changed, and when the queue closes. A store
   * that already has the new report passes it.
   * @throws TooManyJobWaitersError
   */
  watch(ids: readonly string[], listener: JobWatcher): Cancel
  /** Acknowledges a job with its result. False as of `Queue.acknowledge`. */
  complete(
    id: string,
    consumer: string,
    attempt: number | undefined,
    result: string,
  ): Promise<boolean>
  /** Ends a job that is blocked, suspended, waits or runs. False: it had ended, or is unknown. */
  cancel(id: string, reason: string): Promise<boolean>

  /** Adds a job that waits for others, unless one has its id. */
  block(id: string, job: BlockedJob): Promise<BlockAnswer>
  /** Undefined: the job is not blocked. */
  blockedJob(id: string): Promise<BlockedJob | undefined>
  /** The queue has accepted the message of a blocked job, now or before a crash. */
  released(id: string): void
  /**
   * Fails a job, if it is still blocked.
   * @param cause The dependency because of which it fails.
   */
  failBlocked(id: string, error: string, cause?: JobReference): Promise<void>
  /**
   * Makes an ended job a blocked one, so that it is released like any other, and deletes its dead
   * letter. Returns false if the job has changed since it was read, or its handler still runs.
   */
  reopen(ended: StoredJob, job: BlockedJob): Promise<boolean>
  /** Returns the jobs that have failed because of a dependency, in the order of their ids. */
  failedParents(afterId: string, max: number): Promise<readonly FailedParent[]>
  /** Calls the listener whenever there may be such jobs. A store has one listener. */
  followFailedParents(listener: () => void): void
  /**
   * Calls the listener with each job that is blocked, and from then on with each change. A store
   * has one listener.
   */
  followBlocked(listener: BlockedListener): void

  /** Unlike the storage, this reports a queued job as `waiting` or `running`. */
  scan(scan: JobScan): Promise<readonly ScannedJob[]>
  runningIds(): Promise<readonly string[]>
  stored(id: string): Promise<StoredJob | undefined>

  /** Stores named parts under jobs that exist. Each name is written once. */
  addParts(parts: readonly (JobPart & { readonly id: string })[]): Promise<void>
  /** Returns a bounded number of parts in the order of their names. An empty list marks the end. */
  parts(id: string, prefix: string, afterName: string): Promise<readonly JobPart[]>
  partSizes(id: string, prefix: string): Promise<readonly JobPartSize[]>

  /** Leases a job that has failed or expired, and that no failure handler has finished with. */
  leaseFailure(): Promise<string | undefined>
  /** Ends or renews that lease, if the job still has the outcome of `endedMs`. */
  settleFailure(id: string, endedMs: number, status: 'busy' | 'handled'): Promise<void>

  /** Of a shared queue, as of the last look at the database. */
  summary(): JobsSummary
}

export interface BlockAnswer {
  readonly isNew: boolean
  /** Why the queue does not take the job. */
  readonly problem?: string
}

export type BlockedListener = (id: string, isBlocked: boolean) => void

export type JobWatcher = (report?: JobReport) => void

/** What a job sends to its queue. */
export interface JobMessage {
  readonly topic: string
  /** JSON text. */
  readonly payload: string
  readonly options: QueueSendOptions
  readonly onDependencyFailure?: DependencyFailurePolicy | undefined
}

export interface BlockedJob extends JobMessage {
  /** The queue accepts the message once under this key, however many nodes or runs send it. */
  readonly repeatKey: string
  readonly after: readonly JobReference[]
}

export interface StoredJob extends ScannedJob {
  readonly attemptLog: readonly JobAttempt[]
  readonly children: readonly JobReference[]
  /** It is undefined once the job has completed or was removed. */
  readonly message: JobMessage | undefined
}

export interface FailedParent {
  readonly id: string
  readonly cause: JobReference
}

/** Of the outcomes of each queue. */
export interface OutcomeLimits {
  readonly seconds: number
  readonly countMax: number
}

const OUTCOME_LIMITS: OutcomeLimits = { seconds: 86_400, countMax: 10_000 }
/** The limit on the texts that the ended jobs of a queue in memory keep. */
export const OUTCOME_CHARACTERS_MAX = 32_000_000
/** Blocked jobs that a summary names. */
export const WAITS_LISTED = 20

/** The options of a queue override the settings of its node. */
export function outcomeLimitsOf(config: QueueConfig, ofNode = OUTCOME_LIMITS): OutcomeLimits {
  return {
    seconds: config.keep_jobs_seconds ?? ofNode.seconds,
    countMax: config.keep_jobs_max ?? ofNode.countMax,
  }
}

export function isJob({ options }: QueueMessage): boolean {
  return options.headers[JOB_HEADER] !== undefined
}

/** Returns the options of a job's message. See {@link JOB_HEADER} for the header's value. */
export function jobOptions(given: QueueSendOptions, header = '[]'): QueueSendOptions {
  return { ...given, headers: { ...given.headers, [JOB_HEADER]: header } }
}

/** What a store knows of a job besides its state. */
export interface JobFacts {
  readonly attempts?: number | undefined
  readonly progress?: readonly string[] | undefined
  readonly progressCount?: number | undefined
  /** JSON text. */
  readonly result?: string | null | undefined
  readonly error?: string | null | undefined
  readonly waitsFor?: readonly JobReference[] | undefined
}

const STANDARD_ERRORS: Partial<Record<JobState, string>> = {
  expired: 'it waited longer than the message_ttl_seconds of its queue',
  removed: 'it was purged, deleted, replaced, or moved to another queue',
  unknown: 'there never was such a job, or its outcome is no longer kept',
}

export function errorOfJob(state: JobState, error: string | null | undefined): string | null {
  return error ?? STANDARD_ERRORS[state] ?? null
}

export function jobReport(id: string, state: JobState, facts: JobFacts = {}): JobReport {
  const { attempts = 0, error, progress = [], progressCount = 0, result, waitsFor = [] } = facts
  return {
    job_id: id,
    state,
    version: `${state} ${attempts} ${progressCount}`,
    attempts,
    progress,
    progress_count: progressCount,
    result: state === 'completed' ? new RawJson(result ?? 'null') : null,
    error: errorOfJob(state, error),
    waits_for: waitsFor,
  }
}

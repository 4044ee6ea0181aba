/**
 * What a queue knows of its jobs. A job is a message with the header {@link JOB_HEADER}, and a
 * record beside it that outlives the message. The record changes in the same transaction as the
 * message, so no crash leaves an acknowledged job without its outcome.
 *
 * A job that waits for others is a record only. It holds the message until job-dependencies.ts
 * sends it to the queue.
 *
 * There are two implementations, as of `Queue`: local-jobs.ts and shared-jobs.ts.
 */
import type { Cancel } from '../../../base/index.ts'
import {
  JOB_HEADER,
  type JobReference,
  type JobReport,
  type JobState,
  type JobsSummary,
  type QueueMessage,
  type QueueSendOptions,
  RawJson,
} from '../../../wire/index.ts'

/** Promises reject with StorageError. */
export interface JobStore {
  /** One for each id, in their order. */
  reports(ids: readonly string[]): Promise<JobReport[]>
  /** True if the store can tell at once that no job has this id. Otherwise `reports` decides. */
  readonly isNew?: ((id: string) => boolean) | undefined
  /**
   * Calls the listener when one of these jobs may have changed, and when the queue closes.
   * @throws TooManyJobWaitersError
   */
  watch(ids: readonly string[], listener: () => void): Cancel
  /** Acknowledges a job with its result. False as of `Queue.acknowledge`. */
  complete(
    id: string,
    consumer: string,
    attempt: number | undefined,
    result: string,
  ): Promise<boolean>
  /** Ends a job that is blocked, waits or runs. False: it had ended, or is unknown. */
  cancel(id: string, reason: string): Promise<boolean>

  /**
   * Adds a job that waits for others, unless one has its id.
   * @returns why the queue does not take it
   */
  block(id: string, job: BlockedJob): Promise<string | undefined>
  /** Undefined: the job is not blocked. */
  blockedJob(id: string): Promise<BlockedJob | undefined>
  /**
   * Keeps results for a blocked job: their own queues may drop them before its last dependency
   * completes.
   */
  saveResults(id: string, results: BlockedJob['results']): Promise<void>
  /** The queue has accepted the message of a blocked job, now or before a crash. */
  released(id: string): void
  /** Fails a job, if it is still blocked. */
  failBlocked(id: string, error: string): Promise<void>
  /**
   * Calls the listener with each job that is blocked, and from then on with each change. A store
   * has one listener.
   */
  followBlocked(listener: BlockedListener): void

  /** Of a shared queue, as of the last look at the database. */
  summary(): JobsSummary
}

export type BlockedListener = (id: string, isBlocked: boolean) => void

/** Stored as JSON. */
export interface BlockedJob {
  /**
   * Under which its message is sent: the queue accepts it once, however many nodes or runs send it.
   */
  readonly repeatKey: string
  readonly topic: string
  /** JSON text. */
  readonly payload: string
  readonly options: QueueSendOptions
  readonly after: readonly JobReference[]
  /** JSON texts of the results that have come, by their place in `after`. */
  readonly results: Readonly<Record<number, string>>
}

/** Of the outcomes of each queue. */
export interface OutcomeLimits {
  readonly seconds: number
  readonly countMax: number
}

export const OUTCOME_LIMITS: OutcomeLimits = { seconds: 86_400, countMax: 10_000 }
/** Of the results, errors and progress reports in the outcomes of a queue. */
export const OUTCOME_CHARACTERS_MAX = 32_000_000
/** Blocked jobs that a summary names. */
export const WAITS_LISTED = 20

export function isJob({ options }: QueueMessage): boolean {
  return options.headers[JOB_HEADER] !== undefined
}

/**
 * The options of the message of a job.
 * @param results JSON texts
 */
export function jobOptions(given: QueueSendOptions, results: readonly string[]): QueueSendOptions {
  return { ...given, headers: { ...given.headers, [JOB_HEADER]: `[${results.join(',')}]` } }
}

export function waitsOf({ after, results }: Pick<BlockedJob, 'after' | 'results'>): JobReference[] {
  return after.filter((_, place) => results[place] === undefined)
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
    error: error ?? STANDARD_ERRORS[state] ?? null,
    waits_for: waitsFor,
  }
}

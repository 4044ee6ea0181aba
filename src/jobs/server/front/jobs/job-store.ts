/**
 * The interface to the jobs of a queue. A job is a message with the header {@link JOB_HEADER}, plus
 * a record that outlives the message. The record changes in the same transaction as the message, so
 * a crash cannot leave an acknowledged job without its outcome.
 *
 * A job that waits for other jobs is only a record. The record holds the message until
 * job-dependencies.ts sends it to the queue.
 *
 * local-jobs.ts and postgres-jobs.ts implement the store, by the table in job-life-cycle.ts.
 * job-inspection.ts builds lists and details on it, and node-jobs.ts builds retries.
 */
import type { Cancel } from '../../../../core/base/index.ts'
import { ownerOfJob, RawJson } from '../../../../core/wire/index.ts'
import type { JobPart, JobPartSize, JobScan, ScannedJob, SeenRun } from '../../../storage/index.ts'
import {
  isOpenJob,
  JOB_HEADER,
  type JobReference,
  type JobReport,
  type JobState,
  type JobsSummary,
  type QueueConfig,
  type QueueMessage,
  type QueueSendOptions,
} from '../../../wire/index.ts'
import type { SignalStore } from './signal-store.ts'
import type { SlotStore } from './slot-store.ts'
import type { StepClaim, StepStore } from './step-store.ts'
import type { BlockAnswer, BlockedJob, CopiedHistory, StoredJob } from './stored-job.ts'

export type {
  BlockAnswer,
  BlockedJob,
  CopiedHistory,
  StoredJob,
  StoredJobMessage,
} from './stored-job.ts'

export interface ListOptions {
  /** Set by a caller that selects by the text of errors, and so needs even the late keys. */
  readonly awaitsKeys?: boolean
}

/** The asynchronous methods reject with `StorageError` if the storage fails. */
export interface JobStore {
  readonly steps: StepStore
  readonly signals: SignalStore
  readonly slots: SlotStore
  /**
   * Returns one report for each id, in the same order.
   * @param onLate If given, a report whose encryption key is late may be left out. This function
   *   then gets it when the lookup has ended.
   */
  reports(ids: readonly string[], onLate?: JobWatcher): Promise<JobReport[]>
  /** Notes that a caller gets a job's result. Only a store in memory makes use of that. */
  readonly noteRead?: ((id: string) => void) | undefined
  /**
   * Returns true if the store can tell synchronously that no job has this id. Otherwise the caller
   * must check with `reports`.
   */
  readonly isNew?: ((id: string) => boolean) | undefined
  /**
   * Resolves when the writes that followed a job's message are durable, such as the slot ticket of
   * a held run. It returns undefined if there are none. A store that writes everything in the
   * message's transaction does not have this method.
   */
  readonly recorded?: ((id: string) => Promise<void> | undefined) | undefined
  /**
   * Returns the ended ones among these jobs, if the store can tell without a read. A watcher then
   * hears of the end of the others, also if that has just happened.
   */
  readonly recentlyEnded?: ((ids: readonly string[]) => JobReport[] | undefined) | undefined
  /**
   * Calls the listener when one of these jobs may have changed, and when the queue closes. A store
   * that already has the new report passes it to the listener.
   * @throws {TooManyJobWaitersError} If the queue has reached its limit of watchers.
   */
  watch(ids: readonly string[], listener: JobWatcher): Cancel
  /** Acknowledges a job with its result. Returns false in the same cases as `Queue.acknowledge`. */
  complete(
    id: string,
    consumer: string,
    attempt: number | undefined,
    result: string,
    token?: string,
  ): Promise<boolean>
  /** Like {@link complete}, for a store that is faster with a whole batch. */
  readonly completeAll?: ((all: readonly JobCompletion[]) => Promise<boolean[]>) | undefined
  /**
   * Ends an open job. Returns false if it had ended, or is unknown.
   * @param claim If given, the job is cancelled only while that delivery is in flight.
   */
  cancel(id: string, reason: string, claim?: StepClaim): Promise<boolean>

  /**
   * Adds a job that waits for others, unless one has its id.
   * @param history It is stored in the same transaction.
   */
  block(id: string, job: BlockedJob, history?: CopiedHistory): Promise<BlockAnswer>
  /** Returns a blocked job, or undefined if the job is not blocked. */
  blockedJob(id: string): Promise<BlockedJob | undefined>
  /**
   * Records that the queue has accepted the message of a blocked job, either now or before a crash.
   */
  released(id: string): void
  /**
   * Fails a job, if it is still blocked.
   * @param cause The dependency that caused the failure.
   */
  failBlocked(id: string, error: string, cause?: JobReference): Promise<void>
  /**
   * Makes an ended job a blocked one, so that it is released like any other, and deletes its dead
   * letter. Returns false if the job has changed since it was read, or its handler still runs.
   */
  reopen(ended: StoredJob, job: BlockedJob): Promise<boolean>
  /**
   * Gives a run another history, in one write. An open run keeps its message, its slot and its
   * deadline: a delivery in flight ends as by the event `restart`, and a suspended run is woken. An
   * ended run gets the event `start`, with `job` as its message. `isNew` is false if the run has
   * changed since it was read, or if the handler of the ended run still holds its key. The answer
   * has a problem if the run is being erased, or no longer has this id.
   */
  rewind(id: string, seen: SeenRun, history: CopiedHistory, job: BlockedJob): Promise<BlockAnswer>
  /** Returns the jobs that have failed because of a dependency, in the order of their ids. */
  failedParents(afterId: string, max: number): Promise<readonly FailedParent[]>
  /**
   * Calls the listener whenever there may be jobs that failed because of a dependency. A store has
   * one listener.
   */
  followFailedParents(listener: () => void): void
  /**
   * Calls the listener with each job that is blocked, and from then on with each change. A store
   * has one listener.
   */
  followBlocked(listener: BlockedListener): void

  /**
   * Calls the listener with each open run whose deadline has passed, and again from time to time
   * until it has ended or is cleaning up. A worker's read of such a run waits for the listener, and
   * fails if that rejects. A store has one listener.
   */
  followOverdue(listener: (id: string) => Promise<void>): Cancel

  /** Scans jobs. Unlike the storage, this reports a queued job as `waiting` or `running`. */
  scan(scan: JobScan, options?: ListOptions): Promise<readonly ScannedJob[]>
  runningIds(): Promise<readonly string[]>
  stored(id: string): Promise<StoredJob | undefined>

  /**
   * Stores named parts under jobs that exist. Each name is written once.
   * @param claim If given, nothing is stored unless that delivery is in flight. It may be that of
   *   another job if the parts are never encrypted.
   */
  addParts(parts: readonly (JobPart & { readonly id: string })[], claim?: StepClaim): Promise<void>
  removeParts(parts: readonly { readonly id: string; readonly name: string }[]): Promise<void>
  /** Returns a bounded number of parts in the order of their names. An empty list marks the end. */
  parts(
    id: string,
    prefix: string,
    afterName: string,
    charactersMax?: number,
  ): Promise<readonly JobPart[]>
  partSizes(id: string, prefix: string): Promise<readonly JobPartSize[]>

  /**
   * Leases a job that has ended without a result, and that no failure handler has finished with.
   */
  leaseFailure(): Promise<string | undefined>
  /** Ends or renews the lease from `leaseFailure`, if the job's end time is still `endedMs`. */
  settleFailure(id: string, endedMs: number, status: 'busy' | 'handled'): Promise<void>

  /** Summarises the jobs. For a shared queue, the data is from the latest database poll. */
  summary(): JobsSummary
}

/** What a cancellation needs. */
export interface CancellingStore
  extends Pick<JobStore, 'cancel' | 'partSizes' | 'reports' | 'stored'> {
  readonly signals: Pick<SignalStore, 'add'>
  readonly slots: Pick<SlotStore, 'expedite'>
}

export type BlockedListener = (id: string, isBlocked: boolean) => void

export type JobWatcher = (report?: JobReport) => void

/** Keeps a job from being pruned. See job-holds.ts. */
export interface JobHold {
  readonly job_id: string
  readonly key: string
}

export interface FailedParent {
  readonly id: string
  readonly cause: JobReference
}

/** The limits on how many job outcomes a queue keeps, and for how long. */
export interface OutcomeLimits {
  readonly seconds: number
  /** It is infinite if only the time applies. */
  readonly countMax: number
  /** Replaces {@link OUTCOME_CHARACTERS_MAX} while the oldest result has not been read. */
  readonly unreadCharactersMax: number
}

/** The limits of a process for all its queues. The count is set only if the user has written it. */
export interface OutcomeSettings extends Omit<OutcomeLimits, 'countMax'> {
  readonly countMax?: number | undefined
}

export const OUTCOME_SETTINGS: OutcomeSettings = {
  seconds: 86_400,
  unreadCharactersMax: 128_000_000,
}
/** The limit on the total text that an in-memory queue keeps for its ended jobs. */
export const OUTCOME_CHARACTERS_MAX = 32_000_000
/** The maximum number of blocked jobs that a summary lists. */
export const WAITS_LISTED = 20

/**
 * The options of a queue override the settings of its node.
 * @param unwrittenMax The count that applies if neither has one. A queue with a storage has none.
 */
export function outcomeLimitsOf(
  config: QueueConfig,
  ofNode = OUTCOME_SETTINGS,
  unwrittenMax = Number.POSITIVE_INFINITY,
): OutcomeLimits {
  return {
    seconds: config.keep_jobs_seconds ?? ofNode.seconds,
    countMax: config.keep_jobs_max ?? ofNode.countMax ?? unwrittenMax,
    unreadCharactersMax: ofNode.unreadCharactersMax,
  }
}

export function isJob({ options }: Pick<QueueMessage, 'options'>): boolean {
  return options.headers[JOB_HEADER] !== undefined
}

/** The options of most jobs. A queue checks and encodes them only once. */
export const PLAIN_JOB: QueueSendOptions = { headers: { [JOB_HEADER]: '[]' } }

/** Returns the options of a job's message. See {@link JOB_HEADER} for the header's value. */
export function jobOptions(given: QueueSendOptions, header = '[]'): QueueSendOptions {
  if (header === '[]' && Object.keys(given).length === 0) return PLAIN_JOB
  return { ...given, headers: { ...given.headers, [JOB_HEADER]: header } }
}

/** What a store knows of a job besides its state. */
export interface JobFacts {
  /** When an ended job has ended, in Unix milliseconds. */
  readonly sinceMs?: number | null | undefined
  readonly attempts?: number | undefined
  readonly progress?: readonly string[] | undefined
  readonly progressCount?: number | undefined
  readonly signals?: number | undefined
  /** The job's result, as JSON text. */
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

function whyUnknown(id: string, error: string | null | undefined): string {
  const advice = '. If it was submitted for a user, pass that user too, or use the id of its handle'
  return `${errorOfJob('unknown', error)}${ownerOfJob(id) === undefined ? advice : ''}`
}

export function jobReport(id: string, state: JobState, facts: JobFacts = {}): JobReport {
  const { attempts = 0, error, progress = [], progressCount = 0, result, waitsFor = [] } = facts
  const signals = state === 'running' ? (facts.signals ?? 0) : 0
  // The time tells an end from an equal end of an earlier job with this id.
  const mark = isOpenJob(state) ? signals : Math.floor(facts.sinceMs ?? 0)
  return {
    job_id: id,
    state,
    version: `${state} ${attempts} ${progressCount}${mark > 0 ? ` ${mark}` : ''}`,
    attempts,
    progress,
    progress_count: progressCount,
    ...(signals > 0 && { signal_count: signals }),
    result: state === 'completed' ? new RawJson(result ?? 'null') : null,
    error: state === 'unknown' ? whyUnknown(id, error) : errorOfJob(state, error),
    waits_for: waitsFor,
  }
}

/** The arguments of {@link JobStore.complete}. */
export interface JobCompletion {
  readonly id: string
  readonly consumer: string
  readonly attempt: number | undefined
  readonly result: string
  readonly token: string | undefined
}

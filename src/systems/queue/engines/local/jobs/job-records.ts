/**
 * The job records of a local queue. The queue reports every event of each message here. For a
 * message that is not a job, that costs only one header check.
 *
 * The rows of open jobs are also kept in memory. Ended jobs, and the parts of all jobs, are only in
 * the {@link JobArchive}.
 */
import { type Cancel, copiedText, type Env } from '../../../../../base/index.ts'
import { JOB_PARTS, type JobPart, type JobRow, readIntact } from '../../../../../storage/index.ts'
import {
  type ConcreteQueueOptions,
  JOB_PROGRESS_KEPT,
  type JobEnd,
  type QueueMessage,
  type StoredError,
} from '../../../../../wire/index.ts'
import type { RunMeters } from '../../../front/counts/run-meters.ts'
import type { KnownSlots } from '../../../front/intake.ts'
import { type JobEntry, newRow, readEntry } from '../../../front/jobs/job-entries.ts'
import { announcedHolds, keyOf, traceIdOf } from '../../../front/jobs/job-parts.ts'
import { type BlockedListener, isJob } from '../../../front/jobs/job-store.ts'
import { JobWatchers } from '../../../front/jobs/job-watchers.ts'
import { storedText } from '../../../front/message-format.ts'
import type { StoredMessage } from '../../../front/stored-message.ts'
import { JobArchive, type JobArchiveInit } from './job-archive.ts'
import { ARRIVING, isFinal, replaces } from './job-transfer.ts'
import { RunningAttempts } from './running-attempts.ts'

/** Release 0.3.0 stored jobs under these keys: the queue's name, a line break, and the job's id. */
export const JOBS = 'queue.jobs'
const TIDY_MS = 10_000
const ERROR_CHARACTERS_MAX = 2_000
/**
 * No message has these options, so a message that is stored with them as defaults lists all of its
 * own.
 */
const NO_DEFAULTS = {} as ConcreteQueueOptions

export interface JobOutcome extends Partial<Pick<JobRow, 'attempts' | 'cause' | 'result'>> {
  readonly error?: string | undefined
  /** The job's message, if it is in memory. */
  readonly message?: QueueMessage | undefined
  /** The consumer that had the job last. */
  readonly worker?: string | undefined
}

export interface JobRecordsInit extends Omit<JobArchiveInit, 'nowMs'> {
  readonly env: Env
  readonly runs: RunMeters | undefined
  /** Returns the queue's option `report_cancelled_jobs`, which can change. */
  reportsCancelled(): boolean
}

/** What the parts of a local queue ask of local-slots.ts. */
export interface JobSlots extends KnownSlots {
  /** The number of runs that wait for a slot. */
  readonly held: number
  /**
   * Suspends the job of a message that has just entered, if it must wait for a slot. The caller
   * then removes the message.
   * @param mayBeKnown Whether the job may have been in the queue before.
   */
  hold(message: QueueMessage, delaySeconds: number, mayBeKnown: boolean): boolean
  /** Returns whether a job that is due or signalled is held, and notes the end of its delay. */
  keepsSuspended(job: JobRow): boolean
  /** @param job It is undefined if the job was deleted. */
  jobChanged(id: string, job: JobRow | undefined, parts: readonly JobPart[]): void
}

export class JobRecords {
  readonly #init: JobRecordsInit
  readonly archive: JobArchive
  readonly attempts: RunningAttempts
  readonly watchers: JobWatchers
  /** {@link LocalJobs} sets it before the first message enters. */
  slots: JobSlots | undefined
  /** The open jobs by id, in the order in which they entered their state. */
  readonly blocked = new Map<string, JobRow>()
  readonly queued = new Map<string, JobRow>()
  /** The number of suspended jobs, whose rows are only in the archive. */
  suspended = 0
  /** The number of signals of each queued job that has been signalled since it was queued. */
  readonly signalCounts = new Map<string, number>()
  /** When each blocked job was cancelled. Its message may still be on its way into the queue. */
  readonly #cancelledMs = new Map<string, number>()
  #blockedListener: BlockedListener | undefined
  #onMerged: ((entries: readonly JobEntry[]) => void) | undefined
  #onTidy: (() => void) | undefined
  #onClose: (() => void) | undefined
  /** Set while there are jobs. */
  #cancelTidying: Cancel | undefined

  /**
   * Loads the open jobs of earlier runs.
   * @throws {StorageError} If the storage fails.
   */
  constructor(init: JobRecordsInit) {
    const { env, name, place } = init
    const nowMs = () => this.nowMs()
    this.#init = init
    this.archive = new JobArchive({ ...init, nowMs })
    this.attempts = new RunningAttempts(env.timers, this.archive, nowMs)
    this.watchers = new JobWatchers(name)
    if (place === undefined) return
    this.#migrate(place)
    for (const row of this.archive.now.openJobs(name)) this.#index(row)
    this.suspended = this.archive.now.countSuspended(name)
    this.archive.pruneNow()
    if (this.archive.endedJobs > 0) this.#startTidying()
  }

  /** Returns the current time on the clock that the queue uses for message expiry. */
  nowMs(): number {
    return Math.round(this.#init.place?.nowMs() ?? this.#init.env.clock.wall() * 1000)
  }

  /**
   * Returns the row if it is in memory, null if there is none, and undefined if it must be read
   * from storage.
   */
  peek(id: string): JobRow | null | undefined {
    return this.queued.get(id) ?? this.blocked.get(id) ?? this.archive.peek(id)
  }

  /** Blocks the process if the row must be read from the storage. */
  getNow(id: string): JobRow | undefined {
    const row = this.peek(id)
    return row === undefined ? this.archive.readNow(id) : (row ?? undefined)
  }

  followBlocked(listener: BlockedListener): void {
    this.#blockedListener = listener
    for (const id of this.blocked.keys()) listener(id, true)
  }

  /** Calls the listener every few seconds while there are jobs. */
  onTidy(listener: () => void): void {
    this.#onTidy = listener
  }

  onClose(listener: () => void): void {
    this.#onClose = listener
  }

  // --- events from the queue ---

  /**
   * Returns false for the message of a job that was cancelled while the message was being stored.
   */
  admits(message: QueueMessage): boolean {
    if (!isJob(message)) return true
    const { message_id: id } = message
    return !this.#cancelledMs.has(id) && !isFinal(this.peek(id))
  }

  /** Returns false for a stored message whose job has been cancelled or has completed. */
  admitsStored(message: QueueMessage): boolean {
    return !isJob(message) || !isFinal(this.getNow(message.message_id))
  }

  /** Returns false for a message of another queue if the copy of its job in this queue stays. */
  admitsMerged(message: QueueMessage): boolean {
    const other = { state: 'queued', sinceMs: message.created_at * 1000 }
    return !isJob(message) || replaces(other, this.getNow(message.message_id))
  }

  /** Returns whether the parts of the message's job have come ahead of it. */
  expects(message: QueueMessage): boolean {
    return isJob(message) && this.getNow(message.message_id)?.state === ARRIVING
  }

  /**
   * Called when a message enters the queue, whether it is new, redriven or from another queue.
   * @param row The message's id in the store.
   */
  entered(message: QueueMessage, row: number | undefined): void {
    if (!isJob(message)) return
    const { message_id: id, options } = message
    if (this.queued.get(id)?.row === (row ?? null)) return
    const key = this.peek(id)?.key ?? keyOf(options)
    const traceId = traceIdOf(options)
    // A job that resumes keeps its progress, and the time of its submission.
    const nowMs = this.nowMs()
    const { progress = [], progressCount = 0, submittedMs = nowMs } = this.blocked.get(id) ?? {}
    const job = { ...newRow(id, 'queued', nowMs), progress, progressCount, submittedMs }
    this.set({ ...job, key, traceId, row: row ?? null }, announcedHolds(options))
  }

  delivered(stored: StoredMessage): void {
    if (!isJob(stored.message)) return
    this.attempts.begin(stored)
    this.watchers.notify(stored.message.message_id)
  }

  attemptFailed(message: QueueMessage, error: string, thrown?: StoredError): void {
    if (isJob(message)) this.attempts.end(message.message_id, shortened(error), thrown)
  }

  /**
   * Called when a message is waiting again. Unless its attempt was reported as failed, no handler
   * has seen it, and the attempt is discarded.
   */
  changed(message: QueueMessage): void {
    if (!isJob(message)) return
    this.attempts.discard(message.message_id)
    this.watchers.notify(message.message_id)
  }

  /** Records a progress note in memory. Progress is stored only together with the outcome. */
  progressed(message: QueueMessage, text: string): void {
    const job = isJob(message) ? this.queued.get(message.message_id) : undefined
    if (job === undefined) return
    const progress = [...job.progress, copiedText(text)].slice(-JOB_PROGRESS_KEPT)
    this.queued.set(job.id, { ...job, progress, progressCount: job.progressCount + 1 })
    this.watchers.notify(job.id)
  }

  signalled(id: string, count: number): void {
    if (!this.queued.has(id)) return
    this.signalCounts.set(id, count)
    this.watchers.notify(id)
  }

  /**
   * Called when a message has left the queue. A job that already has an outcome keeps it. This call
   * copies a failed or expired message, so its removal must be recorded afterwards.
   */
  left({ attempt, deliveries, message }: StoredMessage, state: JobEnd, error?: string): void {
    if (!isJob(message) || !this.queued.has(message.message_id)) return
    const worker = deliveries[0]?.subscriber
    this.end(message.message_id, state, { attempts: attempt, error, message, worker })
  }

  /** Called when a message has moved to another node's queue, which creates its own record. */
  transferred(message: QueueMessage): void {
    if (isJob(message)) this.remove(message.message_id)
  }

  /** Ends all blocked jobs as `removed` when the queue is purged, and returns their number. */
  removeBlocked(): number {
    const jobs = [...this.blocked.values(), ...this.suspendedJobs()]
    for (const job of jobs) this.endJob(job, 'removed')
    return jobs.length
  }

  /** Blocks the process. */
  suspendedJobs(): readonly JobRow[] {
    if (this.suspended === 0) return []
    const { journal, name } = this.#init
    journal?.writeNow()
    const before = { submittedMs: Number.MAX_SAFE_INTEGER, id: '' }
    const scan = { states: ['suspended'], before, sinceMs: 0, max: this.suspended }
    const ids = this.archive.now.scanJobs(name, scan).map(({ id }) => id)
    return this.archive.now.readJobs(name, ids)
  }

  // --- merging ---

  /** Sets the listener that decides about jobs from another queue. It may remove messages. */
  onMerged(listener: (entries: readonly JobEntry[]) => void): void {
    this.#onMerged = listener
  }

  takeOver(entries: readonly JobEntry[]): void {
    this.#onMerged?.(entries)
  }

  // --- changes ---

  /** Ends an open job. */
  end(id: string, state: JobEnd, outcome: JobOutcome = {}): void {
    const job = this.queued.get(id) ?? this.blocked.get(id)
    if (job !== undefined) this.endJob(job, state, outcome)
  }

  /** Ends an open job whose row is current. */
  endJob(job: JobRow, state: JobEnd, outcome: JobOutcome = {}): void {
    const { id } = job
    if (job.state === 'suspended') this.suspended--
    const { attempts = 0, cause = null, message, result = null } = outcome
    const error = outcome.error === undefined ? null : shortened(outcome.error)
    const sinceMs = this.nowMs()
    const isReported = state === 'cancelled' && this.#init.reportsCancelled()
    const isUnhandled = state === 'failed' || state === 'expired' || isReported
    this.attempts.end(id, error)
    if (isUnhandled || state === 'cancelled') this.#keepMessage(job, message)
    if (job.state === 'blocked' && state === 'cancelled') this.#cancelledMs.set(id, sinceMs)
    this.set({ ...job, state, sinceMs, attempts, cause, error, isUnhandled, result, row: null })
    this.archive.countEnded()
    const ms = sinceMs - job.submittedMs
    this.#init.runs?.ended(this.#init.name, { id, state, error, ms, worker: outcome.worker })
  }

  set(job: JobRow, parts: readonly JobPart[] = []): void {
    const { id } = job
    const wasBlocked = this.blocked.delete(id)
    const isBlocked = job.state === 'blocked'
    if (isBlocked) this.#cancelledMs.delete(id)
    this.queued.delete(id)
    this.signalCounts.delete(id)
    this.#index(job)
    this.archive.write(['job', id, '', job])
    this.archive.writeParts(id, parts)
    this.slots?.jobChanged(id, job, parts)
    this.watchers.notify(id)
    if (wasBlocked !== isBlocked) this.#blockedListener?.(id, isBlocked)
  }

  remove(id: string): void {
    this.queued.delete(id)
    this.signalCounts.delete(id)
    this.archive.write(['job', id, '', null])
    this.slots?.jobChanged(id, undefined, [])
    this.watchers.notify(id)
    if (this.blocked.delete(id)) this.#blockedListener?.(id, false)
  }

  /** Ends jobs whose message is gone, and prunes ended jobs. */
  tidy(): void {
    this.#onTidy?.()
    this.archive.tidy()
    for (const [id, cancelledMs] of this.#cancelledMs)
      if (cancelledMs + TIDY_MS < this.nowMs()) this.#cancelledMs.delete(id)
    if (this.blocked.size + this.queued.size + this.archive.endedJobs + this.#cancelledMs.size > 0)
      return
    this.#cancelTidying?.()
    this.#cancelTidying = undefined
  }

  close(): void {
    this.#cancelTidying?.()
    this.attempts.close()
    this.#onClose?.()
    this.watchers.notifyAll()
  }

  /** A durable queue copies the message within its store, because memory may lack the payload. */
  #keepMessage({ id, row }: JobRow, message: QueueMessage | undefined): void {
    if (row !== null) this.#init.journal?.record(['keepForJob', row])
    else if (message !== undefined)
      this.archive.write(['jobPart', id, JOB_PARTS.message, storedText(message, NO_DEFAULTS)])
  }

  #index(job: JobRow): void {
    if (job.state === 'blocked' || job.state === 'queued') this[job.state].set(job.id, job)
    this.#startTidying()
  }

  #startTidying(): void {
    this.#cancelTidying ??= this.#init.env.timers.every(TIDY_MS, () => this.tidy())
  }

  /** Moves the jobs that release 0.3.0 has stored into the table, in one transaction. */
  #migrate({ storage }: NonNullable<JobRecordsInit['place']>): void {
    const { env, name } = this.#init
    const changes = storage.now.keys.list(JOBS, `${name}\n`, 0).flatMap(({ key, value }) => {
      const id = key.slice(name.length + 1)
      const read = () => readEntry([id, JSON.parse(value)] as JobEntry)
      const job = readIntact(env.log.scope('queue'), `job ${id} of queue ${name}`, read)
      if (job === undefined) return []
      const parts = job.parts.map((part) => ['jobPart', id, part.name, part.value] as const)
      return [['job', id, '', job.row] as const, ...parts, ['pair', JOBS, key, null] as const]
    })
    if (changes.length > 0) storage.now.queues.change(name, changes)
  }
}

function shortened(error: string): string {
  return copiedText(error.slice(0, ERROR_CHARACTERS_MAX))
}

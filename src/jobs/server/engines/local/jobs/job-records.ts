/**
 * The job records of a local queue. The queue reports every event of each message here. For a
 * message that is not a job, that costs only one header check. Each change of a job's stage goes
 * through {@link JobRecords.apply}, which runs the table in job-life-cycle.ts.
 *
 * The rows of open jobs are also kept in memory. Ended jobs, and the parts of all jobs, are only in
 * the {@link JobArchive}.
 */

import { type Cancel, copiedText, type Env } from '../../../../../core/base/index.ts'
import { readIntact } from '../../../../../core/storage/index.ts'
import { cutError, type StoredError, workflowOfQueue } from '../../../../../core/wire/index.ts'
import {
  hasEnded,
  INTERRUPTED_NOTE,
  JOB_PARTS,
  JOB_POSTPONED_SECONDS,
  type JobPart,
  type JobRow,
  type NewJob,
  numberedPart,
} from '../../../../storage/index.ts'
import {
  type ConcreteQueueOptions,
  type DeadLetter,
  isRetryableJob,
  JOB_FAILURE_LEASE_SECONDS,
  JOB_PROGRESS_KEPT,
  type JobEnd,
  type JobState,
  type QueueMessage,
  RUN_TIMEOUT_HEADER,
  TAGS_HEADER,
} from '../../../../wire/index.ts'
import type { RunMeters } from '../../../front/counts/run-meters.ts'
import type { KnownSlots } from '../../../front/intake.ts'
import {
  ARRIVING,
  type DescribedCopy,
  replaces,
  SentCopies,
  waitsWithoutMessage,
} from '../../../front/jobs/job-copies.ts'
import { type JobEntry, newRow, readEntry } from '../../../front/jobs/job-entries.ts'
import {
  type JobEvent,
  type JobStage,
  type JobWrite,
  LIFE_CYCLE,
} from '../../../front/jobs/job-life-cycle.ts'
import { announcedHolds, keyOf, tagParts, traceIdOf } from '../../../front/jobs/job-parts.ts'
import { type BlockedListener, isJob } from '../../../front/jobs/job-store.ts'
import { JobWatchers } from '../../../front/jobs/job-watchers.ts'
import { storedText } from '../../../front/message-format.ts'
import type { StoredMessage } from '../../../front/stored-message.ts'
import type { FlowRanks } from '../flow-ranks.ts'
import { JobArchive, type JobArchiveInit } from './job-archive.ts'
import { type AttemptStart, RunningJobAttempts } from './running-attempts.ts'

/**
 * A file from before the table of jobs has them under these keys: the queue's name, a line break,
 * and the job's id.
 */
export const JOBS = 'queue.jobs'
const TIDY_MS = 10_000
const ERROR_CHARACTERS_MAX = 2_000
/**
 * No message has these options, so a message that is stored with them as defaults lists all of its
 * own.
 */
const NO_DEFAULTS = {} as ConcreteQueueOptions

/** What an event brings with it. */
export interface EventDetails {
  /** The new values of the job's row, besides those that follow from its stage. */
  readonly row?: Partial<JobRow>
  readonly parts?: readonly JobPart[]
  /** Why the job or its attempt ends. */
  readonly error?: string | undefined
  /** The job's message, if it is in memory. */
  readonly stored?: StoredMessage | undefined
  readonly start?: AttemptStart
  /** Set if the caller knows the stage better, because the attempt ran before a restart. */
  readonly from?: JobStage | undefined
  /** Set if the storage has the new row and its parts already. */
  readonly isStored?: true
}

type MergeListener = (entries: readonly JobEntry[], source: string) => Promise<void>

interface Postponements {
  readonly count: number
  /** When the job was first told to wait, in Unix milliseconds. */
  readonly sinceMs: number
}

/** The writes that concern the rest of the queue. */
export interface JobMessages {
  withdrawMessage(job: JobRow): void
  dropDeadLetter(id: string): void
}

const EVENTS_OF_ENDS = {
  completed: 'complete',
  failed: 'fail',
  cancelled: 'cancel',
  expired: 'expire',
  removed: 'remove',
} as const satisfies Record<JobEnd, JobEvent>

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
  isCancelling(id: string): boolean
  /** Applies rule 8 of slot-store.ts to a run that has just been suspended. */
  suspended(id: string, wantsToYield: boolean): void
  /** Returns whether a job that is due or signalled is held, and notes the end of its delay. */
  keepsSuspended(job: JobRow): boolean
  /** @param job It is undefined if the job was deleted. */
  jobChanged(id: string, job: JobRow | undefined, parts: readonly JobPart[]): void
}

/** What the records ask of local-deadlines.ts. */
export interface JobDeadlines extends Pick<JobSlots, 'jobChanged'> {
  leftMs(id: string): number | undefined
  enforce(id: string): Promise<void> | undefined
  /** Returns the part with the deadline of a run that enters its queue, unless it only resumes. */
  partsFor(message: QueueMessage): JobPart[]
}

export class JobRecords {
  readonly #init: JobRecordsInit
  readonly archive: JobArchive
  readonly attempts: RunningJobAttempts
  readonly watchers: JobWatchers
  /** {@link LocalJobs} sets these three before the first message enters. */
  deadlines: JobDeadlines | undefined
  slots: JobSlots | undefined
  messages: JobMessages | undefined
  /** It is told when a job is no longer queued. */
  flows: FlowRanks | undefined
  /** The open jobs by id, in the order in which they entered their state. */
  readonly blocked = new Map<string, JobRow>()
  readonly queued = new Map<string, JobRow>()
  /** The number of suspended jobs, whose rows are only in the archive. */
  suspended = 0
  /** When jobs of another queue last arrived. */
  mergedAtMs = Number.NEGATIVE_INFINITY
  /** The number of signals of each queued job that has been signalled since it was queued. */
  readonly signalCounts = new Map<string, number>()
  /** When the leases of failure handlers end. A restart ends them all. */
  readonly failureLeasesMs = new Map<string, number>()
  /** The queued jobs whose worker has read a signal. */
  readonly #signalled = new Set<string>()
  /** The further deliveries of the queued jobs that have been told to wait. */
  readonly #postponements = new Map<string, Postponements>()
  /**
   * Only these jobs from before the start, and those of a merge, may have a count that is not in
   * memory. Reading one blocks the process, even for the whole rewrite of an erasure.
   */
  readonly #restoredIds = new Set<string>()
  #hasMergedCounts = false
  #onEnded: ((id: string) => void) | undefined
  #blockedListener: BlockedListener | undefined
  #onMerged: MergeListener | undefined
  readonly #onTidy: (() => void)[] = []
  #onClose: (() => void) | undefined
  #isClosed = false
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
    this.attempts = new RunningJobAttempts(env.timers, this.archive, nowMs)
    this.watchers = new JobWatchers(name)
    if (place === undefined) return
    this.#migrate(place)
    for (const row of this.archive.now.openJobs(name)) this.#index(row)
    for (const id of this.queued.keys()) this.#restoredIds.add(id)
    this.suspended = this.archive.now.countSuspended(name)
    this.archive.pruneNow()
    if (this.archive.endedJobs > 0) this.#startTidying()
  }

  get isClosed(): boolean {
    return this.#isClosed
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

  /** Like {@link getNow}, with one read. It leaves out the jobs that do not exist. */
  allNow(ids: readonly string[]): JobRow[] {
    const rows = this.archive.now.readJobs(this.#init.name, ids)
    const stored = new Map(rows.map((row) => [row.id, row]))
    return ids.flatMap((id) => {
      const row = this.peek(id)
      return (row === undefined ? stored.get(id) : row) ?? []
    })
  }

  followBlocked(listener: BlockedListener): void {
    this.#blockedListener = listener
    for (const id of this.blocked.keys()) listener(id, true)
  }

  /** Calls the listener with each ended job that may have signals. */
  onEnded(listener: (id: string) => void): void {
    this.#onEnded = listener
  }

  /** Calls the listener every few seconds while there are jobs. */
  onTidy(listener: () => void): void {
    this.#onTidy.push(listener)
  }

  onClose(listener: () => void): void {
    this.#onClose = listener
  }

  // --- events from the queue ---

  /** Returns false if the rows in memory show that the message's job takes no message. */
  admits(message: QueueMessage): boolean {
    return !isJob(message) || this.#mayEnter(this.peek(message.message_id))
  }

  /** Like {@link admits}, for a job that may have ended earlier. It may block the process. */
  admitsStored(message: QueueMessage): boolean {
    return !isJob(message) || this.#mayEnter(this.getNow(message.message_id))
  }

  #mayEnter(job: JobRow | null | undefined): boolean {
    return LIFE_CYCLE[this.stageOf(job)].enqueue !== undefined
  }

  /** Returns false for a message of another queue if the copy of its job in this queue stays. */
  admitsMerged(message: QueueMessage): boolean {
    const other = { state: 'queued', sinceMs: message.created_at * 1000 }
    return !isJob(message) || replaces(other, this.getNow(message.message_id))
  }

  /**
   * Returns whether a dead letter of another queue is still needed. It is not if the job's failure
   * has already arrived, and the job is no longer failed here. This may block the process.
   */
  admitsLetter(message: QueueMessage): boolean {
    if (!isJob(message)) return true
    const { message_id: id } = message
    const state = this.getNow(id)?.state ?? ARRIVING
    if ([ARRIVING, 'failed', 'expired'].includes(state)) return true
    return !new SentCopies(this.archive.partsNow(id, JOB_PARTS.merged)).hasOutcome
  }

  /** Returns whether the parts of the message's job have come ahead of it. */
  expects(message: QueueMessage): boolean {
    return isJob(message) && this.getNow(message.message_id)?.state === ARRIVING
  }

  /**
   * Returns the record to store together with the message of a new job. The job is then known
   * after a restart, even if the node ends before {@link entered}.
   * @returns Undefined if the message is no job, or if its job has a record in memory.
   */
  firstRecordOf(message: QueueMessage): NewJob | undefined {
    const { message_id: id, options } = message
    if (!isJob(message) || this.peek(id)) return undefined
    const row = newRow(id, 'queued', this.nowMs())
    return {
      row: { ...row, key: keyOf(options), traceId: traceIdOf(options) },
      parts: this.#firstPartsOf(message),
    }
  }

  #firstPartsOf(message: QueueMessage): JobPart[] {
    const parts = announcedHolds(message.options)
    if (TAGS_HEADER in message.options.headers) parts.push(...tagParts(message.options))
    if (RUN_TIMEOUT_HEADER in message.options.headers)
      parts.push(...(this.deadlines?.partsFor(message) ?? []))
    return parts
  }

  /**
   * Called when a message enters the queue, whether it is new, redriven or from another queue.
   * @param row The message's id in the store.
   * @param first The result of {@link firstRecordOf}, if it was stored together with the message.
   */
  entered(message: QueueMessage, row: number | undefined, first?: NewJob): void {
    if (!isJob(message)) return
    const { message_id: id, options } = message
    // Another change of this id may overwrite the stored record, which must then be written again.
    if (first !== undefined && this.peek(id) === undefined) {
      const stored = { row: { sinceMs: first.row.sinceMs, row: row ?? null }, parts: first.parts }
      return void this.apply('enqueue', first.row, { ...stored, from: 'waiting', isStored: true })
    }
    if (this.queued.get(id)?.row === (row ?? null)) return
    const key = this.peek(id)?.key ?? keyOf(options)
    const traceId = traceIdOf(options)
    // A job that resumes keeps its progress, and the time of its submission.
    const nowMs = this.nowMs()
    const { progress = [], progressCount = 0, submittedMs = nowMs } = this.blocked.get(id) ?? {}
    const job = { ...newRow(id, 'queued', nowMs), progress, progressCount, submittedMs }
    const parts = this.#firstPartsOf(message)
    // The caller has asked `admits`, which knows more than the row that may be in memory.
    this.apply('enqueue', { ...job, key, traceId, row: row ?? null }, { parts, from: 'waiting' })
  }

  delivered(stored: StoredMessage, start: AttemptStart): void {
    this.#applyToQueued('deliver', stored.message, { stored, start })
  }

  /** The job's next event ends the attempt with this error. */
  attemptFailed(message: QueueMessage, error: string, thrown?: StoredError): void {
    if (isJob(message)) this.attempts.noteFailure(message.message_id, shortened(error), thrown)
  }

  /** Called when a delivery has ended, and the message waits again. */
  returned(message: QueueMessage, event: 'giveBack' | 'requeue'): void {
    this.#applyToQueued(event, message, {})
  }

  /** Gives a job one more delivery, unless it has been waiting for too long. */
  postponed(message: QueueMessage): void {
    const { message_id: id } = message
    if (!isJob(message) || !this.queued.has(id)) return
    const { count = 0, sinceMs = this.nowMs() } = this.#postponementsOf(id) ?? {}
    if (this.nowMs() - sinceMs >= 1000 * JOB_POSTPONED_SECONDS) return
    const postponements = { count: count + 1, sinceMs }
    this.#postponements.set(id, postponements)
    this.archive.write(['jobPart', id, JOB_PARTS.postponements, JSON.stringify(postponements)])
  }

  /** It may block the process, so ask only before a job is given up. */
  postponementsOf(message: QueueMessage): number {
    return isJob(message) ? (this.#postponementsOf(message.message_id)?.count ?? 0) : 0
  }

  /** Returns the time since a job's first postponement, or null. It may block the process too. */
  postponedSeconds(id: string): number | null {
    const postponements = this.#postponementsOf(id)
    return postponements && (this.nowMs() - postponements.sinceMs) / 1000
  }

  #postponementsOf(id: string): Postponements | null {
    const known = this.#postponements.get(id) ?? null
    if (known !== null || !(this.#hasMergedCounts || this.#restoredIds.has(id))) return known
    return JSON.parse(this.archive.partNow(id, JOB_PARTS.postponements) ?? 'null')
  }

  /**
   * Adds {@link INTERRUPTED_NOTE} to a run that has used up its deliveries. It blocks the process.
   */
  redriving({ message, reason }: DeadLetter): void {
    const { env, journal, name } = this.#init
    if (reason !== 'Max retries exceeded' || workflowOfQueue(name) === undefined) return
    const { message_id: id } = message
    journal?.writeNow()
    if (!isJob(message) || this.getNow(id)?.state !== 'failed') return
    const { length } = this.archive.now.jobPartSizes(name, id, JOB_PARTS.step)
    const first = this.archive.partNow(id, numberedPart(JOB_PARTS.step, 0)) ?? ''
    const generation = INTERRUPTED_NOTE.generation.exec(first)?.[1] ?? ''
    const at = env.clock.wall()
    const list = `[{${generation}${INTERRUPTED_NOTE.members},"started_at":${at},"at":${at}}]`
    this.archive.write(['jobPart', id, numberedPart(JOB_PARTS.step, length), list])
  }

  /** Records a progress note in memory. Progress is stored only together with the outcome. */
  progressed(message: QueueMessage, text: string): void {
    const job = isJob(message) ? this.queued.get(message.message_id) : undefined
    if (job === undefined) return
    const progress = [...job.progress, copiedText(text)].slice(-JOB_PROGRESS_KEPT)
    this.queued.set(job.id, { ...job, progress, progressCount: job.progressCount + 1 })
    this.watchers.notify(job.id)
  }

  signalsRead(id: string): void {
    if (this.queued.has(id)) this.#signalled.add(id)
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
  left(stored: StoredMessage, state: JobEnd, error?: string): void {
    const details = { row: { attempts: stored.attempt }, error, stored }
    // A message can also fail because its attempt was cut short by the end of the node.
    const from = state === 'failed' ? 'running' : undefined
    this.#applyToQueued(EVENTS_OF_ENDS[state], stored.message, { ...details, from })
  }

  /** Called when a message has moved to another node's queue, which creates its own record. */
  transferred(message: QueueMessage): void {
    if (isJob(message)) this.remove(message.message_id)
  }

  /** Ends all blocked jobs as `removed` when the queue is purged, and returns their number. */
  removeBlocked(): number {
    const jobs = [...this.blocked.values(), ...this.suspendedJobs()]
    for (const job of jobs) this.apply('remove', job)
    return jobs.length
  }

  /** Blocks the process. */
  suspendedJobs(): readonly JobRow[] {
    if (this.suspended === 0) return []
    const { journal, name } = this.#init
    const ids = journal?.unsavedJobIds() ?? new Set<string>()
    const before = { submittedMs: Number.MAX_SAFE_INTEGER, id: '' }
    const scan = { states: ['suspended'], before, sinceMs: 0, max: this.suspended + ids.size }
    for (const { id } of this.archive.now.scanJobs(name, scan)) ids.add(id)
    return this.allNow([...ids]).filter(({ state }) => state === 'suspended')
  }

  // --- merging ---

  /** Sets the listener that decides about jobs from another queue. It may remove messages. */
  onMerged(listener: MergeListener): void {
    this.#onMerged = listener
  }

  async takeOver(entries: readonly JobEntry[], source: string): Promise<void> {
    this.mergedAtMs = this.nowMs()
    await this.#onMerged?.(entries, source)
  }

  /** Blocks the process, and misses parts that the journal has not written yet. */
  copyNow(job: JobRow): DescribedCopy {
    const { id, sinceMs, state } = job
    const sent = this.archive.partsNow(id, JOB_PARTS.merged)
    if (!waitsWithoutMessage(job)) return { state, sinceMs, sent }
    const signalCount = Number(this.archive.partNow(id, JOB_PARTS.signalCount) ?? 0)
    return { state, sinceMs, signalCount, sent }
  }

  // --- failure handlers ---

  isLeased(id: string): boolean {
    return (this.failureLeasesMs.get(id) ?? 0) > this.nowMs()
  }

  /** Begins or renews the lease of a job's failure. */
  lease(id: string): void {
    this.failureLeasesMs.set(id, this.nowMs() + JOB_FAILURE_LEASE_SECONDS * 1000)
  }

  // --- changes ---

  stageOf(job: JobRow | null | undefined): JobStage {
    if (!job) return 'unknown'
    if (job.state === 'queued') return this.attempts.stageOf(job.id) ?? 'waiting'
    // Such a job only waits for its message, which is on its way into the queue.
    const isEntering = job.state === ARRIVING || (job.state === 'blocked' && job.wakeMs === 0)
    return isEntering ? 'waiting' : (job.state as JobStage)
  }

  /**
   * Makes the writes that the life cycle lists for this event, and returns false if it lists none.
   * @param job The job's current row, or one in the state `unknown` if there is none.
   */
  apply(event: JobEvent, job: JobRow, details: EventDetails = {}): boolean {
    const transition = LIFE_CYCLE[details.from ?? this.stageOf(job)][event]
    if (transition === undefined) return false
    const { to, writes } = transition
    const error = details.error === undefined ? null : shortened(details.error)
    const isReported =
      writes.includes('report') && (to !== 'cancelled' || this.#init.reportsCancelled())
    // An attempt that ends with its job must not seem to have ended before it. See
    // stored-output.ts.
    const sinceMs = this.nowMs()
    for (const write of writes) this.#write(write, job, details, error)
    if (to === 'closed') this.attempts.noteClosed(job.id)
    const stored = storedStateOf(event, to)
    if (stored === undefined) this.watchers.notify(job.id)
    else {
      const end = hasEnded(stored) && { error, isUnhandled: isReported, row: null }
      this.#change(job, { ...job, sinceMs, ...stored, ...end, ...details.row }, details)
    }
    // The job must have its outcome first, or the loss of its message would end it as removed.
    if (writes.includes('withdrawMessage')) this.messages?.withdrawMessage(job)
    return true
  }

  /**
   * Resumes a suspended job, unless it waits for a slot. A closed queue does that too, because the
   * cause is stored in the same transaction. Its next start then releases the job.
   */
  wake(job: JobRow | undefined): void {
    if (job?.state !== 'suspended' || this.slots?.keepsSuspended(job)) return
    this.apply('wake', job, { row: { sinceMs: job.sinceMs } })
  }

  #applyToQueued(event: JobEvent, message: QueueMessage, details: EventDetails): void {
    const job = isJob(message) ? this.queued.get(message.message_id) : undefined
    if (job !== undefined) this.apply(event, job, details)
  }

  #write(write: JobWrite, job: JobRow, details: EventDetails, error: string | null): void {
    const { start, stored } = details
    switch (write) {
      case 'beginAttempt':
        return this.attempts.begin(stored as StoredMessage, start as AttemptStart)
      case 'endAttempt':
        return this.attempts.end(job.id, error)
      case 'discardAttempt':
        return this.attempts.discard(job.id)
      case 'keepMessage':
        return this.#keepMessage(job, stored?.message)
      case 'dropDeadLetter':
        return this.messages?.dropDeadLetter(job.id)
      case 'report':
      case 'withdrawMessage':
        return undefined
    }
  }

  /** Stores the new row of a job, and keeps the counts right. */
  #change(before: JobRow, job: JobRow, { isStored, parts, stored }: EventDetails): void {
    const { id, sinceMs } = job
    const mayHaveSignals =
      job.state !== 'completed' || this.#signalled.has(id) || this.signalCounts.has(id)
    this.suspended += Number(job.state === 'suspended') - Number(before.state === 'suspended')
    if (hasEnded(before) && before.state !== 'unknown') this.archive.kept--
    if (hasEnded(before)) this.failureLeasesMs.delete(id)
    // A count from before a restart of the node is only in the storage.
    const mayHaveCount = isRetryableJob(job.state as JobState) || (stored?.attempt ?? 0) > 1
    if (this.#postponements.delete(id) || mayHaveCount)
      this.archive.write(['jobPart', id, JOB_PARTS.postponements, null])
    this.#restoredIds.delete(id)
    if (isStored) this.#remember(job, parts ?? [])
    else this.set(job, parts)
    if (!hasEnded(job)) return
    this.archive.countEnded()
    const { error, state, submittedMs } = job
    const worker = stored?.deliveries[0]?.subscriber
    const ended = { id, state: state as JobEnd, error, ms: sinceMs - submittedMs, worker }
    this.#init.runs?.ended(this.#init.name, ended)
    if (mayHaveSignals && state !== 'removed') this.#onEnded?.(id)
  }

  /** Stores a row as it is. Only flags and merges bypass {@link apply} in this way. */
  set(job: JobRow, parts: readonly JobPart[] = []): void {
    this.archive.write(['job', job.id, '', job])
    this.archive.writeParts(job.id, parts)
    this.#hasMergedCounts ||= parts.some(({ name }) => name === JOB_PARTS.postponements)
    this.#remember(job, parts)
  }

  #remember(job: JobRow, parts: readonly JobPart[]): void {
    const { id } = job
    const wasBlocked = this.blocked.delete(id)
    const isBlocked = job.state === 'blocked'
    if (this.queued.delete(id) && job.state !== 'queued') this.flows?.forget(id)
    this.signalCounts.delete(id)
    this.#signalled.delete(id)
    this.#index(job)
    this.slots?.jobChanged(id, job, parts)
    this.deadlines?.jobChanged(id, job, parts)
    this.watchers.notify(id)
    if (wasBlocked !== isBlocked) this.#blockedListener?.(id, isBlocked)
  }

  remove(id: string): void {
    if (this.queued.delete(id)) this.flows?.forget(id)
    this.signalCounts.delete(id)
    this.#signalled.delete(id)
    this.archive.write(['job', id, '', null])
    this.slots?.jobChanged(id, undefined, [])
    this.deadlines?.jobChanged(id, undefined, [])
    this.watchers.notify(id)
    if (this.blocked.delete(id)) this.#blockedListener?.(id, false)
  }

  /** Ends jobs whose message is gone, and prunes ended jobs. */
  tidy(): void {
    for (const listener of this.#onTidy) listener()
    this.archive.tidy()
    if (this.blocked.size + this.queued.size + this.archive.endedJobs > 0) return
    this.#cancelTidying?.()
    this.#cancelTidying = undefined
  }

  close(): void {
    this.#isClosed = true
    this.#cancelTidying?.()
    this.attempts.writeAll()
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
    if (this.#isClosed) return
    this.#cancelTidying ??= this.#init.env.timers.every(TIDY_MS, () => this.tidy())
  }

  /** Moves the jobs that are stored under {@link JOBS} into the table, in one transaction. */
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

/**
 * Returns undefined if the event changes only the job's message, which has the rest of its stage.
 */
function storedStateOf(
  event: JobEvent,
  to: JobStage,
): Pick<JobRow, 'state' | 'wakeMs'> | undefined {
  if (to === 'running' || to === 'closed' || event === 'giveBack' || event === 'requeue')
    return undefined
  if (to !== 'waiting') return { state: to, wakeMs: null }
  // A job without a message becomes a blocked one with nothing to wait for, and is then released.
  return event === 'enqueue' ? { state: 'queued', wakeMs: null } : { state: 'blocked', wakeMs: 0 }
}

function shortened(error: string): string {
  return copiedText(cutError(error, ERROR_CHARACTERS_MAX))
}

/** The jobs of a local queue, kept in memory or on the node's disk. */

import { type Cancel, copiedText } from '../../../../../core/base/index.ts'
import {
  JOB_PARTS,
  type JobChange,
  type JobPart,
  type JobPartSize,
  type JobRow,
  type JobScan,
  type ScannedJob,
  type SeenRun,
  waitOf,
} from '../../../../storage/index.ts'
import {
  forkFence,
  type JobReference,
  type JobReport,
  type JobState,
  type JobsSummary,
  LATE_FORK_REFUSAL,
  referenceText,
  STEP_START,
  type Tags,
  tagsOfTerms,
} from '../../../../wire/index.ts'
import type { JobInstance } from '../../../front/erasure-store.ts'
import { descendantPart } from '../../../front/jobs/descendant-parts.ts'
import { ARRIVING } from '../../../front/jobs/job-copies.ts'
import { blockedParts, newRow } from '../../../front/jobs/job-entries.ts'
import { JobMovingError } from '../../../front/jobs/job-errors.ts'
import { jobMessageIn, keyOf, placeOf, tagParts, traceIdOf } from '../../../front/jobs/job-parts.ts'
import {
  type BlockAnswer,
  type BlockedJob,
  type BlockedListener,
  type CopiedHistory,
  type FailedParent,
  type JobStore,
  type JobWatcher,
  jobReport,
  type StoredJob,
  WAITS_LISTED,
} from '../../../front/jobs/job-store.ts'
import { redeliverRefused } from '../../../front/jobs/refused-completion.ts'
import { causeOf } from '../../../front/jobs/run-waits.ts'
import type { StepClaim } from '../../../front/jobs/step-store.ts'
import { storedText } from '../../../front/message-format.ts'
import type { LocalAcknowledgements } from '../acknowledgements.ts'
import type { LocalContents } from '../contents.ts'
import type { LocalQueueState } from '../local-queue-state.ts'
import type { MessageLifecycle } from '../message-lifecycle.ts'
import type { PendingMessages } from '../pending-messages.ts'
import type { Backlog } from '../storage/backlog.ts'
import { ArrivingJobs } from './arriving-jobs.ts'
import { FailurePruning } from './failure-pruning.ts'
import type { JobMessages, JobRecords } from './job-records.ts'
import { JobTurns } from './job-turns.ts'
import { LocalDeadlines } from './local-deadlines.ts'
import { LocalFollowers } from './local-followers.ts'
import { LocalSignals } from './local-signals.ts'
import { LocalSlots } from './local-slots.ts'
import { LocalSteps } from './local-steps.ts'
import { makeUpWakeUps } from './missed-wake-ups.ts'

export class LocalJobs implements JobStore, JobMessages {
  readonly steps: LocalSteps
  readonly signals: LocalSignals
  readonly slots: LocalSlots
  readonly followers: LocalFollowers
  readonly #state: LocalQueueState
  readonly #records: JobRecords
  readonly #turns: JobTurns
  readonly #deadlines: LocalDeadlines
  readonly #lifecycle: MessageLifecycle
  readonly #acknowledgements: LocalAcknowledgements
  readonly #contents: LocalContents
  /** Set only if the queue is durable. */
  readonly #backlog: Backlog | undefined
  /** The dependencies that each blocked job still waits for, by their index in `after`. */
  readonly #waits = new Map<string, Map<number, JobReference>>()
  #onFailedParent: (() => void) | undefined

  constructor(
    state: LocalQueueState,
    pending: PendingMessages,
    lifecycle: MessageLifecycle,
    acknowledgements: LocalAcknowledgements,
    contents: LocalContents,
    backlog: Backlog | undefined,
  ) {
    this.#state = state
    this.#records = state.jobs
    this.#lifecycle = lifecycle
    this.#acknowledgements = acknowledgements
    this.#contents = contents
    this.#backlog = backlog
    this.#turns = new JobTurns(state)
    this.steps = new LocalSteps(state, this.#turns, acknowledgements)
    this.signals = new LocalSignals(state, this.#turns)
    this.slots = new LocalSlots(state, this.#turns, this.steps, pending)
    this.followers = new LocalFollowers(state, {
      jobs: this,
      lifecycle,
      pending,
      turns: this.#turns,
    })
    this.#records.slots = this.slots
    this.#deadlines = new LocalDeadlines(state)
    this.#records.deadlines = this.#deadlines
    this.#records.messages = this
    const failurePruning = new FailurePruning(state)
    this.#records.onTidy(() => void failurePruning.run())
    this.#records.onClose(() => {
      this.steps.close()
      this.#deadlines.close()
    })
    this.#records.onTidy(() => this.#endLost(this.#records.queued.keys()))
    const arrivals = new ArrivingJobs(state, this.#turns, this, {
      wakeBy: (wakeMs) => this.steps.wakeBy(wakeMs),
      failedParent: () => this.#onFailedParent?.(),
    })
    this.#records.onMerged((entries, source) => arrivals.takeOver(entries, source))
    if (this.#records.suspended > 0) void makeUpWakeUps(state, this.#turns)
  }

  noteRead(id: string): void {
    this.#records.archive.noteRead(id)
  }

  /**
   * Resolves only once the reported state is stored, and rejects while storing it fails. Callers
   * must not act on an outcome that a crash could undo.
   */
  async reports(ids: readonly string[]): Promise<JobReport[]> {
    this.#endLost(ids)
    const rows = await this.#rows(ids)
    await Promise.all(ids.filter((id) => this.#lacksWaits(id)).map((id) => this.blockedJob(id)))
    const reports = ids.map((id, at) => this.#report(id, rows[at]))
    const { journal } = this.#state
    await journal?.settled()
    // A queued job is safe without its record, because its message is stored.
    for (const id of ids)
      if (!this.#records.queued.has(id) && journal?.unsavedJob(id) !== undefined)
        journal.checkSaved()
    return reports
  }

  followOverdue(listener: (id: string) => Promise<void>): Cancel {
    return this.#deadlines.follow(listener)
  }

  recorded(id: string): Promise<void> | undefined {
    const { journal } = this.#state
    return journal?.unsavedJob(id) === undefined ? undefined : journal.settled()
  }

  isNew(id: string): boolean {
    return this.#records.peek(id) === null
  }

  watch(ids: readonly string[], listener: JobWatcher): Cancel {
    return this.#records.watchers.add(ids, listener)
  }

  async complete(
    id: string,
    consumer: string,
    attempt: number | undefined,
    result: string,
    token?: string,
  ): Promise<boolean> {
    if (attempt !== undefined && token !== undefined) {
      const claim = { id, consumer, attempt, token }
      const cancelling = this.#deadlines.enforce(id)
      if (cancelling !== undefined) await cancelling
      const isRefused = this.#turns.delivered(claim) && this.slots.refusesCompletion(id, token)
      if (isRefused && (await redeliverRefused(this, claim))) return true
    }
    const stored = this.#state.messages.get(id)
    if (stored?.place !== 'in_flight' || !stored.isWith(consumer, attempt, token)) return false
    const job = this.#records.queued.get(id)
    const row = { attempts: stored.attempt, result: copiedText(result) }
    if (job !== undefined) this.#records.apply('complete', job, { row, stored })
    return this.#acknowledgements.acknowledge(id, consumer, attempt)
  }

  async cancel(id: string, reason: string, claim?: StepClaim): Promise<boolean> {
    const { journal, messages, name, reserved } = this.#state
    if (claim !== undefined && this.#turns.delivered(claim) === undefined) return false
    while (this.#records.suspended > 0 && !this.#isOpenInMemory(id)) {
      if (await this.steps.cancel(id, reason)) return true
      if (this.#records.peek(id)?.state !== 'suspended') break
    }
    while (messages.get(id)?.place === 'recording') await journal?.written()
    this.#endLost([id])
    const record = this.#records.queued.get(id) ?? this.#records.blocked.get(id)
    if (record === undefined) return false
    const stored = record.state === 'queued' ? messages.get(id) : undefined
    // During a move, the other queue may already have the message.
    if (reserved.has(id) || (this.#state.gate.is('transferring') && stored?.place !== 'in_flight'))
      throw new JobMovingError(name, id)
    const row = { attempts: stored?.attempt ?? 0 }
    this.#records.apply('cancel', record, { row, error: reason, stored })
    await journal?.written()
    return true
  }

  #isOpenInMemory(id: string): boolean {
    return this.#records.queued.has(id) || this.#records.blocked.has(id)
  }

  withdrawMessage({ id, row, state }: JobRow): void {
    const stored = state === 'queued' ? this.#state.messages.get(id) : undefined
    if (stored?.place === 'in_flight') this.#lifecycle.withdraw(stored)
    else if (stored !== undefined) this.#contents.remove(stored)
    else if (row !== null) this.#backlog?.remove(row)
  }

  dropDeadLetter(id: string): void {
    const letter = this.#state.deadLetters.remove(id)
    if (letter !== undefined) this.#state.journal?.record(['forget', letter])
  }

  /** Returns the job that has this id now. A run that replaces another keeps its `submittedMs`. */
  async instance(id: string): Promise<(StoredJob & JobInstance) | undefined> {
    const [job, [replaced]] = await Promise.all([
      this.stored(id),
      this.parts(id, JOB_PARTS.replaced, ''),
    ])
    return job && { ...job, beganMs: Number(replaced?.value ?? job.submittedMs) }
  }

  block(id: string, job: BlockedJob, history?: CopiedHistory): Promise<BlockAnswer> {
    const link = descendantPart(id, job, history)
    if (link === undefined) return this.#block(id, job, history)
    const change = ['jobPart', link.id, link.name, link.value] as const
    if (history === undefined) return this.#block(id, job, history, [...change, 'existing'])
    return this.#records.archive.pin([link.id], async () => {
      const [start = ''] = STEP_START.exec(history.parts[0]?.value ?? '') ?? []
      const original = await this.instance(link.id)
      if (original === undefined || !(await this.#turns.isInSteps(link.id, start)))
        return { isNew: false, problem: LATE_FORK_REFUSAL }
      return this.#block(id, job, history, change, forkFence(original))
    })
  }

  async #block(
    id: string,
    job: BlockedJob,
    history: CopiedHistory | undefined,
    link?: JobChange,
    fence?: string,
  ): Promise<BlockAnswer> {
    const records = this.#records
    const [known] = await this.#rows([id])
    if (known !== undefined || records.peek(id)) {
      await this.reports([id])
      return { isNew: false }
    }
    if (this.#state.tombstones.has(fence)) return { isNew: false, problem: LATE_FORK_REFUSAL }
    const problem =
      this.#state.tombstones.refusalOf(id, job.options)?.text ??
      this.#state.blockProblem(records.blocked.size, job)
    if (problem !== undefined) return { isNew: false, problem }
    this.#state.journal?.checkSaved()
    const row = { key: keyOf(job.options), traceId: traceIdOf(job.options) }
    records.apply('block', newRow(id, 'unknown', records.nowMs()), {
      row,
      parts: [...blockedParts(job), ...tagParts(job.options), ...(history ? partsOf(history) : [])],
    })
    if (link !== undefined) records.archive.write(link)
    try {
      await this.#state.journal?.written()
    } catch (error) {
      if (records.blocked.has(id)) records.remove(id)
      throw error
    }
    return { isNew: true }
  }

  async reopen(ended: StoredJob, job: BlockedJob): Promise<boolean> {
    const { deadLetters, journal, messages } = this.#state
    const { id, key, submittedMs, traceId } = ended
    const [row] = await this.#rows([id])
    const isSame = row?.state === ended.state && row.sinceMs === ended.sinceMs
    const isOpen = this.#records.blocked.has(id) || messages.get(id) !== undefined
    if (!isSame || isOpen || deadLetters.isReserved(id)) return false
    const fresh = { ...newRow(id, 'blocked', this.#records.nowMs()), key, traceId, submittedMs }
    if (!this.#records.apply('retry', row, { row: fresh, parts: blockedParts(job) })) return false
    await journal?.written()
    return true
  }

  rewind(id: string, seen: SeenRun, history: CopiedHistory, job: BlockedJob): Promise<BlockAnswer> {
    return this.steps.rewind(id, seen, partsOf(history), job)
  }

  async blockedJob(id: string): Promise<BlockedJob | undefined> {
    const [message, children, outcomes] = await Promise.all([
      this.#part(id, JOB_PARTS.message),
      this.#part(id, JOB_PARTS.children),
      this.#lacksWaits(id) ? this.partSizes(id, JOB_PARTS.dependency) : undefined,
    ])
    if (!this.#records.blocked.has(id)) return undefined
    if (message === undefined || children === undefined)
      throw new Error('its message is not stored')
    const after = JSON.parse(children) as JobReference[]
    if (outcomes !== undefined && this.#lacksWaits(id)) {
      this.#waits.set(id, new Map(after.entries()))
      for (const { name } of outcomes) this.#waits.get(id)?.delete(placeOf(name))
    }
    return { ...JSON.parse(message), after }
  }

  #lacksWaits(id: string): boolean {
    return this.#records.blocked.has(id) && !this.#waits.has(id)
  }

  released(id: string): void {
    const job = this.#records.blocked.get(id)
    if (job !== undefined) this.#records.apply('enqueue', job)
  }

  async failBlocked(id: string, error: string, cause?: JobReference): Promise<void> {
    const job = this.#records.blocked.get(id)
    if (job === undefined) return
    const row = { cause: cause ? referenceText(cause) : null }
    // The queue may also refuse the message of a job that resumes.
    this.#records.apply('failDependency', job, { row, error, from: 'blocked' })
    this.#onFailedParent?.()
    await this.#state.journal?.written()
  }

  followBlocked(listener: BlockedListener): void {
    this.#records.followBlocked((id, isBlocked) => {
      if (!isBlocked) this.#waits.delete(id)
      listener(id, isBlocked)
    })
  }

  async failedParents(afterId: string, max: number): Promise<FailedParent[]> {
    const jobs = await (await this.#table()).flaggedJobs(this.#state.name, 'cause', afterId, max)
    return jobs.map(({ cause, id }) => ({ id, cause: JSON.parse(cause as string) }))
  }

  followFailedParents(listener: () => void): void {
    this.#onFailedParent = listener
    if (this.#records.archive.endedJobs > 0) listener()
  }

  async scan(scan: JobScan): Promise<ScannedJob[]> {
    const { journal, name } = this.#state
    // Operators still get their lists from a full disk, but events and erasures act on tags.
    await (scan.tags === undefined ? journal?.settled() : journal?.flushed())
    const jobs = await this.#records.archive.table.scanJobs(name, scan)
    return jobs.map((job) => this.#withDelivery(job))
  }

  async #tagsOf(id: string): Promise<Tags | undefined> {
    const { tag } = JOB_PARTS
    const terms = (await this.partSizes(id, tag)).map(({ name }) => name.slice(tag.length))
    return terms.length === 0 ? undefined : tagsOfTerms(terms)
  }

  async runningIds(): Promise<string[]> {
    return this.#records.attempts.ids()
  }

  async stored(id: string): Promise<StoredJob | undefined> {
    const { defaults, name } = this.#state
    this.#endLost([id])
    this.#records.attempts.writeAll()
    const [[row], attempts, children, kept, wait, tags] = await Promise.all([
      this.#table(id).then((table) => table.readJobs(name, [id])),
      this.parts(id, JOB_PARTS.attempt, ''),
      this.#part(id, JOB_PARTS.children),
      this.#part(id, JOB_PARTS.message),
      this.#part(id, JOB_PARTS.wait),
      this.#tagsOf(id),
    ])
    if (row === undefined) return undefined
    const isLeased = this.#records.isLeased(id)
    const awaited = waitOf(row, wait)
    const text = kept ?? (await this.#messageText(row))
    return {
      ...this.#withDelivery(row),
      ...(tags && { tags }),
      attemptLog: attempts.map(({ value }) => JSON.parse(value)),
      children: JSON.parse(children ?? '[]'),
      message: text === undefined ? undefined : jobMessageIn(text, defaults),
      token: this.#state.messages.get(id)?.token,
      wait: awaited && causeOf(awaited),
      failure: row.isUnhandled ? { isLeased } : undefined,
    }
  }

  /** A failed job that was stored under `JOBS` has its message only as a dead letter. */
  async #messageText({ id, row, state }: JobRow): Promise<string | undefined> {
    const { deadLetters, defaults, messages } = this.#state
    if (row !== null) return this.#records.archive.messageBody(row)
    const holder = state === 'queued' ? messages.get(id) : deadLetters.get(id)
    return holder && storedText(holder.message, defaults)
  }

  async addParts(
    parts: readonly (JobPart & { readonly id: string })[],
    claim?: StepClaim,
  ): Promise<void> {
    if (claim !== undefined && this.#turns.delivered(claim) === undefined) return
    for (const { id, name, value } of parts) {
      this.#records.archive.write(['jobPart', id, name, copiedText(value)])
      if (name.startsWith(JOB_PARTS.dependency)) this.#waits.get(id)?.delete(placeOf(name))
    }
    await this.#state.journal?.written()
  }

  async removeParts(parts: readonly { id: string; name: string }[]): Promise<void> {
    for (const { id, name } of parts) this.#records.archive.write(['jobPart', id, name, null])
    await this.#state.journal?.writtenSoon()
  }

  async parts(
    id: string,
    prefix: string,
    afterName: string,
    charactersMax?: number,
  ): Promise<readonly JobPart[]> {
    return (await this.#table(id)).jobParts(this.#state.name, id, prefix, afterName, charactersMax)
  }

  async partSizes(id: string, prefix: string): Promise<readonly JobPartSize[]> {
    return (await this.#table(id)).jobPartSizes(this.#state.name, id, prefix)
  }

  async leaseFailure(): Promise<string | undefined> {
    const leases = this.#records.failureLeasesMs
    const table = await this.#table()
    const nowMs = this.#records.nowMs()
    for (const [id, endsMs] of leases) if (endsMs <= nowMs) leases.delete(id)
    const jobs = await table.flaggedJobs(this.#state.name, 'isUnhandled', '', leases.size + 1)
    const id = jobs.find((job) => !leases.has(job.id))?.id
    if (id !== undefined) this.#records.lease(id)
    return id
  }

  async settleFailure(id: string, endedMs: number, status: 'busy' | 'handled'): Promise<void> {
    const [read] = await this.#rows([id])
    // A retry or a removal may have come during that await, and this write would undo it.
    const changed = this.#records.peek(id)
    const row = changed === undefined ? read : changed
    if (row?.isUnhandled !== true || row.sinceMs !== endedMs) return
    this.#records.lease(id)
    if (status === 'busy') return
    this.#records.set({ ...row, isUnhandled: false })
    await this.#state.journal?.written()
    this.#records.failureLeasesMs.delete(id)
  }

  summary(): JobsSummary {
    const { archive, blocked } = this.#records
    const oldest = [...blocked.keys().take(WAITS_LISTED)]
    return {
      blocked: blocked.size,
      suspended: this.#records.suspended,
      next_wake_at: earlierOf(this.steps.nextWakeAt, this.#deadlines.nextAt),
      outcomes_kept: archive.endedJobs,
      outcomes_dropped: archive.dropped,
      waits: oldest.map((id) => ({ job_id: id, waits_for: this.#waitsOf(id) })),
    }
  }

  /** Returns the table once it has all changes so far, or those of one job. */
  async #table(id?: string) {
    await this.#state.journal?.flushed(id)
    return this.#records.archive.table
  }

  async #part(id: string, name: string): Promise<string | undefined> {
    return (await this.parts(id, name, ''))[0]?.value
  }

  /** Returns the current row of each id. Only ended jobs are read from the storage. */
  async #rows(ids: readonly string[]): Promise<(JobRow | undefined)[]> {
    const records = this.#records
    const before = ids.map((id) => records.peek(id))
    const missing = ids.filter((_, at) => before[at] === undefined)
    const read =
      missing.length === 0 ? [] : await records.archive.table.readJobs(this.#state.name, missing)
    const byId = new Map(read.map((row) => [row.id, row]))
    return ids.map((id, at) => {
      const latest = records.peek(id)
      return latest === null ? undefined : (latest ?? before[at] ?? byId.get(id))
    })
  }

  #report(id: string, row: JobRow | undefined): JobReport {
    if (row === undefined)
      return jobReport(id, 'unknown', { error: this.#records.archive.whyUnknown() })
    const { attempts, state } = this.#withDelivery(row)
    const signals = this.#records.signalCounts.get(id)
    return jobReport(id, state as JobState, {
      ...row,
      attempts,
      signals,
      waitsFor: this.#waitsOf(id),
    })
  }

  #waitsOf(id: string): JobReference[] {
    return [...(this.#waits.get(id)?.values() ?? [])]
  }

  /** Refines the state of a queued job. Only its message shows whether it is waiting or running. */
  #withDelivery(job: ScannedJob): ScannedJob {
    if (this.#records.blocked.get(job.id)?.wakeMs === 0) return { ...job, state: 'waiting' }
    if (job.state === ARRIVING) return { ...job, state: 'waiting' }
    if (job.state !== 'queued') return job
    const stored = this.#state.messages.get(job.id)
    const state = stored?.place === 'in_flight' ? 'running' : 'waiting'
    return { ...job, state, attempts: stored?.attempt ?? 0 }
  }

  /**
   * Ends jobs whose message has disappeared without notice. The store removes expired messages
   * without reading them. The node may also have crashed just after the store had replaced the
   * message.
   */
  #endLost(ids: Iterable<string>): void {
    const { config, isClosed, messages, reserved } = this.#state
    const isAnyStored = (this.#backlog?.size ?? 0) > 0
    const ttlSeconds = config.message_ttl_seconds
    const lost = this.#backlog?.lost
    if (isClosed || (isAnyStored && ttlSeconds === null && lost?.size === 0)) return
    const expiredMs = this.#records.nowMs() - (ttlSeconds ?? Number.POSITIVE_INFINITY) * 1000
    for (const id of ids) {
      const record = this.#records.queued.get(id)
      if (record === undefined || messages.get(id) !== undefined || reserved.has(id)) continue
      if (record.sinceMs <= expiredMs) this.#records.apply('expire', record)
      else if (!isAnyStored || lost?.has(record.row)) this.#records.apply('remove', record)
    }
  }
}

function partsOf({ parts, signalCount }: CopiedHistory): JobPart[] {
  return [...parts, { name: JOB_PARTS.signalCount, value: String(signalCount) }]
}

function earlierOf(a: number | null, b: number | null): number | null {
  return a === null || b === null ? (a ?? b) : Math.min(a, b)
}

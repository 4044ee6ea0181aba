/**
 * The jobs of a queue that nodes share in PostgreSQL. A node
 * checks the watched jobs twice a second, and whenever it gets a wake-up for the queue.
 */

import type { Cancel } from '../../../../core/base/index.ts'
import type {
  Completion,
  JobPart,
  JobPartSize,
  JobScan,
  PostgresClaim,
  PostgresJob,
  PostgresJobCounts,
  PostgresQueueStore,
  PostgresRemoved,
  ScannedJob,
  SeenRun,
} from '../../../storage/index.ts'
import {
  type DeadLetterReason,
  ENCRYPTED_JSON,
  JOB_FAILURE_LEASE_SECONDS,
  type JobAttempt,
  type JobEnd,
  type JobReference,
  type JobReport,
  type JobsSummary,
  referenceText,
  tagsIn,
} from '../../../wire/index.ts'
import { isMessageId } from '../../front/config.ts'
import { workflowOfRun } from '../../front/counts/run-meters.ts'
import { errorOf } from '../../front/dead-letters.ts'
import { descendantPart } from '../../front/jobs/descendant-parts.ts'
import { failureLimitsOf } from '../../front/jobs/failure-limits.ts'
import { jobMessageIn, keyOf, traceIdOf, waitsOf } from '../../front/jobs/job-parts.ts'
import {
  type BlockAnswer,
  type BlockedJob,
  type BlockedListener,
  type CopiedHistory,
  type FailedParent,
  type JobCompletion,
  type JobStore,
  type JobWatcher,
  jobReport,
  type OutcomeSettings,
  outcomeLimitsOf,
  type StoredJob,
  WAITS_LISTED,
} from '../../front/jobs/job-store.ts'
import { JobWatchers } from '../../front/jobs/job-watchers.ts'
import { redeliverRefused } from '../../front/jobs/refused-completion.ts'
import { causeOf } from '../../front/jobs/run-waits.ts'
import type { SlotStore } from '../../front/jobs/slot-store.ts'
import type { StepClaim } from '../../front/jobs/step-store.ts'
import type { QueueState } from '../../front/queue-state.ts'
import type { KnownAbsences } from './known-absences.ts'
import type { RecentJobs } from './postgres-rows.ts'
import { PostgresSignals, type SignalledJobs } from './postgres-signals.ts'
import { PostgresSteps, type PostgresStepsQueue } from './postgres-steps.ts'
import { parentOf, unlessErased } from './postgres-tombstones.ts'

/** What {@link PostgresJobs} needs from its queue. */
export interface PostgresJobsQueue extends PostgresStepsQueue {
  acknowledge(id: string, consumer: string, attempt: number | undefined): boolean | Promise<boolean>
  /** Acknowledges a message that a consumer has received, with the result in its claim. */
  complete(claim: PostgresClaim): Promise<boolean>
  completeAll(claims: readonly PostgresClaim[]): Promise<boolean[]>
  readonly wakes: PostgresQueueStore['wakes']
  readonly recent: RecentJobs
  readonly slots: SlotStore
  readonly absences: Pick<KnownAbsences, 'hasNoFailure'>
}

/** The version of a watched id that has no job. */
const MISSING = 'missing'

export class PostgresJobs implements JobStore, SignalledJobs {
  readonly steps: PostgresSteps
  readonly signals: PostgresSignals
  readonly slots: SlotStore
  readonly #state: QueueState
  readonly #store: PostgresQueueStore['jobs']
  readonly #queue: PostgresJobsQueue
  readonly #watchers: JobWatchers
  /** The versions of the watched jobs at the latest poll. */
  #versions = new Map<string, string>()
  #isPolling = false
  /** Whether something may have changed since the running poll began. */
  #isStale = false
  /** Ids of blocked jobs: those that were submitted here, and those that the last review found. */
  readonly #blocked = new Set<string>()
  /** The number of further blocked jobs. Only a client has any, because it tracks none for long. */
  untracked = 0
  #blockedListener: BlockedListener | undefined
  #onFailedParent: (() => void) | undefined
  #suspended = 0
  #outcomesKept = 0
  #outcomesDropped = 0
  #waits: JobsSummary['waits'] = []

  constructor(state: QueueState, store: PostgresQueueStore['jobs'], queue: PostgresJobsQueue) {
    this.#state = state
    this.#store = store
    this.#queue = queue
    this.slots = queue.slots
    this.steps = new PostgresSteps(state, store, queue, (id) => this.#setBlocked(id, false))
    this.signals = new PostgresSignals(state, store, queue, this)
    this.#watchers = new JobWatchers(state.name)
  }

  async reports(ids: readonly string[]): Promise<JobReport[]> {
    const jobs = await this.#store.read(this.#queue.number, ids)
    return ids.map((id, at) => {
      const job = jobs[at] as PostgresJob | undefined
      if (job?.isStarting) this.signals.outbox.found(id)
      return reportOf(id, job)
    })
  }

  followOverdue(listener: (id: string) => Promise<void>): Cancel {
    return this.#store.steps.followOverdue(this.#queue.number, listener)
  }

  recentlyEnded(ids: readonly string[]): JobReport[] | undefined {
    return this.signals.outbox.isInUse ? undefined : this.#queue.recent.completedAmong(ids)
  }

  watch(ids: readonly string[], listener: JobWatcher): Cancel {
    return this.#watchers.add(ids, listener)
  }

  async complete(
    id: string,
    consumer: string,
    attempt: number | undefined,
    result: string,
    token?: string,
  ): Promise<boolean> {
    const claim = { id, consumer, attempt, token, result }
    return (await this.#queue.complete(claim)) || this.#completeRefused(claim)
  }

  async completeAll(claims: readonly JobCompletion[]): Promise<boolean[]> {
    const outcomes = await this.#queue.completeAll(claims)
    if (outcomes.every(Boolean)) return outcomes
    return Promise.all(claims.map((claim, at) => outcomes[at] || this.#completeRefused(claim)))
  }

  async #completeRefused(claim: JobCompletion): Promise<boolean> {
    const { attempt, consumer, id, result, token } = claim
    if (token !== undefined) {
      if (attempt === undefined) return false
      // A run that has been cancelled just now keeps its key until its delivery is settled.
      const delivery = { id, consumer, attempt, token }
      return (await redeliverRefused(this, delivery)) || this.#queue.complete(claim)
    }
    // Only this node knows its own subscribers, so their jobs are completed in two steps.
    const isCompleted =
      (await this.#store.offerResult(this.#queue.number, claim, result)) &&
      (await this.#queue.acknowledge(id, consumer, attempt))
    this.#queue.changed()
    return isCompleted
  }

  /** @param beganMs If given, a job that was submitted later is left alone. */
  async cancel(id: string, reason: string, claim?: StepClaim, beganMs?: number): Promise<boolean> {
    const { number } = this.#queue
    const isReported = this.#state.config.report_cancelled_jobs === true
    const ending = { state: 'cancelled', error: reason, cause: null, isReported, beganMs } as const
    // A job that is released or suspended between two statements is found by the next one.
    const cancel = async () =>
      (await this.#store.endBlocked(number, id, ending)) ||
      this.#store.cancelQueued(number, id, ending)
    const isCancelled =
      claim === undefined
        ? (await cancel()) || (await cancel())
        : await this.#store.cancelQueued(number, id, ending, claim)
    if (claim === undefined && (isCancelled || beganMs === undefined)) this.#setBlocked(id, false)
    if (isCancelled) this.#queue.changed()
    if (isCancelled) await this.measureEnd(id, 'cancelled', undefined)
    return isCancelled
  }

  blockProblem(job: BlockedJob): string | undefined {
    return this.#state.blockProblem(this.#blocked.size + this.untracked, job)
  }

  async block(id: string, job: BlockedJob, history?: CopiedHistory): Promise<BlockAnswer> {
    const problem = this.blockProblem(job)
    if (problem !== undefined) return { isNew: false, problem }
    const { options } = job
    const ancestor = descendantPart(id, job)?.id
    const row = {
      ...textsOf(job),
      tags: tagsIn(options.headers ?? undefined),
      key: keyOf(options),
      traceId: traceIdOf(options),
      parent: parentOf(options),
      // Any sender can write the header that names it.
      ancestor: isMessageId(ancestor) ? ancestor : undefined,
    }
    const answer = await unlessErased(this.#store.block(this.#queue.number, id, row, history))
    if (answer.isNew) this.#setBlocked(id, true)
    return answer
  }

  async reopen({ id, sinceMs }: StoredJob, job: BlockedJob): Promise<boolean> {
    if (!(await this.#store.reopen(this.#queue.number, id, sinceMs, textsOf(job)))) return false
    this.blockedAgain(id)
    return true
  }

  async rewind(
    id: string,
    seen: SeenRun,
    history: CopiedHistory,
    job: BlockedJob,
  ): Promise<BlockAnswer> {
    const rewinding = this.#store.steps.rewind({
      ...seen,
      queue: this.#queue.number,
      id,
      names: history.parts.map(({ name }) => name),
      values: history.parts.map(({ value }) => value),
      signalsKept: history.signalCount,
      message: textsOf(job).message,
    })
    const answer = await unlessErased(rewinding)
    if (answer.isNew && seen.endedMs !== undefined) this.blockedAgain(id)
    else if (answer.isNew) this.#queue.changed()
    return answer
  }

  blockedAgain(id: string): void {
    this.#queue.recent.notAdded(id)
    // This node may not have noticed yet that another one had ended the job.
    this.#setBlocked(id, false)
    this.#setBlocked(id, true)
    this.#queue.changed()
  }

  async blockedJob(id: string): Promise<BlockedJob | undefined> {
    const found = await this.#store.blocked(this.#queue.number, id)
    if (found !== undefined) return { ...JSON.parse(found.message), after: JSON.parse(found.after) }
    this.#setBlocked(id, false)
    return undefined
  }

  released(id: string): void {
    this.#setBlocked(id, false)
    this.look()
  }

  async failBlocked(id: string, error: string, dependency?: JobReference): Promise<void> {
    const cause = dependency === undefined ? null : referenceText(dependency)
    const isFailed = await this.#store.endBlocked(this.#queue.number, id, {
      state: 'failed',
      error,
      cause,
      isReported: true,
    })
    this.#setBlocked(id, false)
    this.#onFailedParent?.()
    this.#queue.changed()
    if (isFailed) await this.measureEnd(id, 'failed', undefined)
  }

  async failedParents(afterId: string, max: number): Promise<FailedParent[]> {
    const jobs = await this.#store.failedParents(this.#queue.number, afterId, max)
    return jobs.map(({ cause, id }) => ({ id, cause: JSON.parse(cause) }))
  }

  followFailedParents(listener: () => void): void {
    this.#onFailedParent = listener
  }

  async scan(scan: JobScan): Promise<ScannedJob[]> {
    const jobs = await this.#store.scan(this.#queue.number, scan)
    return jobs.map((job) => ({ ...job, error: errorIn(job), tags: tagsOf(job) }))
  }

  runningIds(): Promise<string[]> {
    return this.#store.runningIds(this.#queue.number)
  }

  async stored(
    id: string,
  ): Promise<(StoredJob & { readonly scheduledMs: number | null }) | undefined> {
    const job = await this.#store.stored(this.#queue.number, id)
    if (job === undefined) return undefined
    return {
      ...job,
      error: errorIn(job),
      tags: tagsOf(job),
      attemptLog: (JSON.parse(job.attemptLog) as LoggedAttempt[]).map(attemptOf),
      children: JSON.parse(job.children ?? '[]'),
      token: job.token ?? undefined,
      wait: job.wait === null ? undefined : causeOf(JSON.parse(job.wait)),
      failure: job.isFailureLeased === null ? undefined : { isLeased: job.isFailureLeased },
      message: job.message === null ? undefined : jobMessageIn(job.message, this.#state.defaults),
    }
  }

  addParts(
    parts: readonly (JobPart & { readonly id: string })[],
    claim?: StepClaim,
  ): Promise<void> {
    return this.#store.addParts(this.#queue.number, parts, claim)
  }

  removeParts(parts: readonly { id: string; name: string }[]): Promise<void> {
    return this.#store.removeParts(this.#queue.number, parts)
  }

  parts(id: string, prefix: string, afterName: string, charactersMax?: number): Promise<JobPart[]> {
    return this.#store.parts(this.#queue.number, id, prefix, afterName, charactersMax)
  }

  partSizes(id: string, prefix: string): Promise<JobPartSize[]> {
    return this.#store.partSizes(this.#queue.number, id, prefix)
  }

  async leaseFailure(): Promise<string | undefined> {
    if (this.#queue.absences.hasNoFailure) return undefined
    return this.#store.leaseFailure(this.#queue.number, JOB_FAILURE_LEASE_SECONDS)
  }

  settleFailure(id: string, endedMs: number, status: 'busy' | 'handled'): Promise<void> {
    const seconds = status === 'busy' ? JOB_FAILURE_LEASE_SECONDS : null
    return this.#store.settleFailure(this.#queue.number, id, endedMs, seconds)
  }

  followBlocked(listener: BlockedListener): void {
    this.#blockedListener = listener
    for (const id of this.#blocked) listener(id, true)
  }

  summary(): JobsSummary {
    return {
      blocked: this.#blocked.size,
      suspended: this.#suspended,
      outcomes_kept: this.#outcomesKept,
      outcomes_dropped: this.#outcomesDropped,
      waits: this.#waits.filter(({ job_id }) => this.#blocked.has(job_id)),
    }
  }

  // --- events from the queue ---

  /** A message was acknowledged. The statement has returned all that the job's watchers need. */
  completed({ consumer: worker, id, result }: PostgresClaim, { job }: PostgresRemoved): void {
    if (job === undefined) return void this.measureEnd(id, 'completed', worker)
    const { name, observer } = this.#state
    const { attempts, ms, progress, progressCount, signals } = job
    observer?.meters?.runs.ended(name, { id, state: 'completed', error: null, ms, worker })
    if (signals !== 0) this.signals.ended(id)
    const { number, wakes } = this.#queue
    this.#report(jobReport(id, 'completed', { attempts, progress, progressCount, signals, result }))
    // The news carries no ciphertext, so replicas read an encrypted result from the database.
    if (progressCount === 0 && !result?.startsWith(ENCRYPTED_JSON))
      wakes.completed([number, id, attempts, result ?? 'null'])
    else wakes.wake(number)
  }

  /**
   * Records the end of a run that this node has brought about. Only the job's row has its start and
   * its error. It never rejects, because a missing measurement must not fail the request.
   */
  async measureEnd(id: string, state: JobEnd, worker: string | undefined): Promise<void> {
    const { name, observer } = this.#state
    if (workflowOfRun(name, id) === undefined) return
    this.signals.ended(id)
    if (observer?.meters === undefined) return
    const job = await this.#store.stored(this.#queue.number, id).catch(() => undefined)
    if (job?.state !== state) return
    const ms = job.sinceMs - job.submittedMs
    observer.meters.runs.ended(name, { id, state, error: errorIn(job), ms, worker })
  }

  completedElsewhere([, id, attempts, result]: Completion): void {
    this.#report(jobReport(id, 'completed', { attempts, result }))
  }

  /**
   * Removes the blocked jobs when the queue is purged.
   * @returns The number of removed jobs.
   */
  async removeBlocked(): Promise<number> {
    const removed = await this.#store.removeBlocked(this.#queue.number)
    for (const id of this.#blocked) this.#setBlocked(id, false)
    return removed
  }

  /** Polls the watched jobs, because they may have changed. */
  look(): void {
    this.#queue.recent.clear()
    if (this.#watchers.isEmpty) return
    this.#isStale = true
    if (!this.#isPolling) void this.#pollWhileStale()
  }

  /** Deletes the ended jobs beyond the limits, and returns the counts that remain. */
  async prune(counts: PostgresJobCounts, ofNode?: OutcomeSettings): Promise<PostgresJobCounts> {
    const limits = outcomeLimitsOf(this.#state.config, ofNode)
    const ofFailures = failureLimitsOf(this.#state, limits)
    const sparesFailures = ofFailures !== undefined
    const { dropped, kept } = await this.#store.prune(counts, limits, { sparesFailures })
    this.#outcomesDropped += dropped
    if (!sparesFailures) return { ...counts, kept }
    const ids = await this.#store.pruneFailures({ ...counts, kept }, ofFailures)
    this.#state.tally.prunedFailures(ids, ofFailures)
    return { ...counts, kept: Math.max(0, kept - ids.length) }
  }

  /**
   * Finds the jobs that other nodes have blocked or released. Every node tracks every blocked job,
   * so no job depends on the node that accepted it.
   * @param counts The queue's job counts, or undefined if the queue has been deleted.
   */
  async review(counts: PostgresJobCounts | undefined): Promise<void> {
    this.#suspended = counts?.suspended ?? 0
    this.#outcomesKept = counts?.kept ?? 0
    if (counts?.hasFailedParents === true) this.#onFailedParent?.()
    if ((counts?.blocked ?? 0) + this.#blocked.size > 0) await this.findBlocked()
  }

  async findBlocked(): Promise<void> {
    const before = [...this.#blocked]
    const ids = await this.#store.blockedIds(this.#queue.number)
    const found = new Set(ids)
    for (const id of before) if (!found.has(id)) this.#setBlocked(id, false)
    for (const id of ids) this.#setBlocked(id, true)
    const oldest = ids.length === 0 ? [] : await this.reports(ids.slice(0, WAITS_LISTED))
    this.#waits = oldest.map(({ job_id, waits_for }) => ({ job_id, waits_for }))
  }

  /** Runs {@link review} immediately, for an operator's request. */
  async refresh(): Promise<void> {
    await this.review((await this.#store.count(this.#queue.number))[0])
  }

  close(): void {
    this.signals.stop()
    this.signals.outbox.stop()
    this.steps.close()
    this.#watchers.notifyAll()
  }

  #report(completed: JobReport): void {
    this.#queue.recent.completed(completed)
    this.#watchers.notify(completed.job_id, completed)
  }

  #setBlocked(id: string, isBlocked: boolean): void {
    if (this.#blocked.has(id) === isBlocked) return
    if (isBlocked) this.#blocked.add(id)
    else this.#blocked.delete(id)
    this.#blockedListener?.(id, isBlocked)
  }

  /** Polls the watched jobs until no further change is pending. It never rejects. */
  async #pollWhileStale(): Promise<void> {
    this.#isPolling = true
    try {
      while (this.#isStale && !this.#watchers.isEmpty) {
        this.#isStale = false
        const ids = this.#watchers.ids()
        const before = this.#versions
        const jobs = await this.#store.read(this.#queue.number, ids, before)
        this.#versions = new Map()
        for (const [at, id] of ids.entries()) {
          const job = jobs[at]
          const version = job === 'unchanged' ? before.get(id) : (job?.version ?? MISSING)
          if (version !== undefined) this.#versions.set(id, version)
          if (job !== 'unchanged' && version !== before.get(id))
            this.#watchers.notify(id, job && reportOf(id, job))
        }
      }
    } catch {
      // The queue already logs that the database is unavailable, and triggers the next poll.
    }
    this.#isPolling = false
  }
}

function reportOf(id: string, job: PostgresJob | undefined): JobReport {
  if (job === undefined) return jobReport(id, 'unknown')
  if (job.isStarting && (job.id === null || job.sinceMs !== null)) return jobReport(id, 'waiting')
  const { after, outcomes, progress, state } = job
  return jobReport(id, state as JobReport['state'], {
    ...job,
    progress: JSON.parse(progress),
    error: errorIn(job),
    waitsFor: after === null ? [] : waitsOf(JSON.parse(after), JSON.parse(outcomes ?? '[]')),
  })
}

function errorIn({ error, reason }: Pick<PostgresJob, 'error' | 'reason'>): string | null {
  return reason === null ? error : errorOf({ reason: reason as DeadLetterReason, detail: error })
}

function tagsOf({ tags }: { readonly tags: string | null }): ScannedJob['tags'] {
  return tags === null ? undefined : JSON.parse(tags)
}

function textsOf({ after, ...message }: BlockedJob) {
  return { after: JSON.stringify(after), message: JSON.stringify(message) }
}

type LoggedAttempt = [number, string | null, number, number | null, string | null]

function attemptOf([attempt, worker, started_at, ended_at, detail]: LoggedAttempt): JobAttempt {
  const error = detail === null ? null : errorOf({ reason: 'Max retries exceeded', detail })
  return { attempt, worker: worker ?? '', started_at, ended_at, error }
}

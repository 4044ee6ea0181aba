/**
 * The jobs of a queue that nodes share in PostgreSQL. The database keeps their records up to date
 * (storage/postgres/job-schema.ts). A node looks at the jobs that are watched whenever it is woken
 * for the queue, and twice a second.
 */
import type { Cancel } from '../../../base/index.ts'
import type { SharedJob, SharedJobCounts, SharedQueueStore } from '../../../storage/index.ts'
import {
  type DeadLetterReason,
  JOB_PROGRESS_KEPT,
  type JobReport,
  type JobsSummary,
} from '../../../wire/index.ts'
import { errorOf } from '../core/dead-letters.ts'
import type { QueueState } from '../core/queue-state.ts'
import {
  type BlockedJob,
  type BlockedListener,
  type JobStore,
  jobReport,
  WAITS_LISTED,
  waitsOf,
} from './job-store.ts'
import { JobWatchers } from './job-watchers.ts'

/** What the jobs need of their queue. */
export interface SharedJobsQueue {
  readonly number: number
  acknowledge(id: string, consumer: string, attempt: number | undefined): boolean | Promise<boolean>
  /** Wakes this node and the others for the queue. */
  changed(): void
}

export class SharedJobs implements JobStore {
  readonly #state: QueueState
  readonly #store: SharedQueueStore['jobs']
  readonly #queue: SharedJobsQueue
  readonly #watchers: JobWatchers
  /** Of the watched jobs at the last look. */
  #versions = new Map<string, string>()
  #isLooking = false
  /** Something may have changed since the running look began. */
  #isStale = false
  /** Ids of blocked jobs: those that were submitted here, and those that the last review found. */
  readonly #blocked = new Set<string>()
  #blockedListener: BlockedListener | undefined
  #outcomesKept = 0
  #outcomesDropped = 0
  #waits: JobsSummary['waits'] = []

  constructor(state: QueueState, store: SharedQueueStore['jobs'], queue: SharedJobsQueue) {
    this.#state = state
    this.#store = store
    this.#queue = queue
    this.#watchers = new JobWatchers(state.name)
  }

  async reports(ids: readonly string[]): Promise<JobReport[]> {
    const found = new Map((await this.#store.read(this.#queue.number, ids)).map((j) => [j.id, j]))
    return ids.map((id) => reportOf(id, found.get(id)))
  }

  watch(ids: readonly string[], listener: () => void): Cancel {
    return this.#watchers.add(ids, listener)
  }

  /**
   * The result counts only if the same attempt is acknowledged: if the node fails between the two
   * steps, the job runs again.
   */
  async complete(
    id: string,
    consumer: string,
    attempt: number | undefined,
    result: string,
  ): Promise<boolean> {
    await this.#store.offerResult(this.#queue.number, { id, consumer, attempt }, result)
    const isAcknowledged = await this.#queue.acknowledge(id, consumer, attempt)
    this.#queue.changed()
    return isAcknowledged
  }

  async cancel(id: string, reason: string): Promise<boolean> {
    const { number } = this.#queue
    // In this order: a job that is released between the two statements is found by the second.
    const isCancelled =
      (await this.#store.endBlocked(number, id, 'cancelled', reason)) > 0 ||
      (await this.#store.cancelQueued(number, id, reason))
    this.#setBlocked(id, false)
    if (isCancelled) this.#queue.changed()
    return isCancelled
  }

  async block(id: string, job: BlockedJob): Promise<string | undefined> {
    const problem = this.#state.blockProblem(this.#blocked.size, job)
    if (problem !== undefined) return problem
    const { after, results, ...message } = job
    const texts = { after: JSON.stringify(after), message: JSON.stringify(message) }
    if (await this.#store.block(this.#queue.number, id, texts, results)) this.#setBlocked(id, true)
    return undefined
  }

  async blockedJob(id: string): Promise<BlockedJob | undefined> {
    const found = await this.#store.blocked(this.#queue.number, id)
    if (found !== undefined)
      return {
        ...JSON.parse(found.message),
        after: JSON.parse(found.after),
        results: found.results,
      }
    this.#setBlocked(id, false)
    return undefined
  }

  saveResults(id: string, results: BlockedJob['results']): Promise<void> {
    return this.#store.saveResults(this.#queue.number, id, results)
  }

  released(id: string): void {
    this.#setBlocked(id, false)
  }

  async failBlocked(id: string, error: string): Promise<void> {
    await this.#store.endBlocked(this.#queue.number, id, 'failed', error)
    this.#setBlocked(id, false)
    this.#queue.changed()
  }

  followBlocked(listener: BlockedListener): void {
    this.#blockedListener = listener
    for (const id of this.#blocked) listener(id, true)
  }

  summary(): JobsSummary {
    return {
      blocked: this.#blocked.size,
      outcomes_kept: this.#outcomesKept,
      outcomes_dropped: this.#outcomesDropped,
      waits: this.#waits.filter(({ job_id }) => this.#blocked.has(job_id)),
    }
  }

  // --- what the queue reports ---

  /** A consumer has reported progress of a message, which may be a job. */
  async progressed(id: string, text: string): Promise<void> {
    if (await this.#store.addProgress(this.#queue.number, id, text, JOB_PROGRESS_KEPT))
      this.#queue.changed()
  }

  /**
   * The queue was purged.
   * @returns how many jobs were blocked
   */
  async removeBlocked(): Promise<number> {
    const removed = await this.#store.endBlocked(this.#queue.number, null, 'removed', null)
    for (const id of this.#blocked) this.#setBlocked(id, false)
    return removed
  }

  /** Jobs may have changed. */
  look(): void {
    if (this.#watchers.isEmpty) return
    this.#isStale = true
    if (!this.#isLooking) void this.#lookWhileStale()
  }

  /**
   * Learns of the jobs that other nodes have blocked or released. Every node follows every blocked
   * job, so none depends on the node that took it.
   * @param counts undefined: the queue has neither blocked jobs nor outcomes
   */
  async review(counts: SharedJobCounts | undefined): Promise<void> {
    this.#outcomesKept = counts?.kept ?? 0
    this.#outcomesDropped += counts?.dropped ?? 0
    if ((counts?.blocked ?? 0) + this.#blocked.size === 0) return
    const before = [...this.#blocked]
    const ids = await this.#store.blockedIds(this.#queue.number)
    const found = new Set(ids)
    for (const id of before) if (!found.has(id)) this.#setBlocked(id, false)
    for (const id of ids) this.#setBlocked(id, true)
    const oldest = await this.reports(ids.slice(0, WAITS_LISTED))
    this.#waits = oldest.map(({ job_id, waits_for }) => ({ job_id, waits_for }))
  }

  /** As {@link review}, for an operator who asks now. */
  async refresh(): Promise<void> {
    await this.review(await this.#store.count(this.#queue.number))
  }

  close(): void {
    this.#watchers.notifyAll()
  }

  #setBlocked(id: string, isBlocked: boolean): void {
    if (this.#blocked.has(id) === isBlocked) return
    if (isBlocked) this.#blocked.add(id)
    else this.#blocked.delete(id)
    this.#blockedListener?.(id, isBlocked)
  }

  /** Never rejects. */
  async #lookWhileStale(): Promise<void> {
    this.#isLooking = true
    try {
      while (this.#isStale && !this.#watchers.isEmpty) {
        this.#isStale = false
        const ids = this.#watchers.ids()
        const found = await this.#store.versions(this.#queue.number, ids)
        const before = this.#versions
        this.#versions = new Map(found.map(({ id, version }) => [id, version]))
        for (const id of ids)
          if (!before.has(id) || before.get(id) !== this.#versions.get(id))
            this.#watchers.notify(id)
      }
    } catch {
      // The queue logs that the database is away, and asks for the next look.
    }
    this.#isLooking = false
  }
}

function reportOf(id: string, job: SharedJob | undefined): JobReport {
  if (job === undefined) return jobReport(id, 'unknown')
  const { after, completed, error, progress, reason, state } = job
  return jobReport(id, state as JobReport['state'], {
    ...job,
    progress: JSON.parse(progress),
    error: reason === null ? error : errorOf({ reason: reason as DeadLetterReason, detail: error }),
    waitsFor:
      after === null ? [] : waitsOf({ after: JSON.parse(after), results: JSON.parse(completed) }),
  })
}

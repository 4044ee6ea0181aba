/** The jobs of a queue that one node has, in memory or on its disk. */
import { type Cancel, copiedText } from '../../../base/index.ts'
import type { JobReport, JobsSummary } from '../../../wire/index.ts'
import type { Acknowledgements } from '../core/acknowledgements.ts'
import type { Contents } from '../core/contents.ts'
import type { LocalQueueState } from '../core/local-queue-state.ts'
import type { MessageLifecycle } from '../core/message-lifecycle.ts'
import type { Backlog } from '../storage/backlog.ts'
import { JobMovingError } from './job-errors.ts'
import type { JobRecords } from './job-records.ts'
import {
  type BlockedJob,
  type BlockedListener,
  type JobStore,
  jobReport,
  WAITS_LISTED,
  waitsOf,
} from './job-store.ts'

export class LocalJobs implements JobStore {
  readonly #state: LocalQueueState
  readonly #records: JobRecords
  readonly #lifecycle: MessageLifecycle
  readonly #acknowledgements: Acknowledgements
  readonly #contents: Contents
  /** Undefined: the queue is in memory only. */
  readonly #backlog: Backlog | undefined

  constructor(
    state: LocalQueueState,
    lifecycle: MessageLifecycle,
    acknowledgements: Acknowledgements,
    contents: Contents,
    backlog: Backlog | undefined,
  ) {
    this.#state = state
    this.#records = state.jobs
    this.#lifecycle = lifecycle
    this.#acknowledgements = acknowledgements
    this.#contents = contents
    this.#backlog = backlog
    this.#records.onTidy(() => this.#endLost(this.#records.queued.keys()))
  }

  /**
   * Resolves once what it reports is stored, and rejects while that fails: callers must not act on
   * an outcome that a crash could undo.
   */
  async reports(ids: readonly string[]): Promise<JobReport[]> {
    this.#endLost(ids)
    const reports = ids.map((id) => this.#report(id))
    await this.#state.journal?.flushed()
    // A queued job is safe without its record, because its message is stored.
    for (const { job_id: id } of reports)
      if (!this.#records.queued.has(id)) this.#records.checkSaved(id)
    return reports
  }

  isNew(id: string): boolean {
    return this.#records.get(id) === undefined
  }

  watch(ids: readonly string[], listener: () => void): Cancel {
    return this.#records.watchers.add(ids, listener)
  }

  async complete(
    id: string,
    consumer: string,
    attempt: number | undefined,
    result: string,
  ): Promise<boolean> {
    const stored = this.#state.messages.get(id)
    if (stored?.place !== 'in_flight' || !stored.isWith(consumer, attempt)) return false
    if (this.#records.queued.has(id))
      this.#records.end(id, 'completed', { attempts: stored.attempt, result: copiedText(result) })
    return this.#acknowledgements.acknowledge(id, consumer, attempt)
  }

  async cancel(id: string, reason: string): Promise<boolean> {
    const { journal, messages, name, reserved } = this.#state
    while (messages.get(id)?.place === 'recording') await journal?.written()
    this.#endLost([id])
    const record = this.#records.queued.get(id) ?? this.#records.blocked.get(id)
    if (record === undefined) return false
    const stored = record.state === 'queued' ? messages.get(id) : undefined
    // The other queue may have it already.
    if (reserved.has(id) || (this.#state.gate.is('transferring') && stored?.place !== 'in_flight'))
      throw new JobMovingError(name, id)
    this.#records.end(id, 'cancelled', { attempts: stored?.attempt ?? 0, error: reason })
    if (stored?.place === 'in_flight') this.#lifecycle.withdraw(stored)
    else if (stored !== undefined) this.#contents.remove(stored)
    else if (record.row !== undefined) this.#backlog?.remove(record.row)
    await journal?.written()
    return true
  }

  async block(id: string, job: BlockedJob): Promise<string | undefined> {
    const records = this.#records
    if (records.get(id) !== undefined) {
      await this.reports([id])
      return undefined
    }
    const problem = this.#state.blockProblem(records.blocked.size, job)
    if (problem !== undefined) return problem
    const blocked = { ...job, payload: copiedText(job.payload) }
    records.set(id, { state: 'blocked', sinceMs: records.nowMs(), blocked })
    try {
      await this.#state.journal?.written()
    } catch (error) {
      records.discardBlocked(id)
      throw error
    }
    return undefined
  }

  async blockedJob(id: string): Promise<BlockedJob | undefined> {
    return this.#records.blocked.get(id)?.blocked
  }

  async saveResults(id: string, results: BlockedJob['results']): Promise<void> {
    const record = this.#records.blocked.get(id)
    if (record?.blocked === undefined) return
    const blocked = { ...record.blocked, results: { ...record.blocked.results, ...results } }
    this.#records.set(id, { ...record, blocked })
    await this.#state.journal?.written()
  }

  released(id: string): void {
    const records = this.#records
    if (records.blocked.has(id)) records.set(id, { state: 'queued', sinceMs: records.nowMs() })
  }

  async failBlocked(id: string, error: string): Promise<void> {
    if (this.#records.blocked.has(id)) this.#records.end(id, 'failed', { error })
    await this.#state.journal?.written()
  }

  followBlocked(listener: BlockedListener): void {
    this.#records.followBlocked(listener)
  }

  summary(): JobsSummary {
    const { blocked, dropped, ended } = this.#records
    const oldest = [...blocked.keys().take(WAITS_LISTED)]
    return {
      blocked: blocked.size,
      outcomes_kept: ended.size,
      outcomes_dropped: dropped,
      waits: oldest.map((id) => ({ job_id: id, waits_for: this.#report(id).waits_for })),
    }
  }

  #report(id: string): JobReport {
    const record = this.#records.get(id)
    if (record === undefined) return jobReport(id, 'unknown')
    if (record.state !== 'queued')
      return jobReport(id, record.state, {
        ...record,
        waitsFor: record.blocked && waitsOf(record.blocked),
      })
    const stored = this.#state.messages.get(id)
    const state = stored?.place === 'in_flight' ? 'running' : 'waiting'
    return jobReport(id, state, { ...record, attempts: stored?.attempt })
  }

  /**
   * Ends jobs whose message has gone unseen: the store removes expired messages without reading
   * them, and a release without jobs may have had the storage meanwhile.
   */
  #endLost(ids: Iterable<string>): void {
    const { config, isClosed, messages, reserved } = this.#state
    const isAnyStored = (this.#backlog?.size ?? 0) > 0
    const ttlSeconds = config.message_ttl_seconds
    if (isClosed || (isAnyStored && ttlSeconds === null)) return
    const expiredMs = this.#records.nowMs() - (ttlSeconds ?? Number.POSITIVE_INFINITY) * 1000
    for (const id of ids) {
      const record = this.#records.queued.get(id)
      if (record === undefined || messages.get(id) !== undefined || reserved.has(id)) continue
      if (record.sinceMs <= expiredMs) this.#records.end(id, 'expired')
      else if (!isAnyStored) this.#records.end(id, 'removed')
    }
  }
}

/** The collaborators that the parts of {@link PostgresEngine} have in common. */

import type { PostgresQueueState, PostgresQueueStore, WakeCause } from '../../../storage/index.ts'
import type { JobReport } from '../../../wire/index.ts'
import type { MessageCounts } from '../../front/queue-engine.ts'
import type { QueueState } from '../../front/queue-state.ts'
import type { KnownAbsences } from './known-absences.ts'
import type { PostgresSlots } from './postgres-slots.ts'

export interface PostgresRows {
  readonly state: QueueState
  readonly store: PostgresQueueStore
  /** The queue's number in the database. */
  readonly number: number
  readonly counts: RowCounts
  readonly wakeUps: WakeUps
  readonly absences: KnownAbsences
  readonly recentJobs: RecentJobs
  readonly slots: PostgresSlots
  /** The stored text of the queue's options. See `KnownOptions`. */
  storedOptions?: string
}

type RowState = 'waiting' | 'held' | 'inFlight' | 'dead'

/**
 * The message counts of a queue across all nodes: the result of the latest poll, plus the changes
 * that this node has made since. A count can briefly be negative, because results arrive in any
 * order.
 */
export class RowCounts implements MessageCounts {
  #counts: Record<RowState, number> = { waiting: 0, held: 0, inFlight: 0, dead: 0 }
  #delayed = 0
  #delivered = 0

  get waiting(): number {
    return Math.max(0, this.#counts.waiting)
  }

  /** The number of runs that wait for a slot. */
  get held(): number {
    return Math.max(0, this.#counts.held)
  }

  get delayed(): number {
    return this.#delayed
  }

  get inFlight(): number {
    return Math.max(0, this.#counts.inFlight)
  }

  get dead(): number {
    return Math.max(0, this.#counts.dead)
  }

  /** The number of deliveries that this node has ever made. */
  get delivered(): number {
    return this.#delivered
  }

  /**
   * @param arriving The number of messages that this node is storing, and will count when they are
   *   confirmed. The poll may have seen any number of them already. Within that range the present
   *   count is kept, so that no message counts twice and makes the queue seem full.
   * @param deliveredBefore The value of {@link delivered} when the poll began. The poll may have
   *   missed the later deliveries.
   */
  polled(found: PostgresQueueState, arriving: number, deliveredBefore: number): void {
    const { dead, delayed } = found
    const inFlight = Math.max(
      found.inFlight,
      Math.min(this.#counts.inFlight, found.inFlight + this.#delivered - deliveredBefore),
    )
    const confirmed = (state: 'waiting' | 'held') =>
      Math.min(found[state], Math.max(found[state] - arriving, this.#counts[state]))
    this.#counts = { waiting: confirmed('waiting'), held: confirmed('held'), inFlight, dead }
    this.#delayed = delayed
  }

  add(state: RowState, change: number): void {
    this.#counts[state] += change
  }

  move(from: RowState, to: RowState, count = 1): void {
    this.#counts[from] -= count
    this.#counts[to] += count
    if (to === 'inFlight') this.#delivered += count
  }
}

/** Tells consumers that the queue may have something for them. */
export class WakeUps {
  readonly #store: PostgresQueueStore
  readonly #number: number
  readonly #listeners: ((cause: WakeCause) => void)[] = []
  #count = 0

  constructor(store: PostgresQueueStore, number: number) {
    this.#store = store
    this.#number = number
  }

  /** The number of times that this node has been woken. */
  get count(): number {
    return this.#count
  }

  listen(listener: (cause: WakeCause) => void): void {
    this.#listeners.push(listener)
  }

  wakeThisNode(cause: WakeCause = 'any'): void {
    this.#count++
    for (const listener of this.#listeners) listener(cause)
  }

  wakeAllNodes(cause: WakeCause = 'any'): void {
    this.#store.wakes.wake(this.#number, cause)
    this.wakeThisNode(cause)
  }
}

const RETRY_MS = 1_000

/**
 * Runs a write that must eventually succeed. If the database is unavailable, the caller gets the
 * `StorageError` as a warning that the message may be redelivered, and the write is retried in the
 * background.
 */
export async function retried<T>(state: QueueState, write: () => Promise<T>): Promise<T> {
  try {
    return await write()
  } catch (error) {
    const isUnavailable = (error as { readonly code?: unknown }).code === 'storage_unavailable'
    if (isUnavailable && !state.isClosed)
      state.env.timers.after(RETRY_MS, () => void retried(state, write).catch(() => {}))
    throw error
  }
}

const JOBS_MAX = 10_000

/**
 * The jobs that this node has just added to a shared queue. A caller usually waits for such a job
 * at once, and need not read it from the database for that. The record is cleared whenever the node
 * polls its watched jobs, so a change that it has missed is noticed at the next poll.
 */
export class RecentJobs {
  /** The report of a completed job, or undefined while nothing has been heard of the job. */
  readonly #jobs = new Map<string, JobReport | undefined>()

  /** Must be called before the job is stored, because its completion may be heard of first. */
  adding(id: string): void {
    if (this.#jobs.size < JOBS_MAX) this.#jobs.set(id, undefined)
  }

  notAdded(id: string): void {
    this.#jobs.delete(id)
  }

  completed(report: JobReport): void {
    if (this.#jobs.has(report.job_id)) this.#jobs.set(report.job_id, report)
  }

  /** Returns the completed ones among these jobs, or undefined unless all of them are recent. */
  completedAmong(ids: readonly string[]): JobReport[] | undefined {
    if (!ids.every((id) => this.#jobs.has(id))) return undefined
    return ids.flatMap((id) => this.#jobs.get(id) ?? [])
  }

  clear(): void {
    this.#jobs.clear()
  }
}

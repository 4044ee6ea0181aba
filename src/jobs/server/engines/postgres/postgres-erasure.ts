/** Erases jobs and messages from a queue that nodes share in PostgreSQL. */

import type {
  ErasedMessages,
  ErasureStore,
  JobInstance,
  SeenSchedule,
  TagSelection,
} from '../../front/erasure-store.ts'
import type { CancellingStore } from '../../front/jobs/job-store.ts'
import { messageIn } from '../../front/message-format.ts'
import type { MessageOperations } from '../../front/message-operations.ts'
import { givenMsOf, scheduledMsOf } from '../../front/ticks.ts'
import type { PostgresJobs } from './postgres-jobs.ts'
import type { PostgresRows } from './postgres-rows.ts'

export class PostgresErasure implements ErasureStore {
  readonly jobs: PostgresJobs
  readonly operations: MessageOperations
  readonly #rows: PostgresRows

  constructor(rows: PostgresRows, jobs: PostgresJobs, operations: MessageOperations) {
    this.jobs = jobs
    this.operations = operations
    this.#rows = rows
  }

  fence(names: readonly string[]): Promise<void> {
    return this.#rows.store.erasure.fence(this.#rows.number, names)
  }

  freeId(id: string, beforeMs: number): Promise<boolean> {
    return this.#rows.store.erasure.freeId(this.#rows.number, id, beforeMs)
  }

  async current(id: string) {
    const job = await this.jobs.stored(id)
    return (
      job && {
        ...job,
        beganMs: job.submittedMs,
        givenMs: givenMsOf(job.submittedMs, job.scheduledMs),
      }
    )
  }

  withInstance<T>({ beganMs }: JobInstance, cancel: (jobs: CancellingStore) => Promise<T>) {
    const { jobs } = this
    return cancel({
      stored: (id) => jobs.stored(id),
      reports: (ids) => jobs.reports(ids),
      partSizes: (id, prefix) => jobs.partSizes(id, prefix),
      cancel: (id, reason, claim) => jobs.cancel(id, reason, claim, beganMs),
      signals: {
        add: (id, signal, origin) => jobs.signals.add(id, { ...signal, beganMs }, origin),
      },
      slots: { expedite: (id) => this.#rows.slots.expedite(id, beganMs) },
    })
  }

  async eraseJobs(instances: readonly JobInstance[]): Promise<readonly string[]> {
    const { number, recentJobs, store, wakeUps } = this.#rows
    const erased = await store.erasure.eraseJobs(number, instances)
    recentJobs.clear()
    wakeUps.wakeAllNodes()
    return erased
  }

  async eraseMessages(selection: TagSelection): Promise<ErasedMessages> {
    const { number, store, wakeUps } = this.#rows
    const ticks = await this.#lateTicks(selection)
    const erased = await store.erasure.eraseMessages(number, { ...selection, ticks })
    // An erased message may have held back others with its key.
    if (erased.messages > 0) wakeUps.wakeAllNodes()
    return erased
  }

  async schedules(): Promise<SeenSchedule[]> {
    const all = await this.#rows.store.erasure.schedules(this.#rows.number)
    return all.map(({ body, name }) => ({ body, name, options: JSON.parse(body).options ?? {} }))
  }

  /** Returns the rows that an earlier schedule has sent since an interrupted erasure began. */
  async #lateTicks({ tags, untilMs }: TagSelection): Promise<number[]> {
    const { number, state, store } = this.#rows
    const ticks: number[] = []
    if (untilMs === Number.MAX_SAFE_INTEGER) return ticks
    for await (const { body, id } of store.erasure.sentLater(number, tags, untilMs)) {
      const scheduledMs = scheduledMsOf(messageIn(body, state.defaults).options)
      if (scheduledMs !== undefined && scheduledMs <= untilMs) ticks.push(id)
    }
    return ticks
  }
}

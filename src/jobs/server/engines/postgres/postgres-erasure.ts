/** Erases jobs and messages from a queue that nodes share in PostgreSQL. */
import { type PostgresJobs } from './postgres-jobs.ts'
import {
  hasTags,
  type QueueSendOptions,
  type Tags,
  tagsIn,
} from '../../../wire/index.ts'
import type {
  ErasedMessages,
  ErasureStore,
  JobInstance,
  TagSelection,
} from '../../front/erasure-store.ts'
import type { CancellingStore } from '../../front/jobs/job-store.ts'
import type { MessageOperations } from '../../front/message-operations.ts'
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

  fenceRelays(relays: readonly string[]): Promise<void> {
    return this.#rows.store.erasure.fenceRelays(this.#rows.number, relays)
  }

  async current(id: string) {
    const job = await this.jobs.stored(id)
    return job && { ...job, beganMs: job.submittedMs }
  }

  withInstance<T>({ beganMs }: JobInstance, cancel: (jobs: CancellingStore) => Promise<T>) {
    const { jobs } = this
    return cancel({
      stored: (id) => jobs.stored(id),
      reports: (ids) => jobs.reports(ids),
      partSizes: (id, prefix) => jobs.partSizes(id, prefix),
      cancel: (id, reason, claim) => jobs.cancel(id, reason, claim, beganMs),
      signals: { add: (id, signal, origin) => jobs.signals.add(id, { ...signal, beganMs }, origin) },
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
    const erased = await store.erasure.eraseMessages(number, selection)
    // An erased message may have held back others with its key.
    if (erased.messages > 0) wakeUps.wakeAllNodes()
    return erased
  }

  async taggedSchedules(tags: Tags): Promise<string[]> {
    const all = await this.#rows.store.erasure.schedules(this.#rows.number)
    return all.flatMap(({ body, name }) => {
      const { options } = JSON.parse(body) as { readonly options?: QueueSendOptions }
      return hasTags(tagsIn(options?.headers ?? undefined), tags) ? name : []
    })
  }
}

/** The storage of a node together with its queues and jobs. */

import type { KeyValueStore } from '../../core/storage/key-value-store.ts'
import type { LogStore } from '../../core/storage/log-store.ts'
import type { RecentRecords } from '../../core/storage/postgres/recent-records.ts'
import type { Outcome, PolledStorage, Promised, Storage } from '../../core/storage/storage.ts'
import type { JobTable } from './job-table.ts'
import type { PostgresQueueState } from './postgres/queue-store-types.ts'
import type { PostgresQueueStore } from './postgres/queues.ts'
import type { Added, NewMessage, QueueStore } from './queue-store.ts'

/**
 * The four stores. Once a call returns or resolves, its effect is as durable as the storage
 * itself. A call that fails changes nothing.
 */
export interface Stores {
  readonly keys: KeyValueStore
  readonly queues: QueueStore
  readonly jobs: JobTable
  readonly logs: LogStore
}

export interface PromisedQueues extends Promised<QueueStore> {
  /**
   * Adds several messages in one batch, which is much cheaper than adding them separately. Each
   * message is stored or refused independently, so the promise never rejects.
   */
  addAll(queue: string, messages: readonly NewMessage[]): Promise<readonly Outcome<Added>[]>
  /**
   * Makes one transaction of the calls to this storage that `start` makes before it returns. If one
   * of them fails, they all do.
   */
  together<T>(start: () => T): T
}

export interface BlockingStores extends Stores {
  /** Makes one transaction of the calls to `stores`, which return nothing. */
  together(write: (stores: Stores) => void): void
}

export interface LocalQueueStorage extends Storage {
  readonly queues: PromisedQueues
  readonly jobs: Promised<JobTable>
  /**
   * Synchronous versions of the same stores. Each call blocks the current thread until it finishes.
   */
  readonly now: BlockingStores
}

export interface PostgresQueueStorage extends PolledStorage {
  readonly workerHistory: NonNullable<PolledStorage['workerHistory']>
  /** The records of the latest calls of those workers. */
  readonly workerCalls: RecentRecords
  /** What those workers have told the channels of alerts. */
  readonly workerAlerts: PostgresQueueStorage['workerHistory']
  readonly shared: PostgresQueueStore
  /** The queues that existed when the storage was opened. */
  readonly found: readonly PostgresQueueState[]
}

export type QueueStorage = LocalQueueStorage | PostgresQueueStorage

/** What the judge of workers reads. Each method rejects with `StorageError`, and none writes. */
import type { NodeStorage, RecentRecords, SharedPairs } from '../../../core/storage/index.ts'
import type {
  LeftQueues,
  PostgresQueueStorage,
  PostgresQueueStore,
  UnclaimedWork,
} from '../../../jobs/storage/index.ts'
import { type Bucket, bucketIn, namespaceOf, type Shelf } from '../evidence/buckets.ts'

export interface WorkerSource {
  readonly calls: Pick<RecentRecords, 'expiringAfter'>
  readonly history: Pick<SharedPairs, 'read'>
  unclaimedWork(left: LeftQueues): Promise<readonly UnclaimedWork[]>
  readonly queues: PostgresQueueStore['listWithDeaths']
  evidence(shelf: Shelf): Promise<readonly Bucket[]>
}

export function workerSourceOf(storage: PostgresQueueStorage): WorkerSource {
  return {
    calls: storage.workerCalls,
    history: storage.workerHistory,
    unclaimedWork: (left) => storage.shared.unclaimedWork(left),
    queues: (names, ages) => storage.shared.listWithDeaths(names, ages),
    async evidence(shelf) {
      const pairs = (await storage.sharedPairs?.(namespaceOf(shelf)).read()) ?? []
      return pairs.map(({ value }) => bucketIn(value))
    },
  }
}

export function mayHaveWorkers(storage: NodeStorage | undefined): storage is PostgresQueueStorage {
  return storage !== undefined && 'workerCalls' in storage
}

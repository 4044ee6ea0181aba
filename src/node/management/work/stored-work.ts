/** Gives a passive node the measurements that replicas and workers have stored. */
import type { Cancel, Env } from '../../../core/base/index.ts'
import type { PostgresStorage } from '../../../core/storage/index.ts'
import type { HistoryArchive } from './history-archive.ts'

const REFRESH_MS = 5_000

/**
 * The measurements of replicas are read once, and are added up only in memory, because the storage
 * drops the archive's writes. Rejects with `StorageError`.
 */
export async function followStoredWork(
  { timers }: Pick<Env, 'timers'>,
  { cluster, replicas, workerHistory }: PostgresStorage,
  archive: HistoryArchive,
): Promise<Cancel> {
  const readWorkers = async () => workerHistory && archive.readWorkers(workerHistory)
  async function readReplicas(): Promise<void> {
    if (cluster === undefined) return
    await archive.open(cluster.keys)
    for (const replica of await replicas.list())
      await archive.add(replica.id, replicas.keysOf(replica))
  }
  await Promise.all([readReplicas(), readWorkers()])
  // The doctor reports a database that fails.
  return timers.every(REFRESH_MS, () => void readWorkers().catch(() => {}))
}

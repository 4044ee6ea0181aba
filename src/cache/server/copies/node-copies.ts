/**
 * Creates a node's store of copies according to its settings: either in memory only, or backed by
 * the node's storage.
 */
import type { SystemHost } from '../../../cluster/contract/index.ts'
import type { Notifications } from '../events/notifications.ts'
import { HELD_SECONDS } from '../fabric/changes.ts'
import type { Copies } from './copies.ts'
import { MemoryCopies } from './memory-copies.ts'
import { StoredCopies } from './stored-copies.ts'

/** The fraction of `cache_capacity_mb` that is reserved for the index of stored copies. */
const INDEX_SHARE = 0.2
/** The maximum total size of the texts in the storage. */
const STORED_BYTES_MAX = 1_000 * 2 ** 20

/** @param share The fraction of `cache_capacity_mb` that the copies may use. */
export function createNodeCopies(
  { env, nodeId, settings, storage }: SystemHost,
  share: number,
  notifications: Notifications,
): Copies {
  const bytesMax = settings.cacheCapacityMb * 2 ** 20 * share
  const { mode = 'memory' } = settings.persistenceConfig ?? {}
  if (mode === 'memory') return new MemoryCopies(env, bytesMax, notifications)
  const memory = new MemoryCopies(env, bytesMax * (1 - INDEX_SHARE), notifications)
  const opened = () => {
    const found = storage()
    if (found === undefined)
      throw new Error(`a node with persistence_config.mode ${mode} has no storage`)
    return found
  }
  const limits = {
    bytesMax: STORED_BYTES_MAX,
    indexBytesMax: bytesMax * INDEX_SHARE,
    tombstoneSeconds: HELD_SECONDS,
  }
  return new StoredCopies({ env, memory, nodeId, storage: opened }, limits)
}

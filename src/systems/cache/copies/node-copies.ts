/** What a node keeps, by its settings: in memory alone, or in its storage too. */
import type { SystemHost } from '../../contract/index.ts'
import type { Notifications } from '../events/notifications.ts'
import { HELD_SECONDS } from '../fabric/changes.ts'
import type { Copies } from './copies.ts'
import { MemoryCopies } from './memory-copies.ts'
import { StoredCopies } from './stored-copies.ts'

/** Share of `cache_capacity_mb` for what is known of stored copies. */
const INDEX_SHARE = 0.2
/** Of texts in the storage. */
const STORED_BYTES_MAX = 1_000 * 2 ** 20

/** @param share of `cache_capacity_mb` that they may take */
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

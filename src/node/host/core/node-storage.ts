/** The storage in which a node keeps its state, as configured by its settings. */

import type { StorageSettings } from '../../../cluster/persistence/index.ts'
import type { Env } from '../../../core/base/index.ts'
import type { Settings } from '../../../core/settings/index.ts'
import type { QueueStorage } from '../../../jobs/storage/index.ts'
import type { Machine } from '../runtime/machine.ts'
import { DatabaseWait } from './database-wait.ts'

export type StoragePlace = ReturnType<typeof createNodeStorage>

let loaded: typeof import('./open-storage.ts') | undefined

/**
 * Loads the storage code if the settings configure a storage. Call this before creating the node.
 */
export async function loadStorage(settings: StorageSettings): Promise<void> {
  if (settings.persistenceConfig === null) return
  loaded ??= await import('./open-storage.ts')
  await loaded.loadDatabase(settings)
}

/**
 * @param machine A simulated machine, or undefined to use the real one.
 * @param beforeOpen May block until another process has released the storage.
 * @param measured Wraps the storage so that its operations are measured.
 */
export function createNodeStorage(
  env: Env,
  settings: Settings,
  machine: Pick<Machine, 'openStorage'> | undefined,
  beforeOpen: () => void,
  measured: (storage: QueueStorage) => QueueStorage = (storage) => storage,
  passiveStorage?: QueueStorage,
) {
  let storage = passiveStorage
  const wait = new DatabaseWait(env)

  function opened(): QueueStorage | undefined {
    beforeOpen()
    if (machine === undefined) return loaded?.openStorage(settings, wait, env.log)
    return settings.persistenceConfig === null ? undefined : machine.openStorage(settings)
  }

  return {
    wait,
    /** Opens the storage on first use. Returns undefined if none is configured. */
    open() {
      if (storage !== undefined) return storage
      const plain = opened()
      storage = plain && measured(plain)
      return storage
    },
    /** Call this only after all writers have stopped. */
    async close() {
      await storage?.close()
    },
  }
}

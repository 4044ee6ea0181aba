/** Where a node keeps its state, as its settings say. */
import type { NodeStorage } from '../../storage/index.ts'
import type { Machine } from '../runtime/machine.ts'
import type { StorageSettings } from './storage-directory.ts'

export type StoragePlace = ReturnType<typeof createNodeStorage>

let loaded: typeof import('./open-storage.ts') | undefined

/** Loads the code of storages, if these settings ask for one. Their node is created after it. */
export async function loadStorage({ persistenceConfig }: StorageSettings): Promise<void> {
  if (persistenceConfig !== null) loaded ??= await import('./open-storage.ts')
}

/**
 * @param machine undefined: the real one
 * @param beforeOpen may block until another process has given up the storage
 */
export function createNodeStorage(
  settings: StorageSettings,
  machine: Pick<Machine, 'openStorage'> | undefined,
  beforeOpen: () => void,
) {
  let storage: NodeStorage | undefined

  function opened(): NodeStorage | undefined {
    beforeOpen()
    if (machine === undefined) return loaded?.openStorage(settings)
    return settings.persistenceConfig === null ? undefined : machine.openStorage(settings)
  }

  return {
    /** Opened when somebody needs it first; undefined: the settings ask for none. */
    open() {
      storage ??= opened()
      return storage
    },
    /** After everybody who writes. */
    async close() {
      await storage?.close()
    },
  }
}

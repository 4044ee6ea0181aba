import type { Settings } from '../../core/settings/index.ts'
import { nodeDirectory } from '../../core/storage/index.ts'

export type StorageSettings = Pick<Settings, 'clusterId' | 'name' | 'persistenceConfig'>

/** Returns the directory in which a node keeps its state, unless it uses an external database. */
export function storageDirectory({ clusterId, name, persistenceConfig }: StorageSettings): string {
  return persistenceConfig?.dataDir ?? nodeDirectory(clusterId, name)
}

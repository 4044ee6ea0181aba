/**
 * Opens the storage that a node's settings configure. Most nodes have none and never load this
 * file.
 */
import {
  type NodeStorage,
  openMemoryStorage,
  openPostgresStorage,
  openSqliteStorage,
} from '../../storage/index.ts'
import { type StorageSettings, storageDirectory } from './storage-directory.ts'

export function openStorage({
  clusterId,
  name,
  persistenceConfig: config,
}: StorageSettings): NodeStorage | undefined {
  if (config === null) return undefined
  if (config.mode === 'postgres')
    return openPostgresStorage({ url: config.postgresUrl ?? '', cluster: clusterId, node: name })
  if (config.mode !== 'sqlite') return openMemoryStorage()
  return openSqliteStorage({
    directory: storageDirectory({ clusterId, name, persistenceConfig: config }),
    filename: config.sqliteFilename,
    node: name,
    synchronous: config.sqliteSynchronous,
    writeAheadLog: config.sqliteWal,
  })
}

/**
 * Opens the storage that a node's settings configure. Most nodes have none and never load this
 * file.
 */

import { type StorageSettings, storageDirectory } from '../../../cluster/persistence/index.ts'
import type { LogScope } from '../../../core/base/index.ts'
import { hasLastingName, type Settings } from '../../../core/settings/index.ts'
import { openMemoryStorage, type QueueStorage } from '../../../jobs/storage/index.ts'
import type { DatabaseWait } from './database-wait.ts'

let postgres: typeof import('../../storage/postgres/storage.ts')
let sqlite: typeof import('../../storage/sqlite/storage.ts')

export async function loadDatabase({ persistenceConfig: config }: StorageSettings): Promise<void> {
  if (config?.mode === 'postgres') postgres ??= await import('../../storage/postgres/storage.ts')
  if (config?.mode === 'sqlite') sqlite ??= await import('../../storage/sqlite/storage.ts')
}

/** The code of its database must have been loaded. */
export function openStorage(
  settings: Settings,
  wait: DatabaseWait,
  log: LogScope,
): QueueStorage | undefined {
  const { clusterId, databaseUrl, name, persistenceConfig: config } = settings
  if (config === null) return undefined
  if (config.mode === 'postgres') {
    const place = { url: config.postgresUrl ?? '', cluster: clusterId, node: name }
    return postgres.openPostgresStorage({
      ...place,
      wait,
      log,
      isReplica: databaseUrl !== null,
      isEphemeral: !hasLastingName(settings),
      connectionsMax: settings.databaseConnectionsMax ?? undefined,
    })
  }
  if (config.mode !== 'sqlite') return openMemoryStorage()
  return sqlite.openSqliteStorage({
    directory: storageDirectory({ clusterId, name, persistenceConfig: config }),
    filename: config.sqliteFilename,
    node: name,
    synchronous: config.sqliteSynchronous,
    writeAheadLog: config.sqliteWal,
  })
}

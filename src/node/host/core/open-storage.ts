/**
 * Opens the storage that a node's settings configure. Most nodes have none and never load this
 * file.
 */

import { storageDirectory } from '../../../cluster/persistence/index.ts'
import { hasLastingName, type Settings } from '../../../core/settings/index.ts'
import { openMemoryStorage, type QueueStorage } from '../../../jobs/storage/index.ts'
import { openPostgresStorage, openSqliteStorage } from '../../storage/index.ts'
import type { DatabaseWait } from './database-wait.ts'

export function openStorage(settings: Settings, wait: DatabaseWait): QueueStorage | undefined {
  const { clusterId, databaseUrl, name, persistenceConfig: config } = settings
  if (config === null) return undefined
  if (config.mode === 'postgres') {
    const place = { url: config.postgresUrl ?? '', cluster: clusterId, node: name }
    return openPostgresStorage({
      ...place,
      wait,
      isReplica: databaseUrl !== null,
      isEphemeral: !hasLastingName(settings),
      connectionsMax: settings.databaseConnectionsMax ?? undefined,
    })
  }
  if (config.mode !== 'sqlite') return openMemoryStorage()
  return openSqliteStorage({
    directory: storageDirectory({ clusterId, name, persistenceConfig: config }),
    filename: config.sqliteFilename,
    node: name,
    synchronous: config.sqliteSynchronous,
    writeAheadLog: config.sqliteWal,
  })
}

/**
 * The storage of a passive node. It writes no heartbeat, enters no epoch and migrates nothing. The
 * node's own keys and logs are in memory, and its writes to the keys of the replicas are dropped.
 * So only an operator's explicit action changes the database.
 */

import { randomUUID } from 'node:crypto'
import { failureOf, StorageError } from '../../../core/storage/errors.ts'
import type { KeyValueStore } from '../../../core/storage/key-value-store.ts'
import { Blockers } from '../../../core/storage/postgres/blockers.ts'
import { Database } from '../../../core/storage/postgres/database.ts'
import { Epochs } from '../../../core/storage/postgres/epochs.ts'
import { IntervalClaims } from '../../../core/storage/postgres/interval-claims.ts'
import { LeaseTable } from '../../../core/storage/postgres/leases.ts'
import { sqlStateOf } from '../../../core/storage/postgres/postgres-error.ts'
import type { Query } from '../../../core/storage/postgres/query.ts'
import { clusterHome, ReplicaTable } from '../../../core/storage/postgres/replicas.ts'
import { SettingTable } from '../../../core/storage/postgres/shared-settings.ts'
import { DatabaseStatistics } from '../../../core/storage/postgres/statistics.ts'
import type { Promised } from '../../../core/storage/promised.ts'
import { openMemoryStorage } from '../../../jobs/storage/index.ts'
import { PostgresQueueTables } from '../../../jobs/storage/postgres/queues.ts'
import { Wakes } from '../../../jobs/storage/postgres/wakes.ts'
import type { PostgresQueueStorage } from '../../../jobs/storage/queue-storage.ts'
import { COMMAND_LINE, commandLineError } from './database-survey.ts'
import { poolReading, sharedPairsIn } from './storage.ts'

export interface PassiveStorageOptions {
  readonly url: string
  readonly cluster: string
  /** If this is given, the server refuses all writes, and the errors have it as their reason. */
  readonly readOnlyBecause: string | undefined
}

const CONNECTIONS = 4
const READ_ONLY_TRANSACTION = '25006'

/** The schema must have passed `surveyDatabase`. Rejects with `StorageError`. */
export async function openPassiveStorage(
  options: PassiveStorageOptions,
): Promise<PostgresQueueStorage> {
  const { cluster, readOnlyBecause, url } = options
  const database = new Database({
    url,
    node: COMMAND_LINE,
    connectionsMax: CONNECTIONS,
    isReadOnly: readOnlyBecause !== undefined,
    onListening() {},
  })
  const blockers = new Blockers(database)
  const statements = new PassiveStatements(database, readOnlyBecause)
  const { query } = statements
  const owner = randomUUID()
  const wakes = new Wakes(owner, query)
  const tables = { query, cluster, owner, wakes, node: () => COMMAND_LINE, isPassive: true }
  const shared = new PostgresQueueTables(tables)
  const { watches } = shared
  const epochs = new Epochs({ query, watches, cluster, migrations: [], migrate: async () => {} })
  const { keys, logs } = openMemoryStorage()
  let isClosed = false
  async function close(): Promise<void> {
    isClosed = true
    wakes.close()
    await database.close()
  }
  const found = await database
    .open()
    .then(() => shared.list())
    .catch(async (error: unknown) => {
      await close()
      throw commandLineError(error, database.place)
    })
  return {
    passive: { readOnlyBecause },
    keys,
    logs,
    isDurable: false,
    cluster: { keys: withoutWrites(shared.clusterKeys), logs, isDurable: true },
    shared,
    watches,
    clusterKeys: shared.clusterKeys,
    replicas: new ReplicaTable(tables),
    leases: new LeaseTable(query, cluster, epochs),
    settings: new SettingTable(query, cluster, epochs),
    statistics: new DatabaseStatistics(database, new IntervalClaims(query, 'statistics', cluster)),
    ...sharedPairsIn(clusterHome(cluster), query),
    identify() {},
    found,
    get outage() {
      return statements.outage
    },
    lastingLock: () => (isClosed ? undefined : blockers.lastingLock()),
    pool: () => poolReading(database),
    place: database.place,
    remarks: [],
    opened: Promise.resolve(),
    close,
  }
}

/** Runs the statements. Without heartbeats, only their failures show an outage. */
class PassiveStatements {
  readonly #database: Database
  readonly #readOnlyBecause: string | undefined
  outage: string | undefined

  constructor(database: Database, readOnlyBecause: string | undefined) {
    this.#database = database
    this.#readOnlyBecause = readOnlyBecause
  }

  readonly query: Query = async <Row>(sql: string, values: readonly unknown[] = []) => {
    try {
      const rows = await this.#database.query<Row>(sql, values)
      this.outage = undefined
      return rows
    } catch (cause) {
      const error = this.#explain(cause)
      if (error instanceof StorageError && error.code === 'storage_unavailable')
        this.outage = failureOf(error).message
      throw error
    }
  }

  #explain(cause: unknown): unknown {
    const reason = this.#readOnlyBecause
    if (reason !== undefined && sqlStateOf(cause) === READ_ONLY_TRANSACTION)
      return new StorageError('storage_not_writable', reason, { cause })
    return commandLineError(cause, this.#database.place)
  }
}

function withoutWrites(keys: Promised<KeyValueStore>): Promised<KeyValueStore> {
  return { ...keys, put: async () => {}, remove: async () => false }
}

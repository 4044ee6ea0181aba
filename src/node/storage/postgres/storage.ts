/**
 * PostgreSQL storage for nodes on several machines. Each node has its own keys and logs in the
 * database, and the nodes of a cluster share its queues.
 */

import { randomUUID } from 'node:crypto'
import type { LogScope } from '../../../core/base/index.ts'
import { Blockers } from '../../../core/storage/postgres/blockers.ts'
import type { PostgresConnection } from '../../../core/storage/postgres/connection.ts'
import type { Urgency } from '../../../core/storage/postgres/connection-pool.ts'
import { Database } from '../../../core/storage/postgres/database.ts'
import { Epochs } from '../../../core/storage/postgres/epochs.ts'
import { IntervalClaims } from '../../../core/storage/postgres/interval-claims.ts'
import { LeaseTable } from '../../../core/storage/postgres/leases.ts'
import { createLogTables } from '../../../core/storage/postgres/logs.ts'
import { changesOfPairs, createPairTables } from '../../../core/storage/postgres/pairs.ts'
import { PollWatches } from '../../../core/storage/postgres/poll-watches.ts'
import { asStorageError, isOutage } from '../../../core/storage/postgres/postgres-error.ts'
import type { Query } from '../../../core/storage/postgres/query.ts'
import { RecentRecords } from '../../../core/storage/postgres/recent-records.ts'
import { clusterHome, ReplicaTable, replicaHome } from '../../../core/storage/postgres/replicas.ts'
import { SharedPairs } from '../../../core/storage/postgres/shared-pairs.ts'
import { SettingTable } from '../../../core/storage/postgres/shared-settings.ts'
import { DatabaseStatistics } from '../../../core/storage/postgres/statistics.ts'
import type { StorageRemark } from '../../../core/storage/storage.ts'
import { MpregError } from '../../../core/wire/index.ts'
import type { PostgresQueueState } from '../../../jobs/storage/postgres/queue-store-types.ts'
import { PostgresQueueTables } from '../../../jobs/storage/postgres/queues.ts'
import { Wakes } from '../../../jobs/storage/postgres/wakes.ts'
import type { PostgresQueueStorage } from '../../../jobs/storage/queue-storage.ts'
import { Heartbeats } from './heartbeats.ts'
import { MIGRATIONS } from './migrations/all.ts'
import { Presence } from './presence.ts'
import { migrate } from './schema.ts'

const NUMBERS = MIGRATIONS.map(({ number }) => number)

export interface PostgresOptions {
  /** `postgres://user:password@host:port/database` */
  readonly url: string
  readonly cluster: string
  /** The node's name, by which it finds its state again after a restart. */
  readonly node: string
  /** If true, the node's own keys and logs last for this run only, whatever its name is. */
  readonly isEphemeral?: boolean
  /** If true, the storage also has the keys and logs that the replicas of a cluster share. */
  readonly isReplica?: boolean
  /** If omitted, the node takes its share of the connections that the server admits. */
  readonly connectionsMax?: number | undefined
  /** Set by a worker that is no node. It is told of each statement. */
  readonly worker?: { watch<T>(statement: Promise<T>): Promise<T> }
  /** If true, it has one connection, no notifications and no heartbeat until `activate`. */
  readonly isDormant?: boolean | undefined
  /** Gets the unexpected errors of periodic checks. */
  readonly log?: LogScope | undefined
  /** It can refuse the database, by rejecting, before anything is written. */
  readonly beforeMigration?: (query: Query) => Promise<void>
  /** Decides whether to try again if the database is down at the start. */
  readonly wait?: { pause(failure: unknown): Promise<boolean> }
}

export interface OpenedPostgresStorage extends PostgresQueueStorage {
  /** Makes a dormant storage fit for deliveries. Call it after `opened` has resolved. */
  activate(): Promise<void>
}

export function openPostgresStorage(options: PostgresOptions): OpenedPostgresStorage {
  const { cluster, connectionsMax, isDormant, isEphemeral = false, node, url, worker } = options
  const onListening = ({ client }: PostgresConnection): void => wakes.listenOn(client)
  const database = new Database({ url, node, connectionsMax, isSingle: isDormant, onListening })
  const { place } = database
  const owner = randomUUID()
  let found: readonly PostgresQueueState[] = []
  let isOpen = false
  let isClosed = false
  let nodeId = node
  const remarks: StorageRemark[] = []
  const blockers = new Blockers(database)
  const askIn = (urgency: Urgency): Query => queryIn(urgency, database, blockers)

  const whenOpen =
    (ask: Query): Query =>
    (sql, values) =>
      isOpen ? ask(sql, values) : opened.then(() => ask(sql, values))
  const ask = askIn('work')
  const query = whenOpen(worker ? (sql, values) => worker.watch(ask(sql, values)) : ask)

  async function open(): Promise<void> {
    try {
      remarks.push(...(await connect(database, options)))
      if (!isDormant) await presence.start()
      found = await new PostgresQueueTables({ ...tables, query: ask }).list()
    } catch (error) {
      isClosed = true
      await presence.stop()
      wakes.close()
      await database.close()
      throw error instanceof MpregError ? error : asStorageError(error, place)
    }
    isOpen = true
  }

  const wakes = new Wakes(owner, ask)
  const heartbeats = heartbeatsOf(database, wakes, askIn, () => nodeId)
  const migrateAgain = () =>
    database.withConnection(({ client }) => migrate(client, place, { isRestored: true }))
  const watches = new PollWatches(options.log)
  const tables = { query, cluster, owner, wakes, watches, node: () => nodeId }
  const epochs = new Epochs({ ...tables, query: ask, migrations: NUMBERS, migrate: migrateAgain })
  const presence = new Presence(database, epochs, heartbeats)
  const shared = new PostgresQueueTables({ ...tables, revokesLeases: worker !== undefined })
  heartbeats.onBeat = (nowMs) => {
    shared.leases.heartbeatMs = nowMs
  }
  epochs.onRestored(() => shared.cursors.forget())
  const opened = open()
  opened.catch(() => {})

  return {
    ...stateIn(isEphemeral ? replicaHome(cluster, owner) : namedHome(options), query),
    isDurable: !isEphemeral,
    shared,
    watches,
    clusterKeys: shared.clusterKeys,
    replicas: new ReplicaTable(tables),
    leases: new LeaseTable(whenOpen(askIn('lease')), cluster, epochs),
    settings: new SettingTable(query, cluster, epochs),
    statistics: new DatabaseStatistics(database, new IntervalClaims(query, 'statistics', cluster)),
    ...sharedPairsIn(clusterHome(cluster), query),
    identify(id) {
      nodeId = id
    },
    get found() {
      return found
    },
    get outage() {
      return heartbeats.outage
    },
    lastingLock: () => (isClosed ? undefined : blockers.lastingLock()),
    pool: () => poolReading(database),
    place,
    remarks,
    ...(options.isReplica === true && { cluster: stateIn(clusterHome(cluster), query) }),
    onRestored: (listener) => epochs.onRestored(listener),
    opened,
    activate: () => presence.start(),
    async close() {
      await opened.catch(() => {})
      if (isClosed) return
      await presence.stop()
      wakes.close()
      await (worker ? heartbeats.erase() : heartbeats.leave())
      isClosed = true
      await database.close()
    },
  }
}

async function connect(
  database: Database,
  { beforeMigration, wait }: PostgresOptions,
): Promise<StorageRemark[]> {
  for (const { place } = database; ; await database.close()) {
    try {
      await database.open()
      await beforeMigration?.((sql, values = []) => database.query(sql, values))
      const remarks = await database.withConnection((one) => prepareDatabase(one, place))
      for (const text of database.warnings) remarks.push({ level: 'warn', text })
      return remarks
    } catch (error) {
      if (!isOutage(error) || !(await wait?.pause(asStorageError(error, place)))) throw error
    }
  }
}

function heartbeatsOf(
  database: Database,
  wakes: Wakes,
  askIn: (urgency: Urgency) => Query,
  node: () => string,
): Heartbeats {
  const heartbeats = new Heartbeats(askIn('work'), {
    owner: wakes.owner,
    place: database.place,
    node,
    reserved: askIn('heartbeat'),
    onOthers(owners, isSteady) {
      // Nodes that start together do not know of each other yet, so each begins with the least.
      if (isSteady || database.nodes !== undefined) database.nodes = 1 + owners.length
      wakes.setOthers(owners)
    },
    onCutOff: () => wakes.sayCutOff(),
  })
  wakes.onCutOff = (owner) => heartbeats.relay(owner)
  return heartbeats
}

function namedHome({ cluster, node }: PostgresOptions): string {
  return `${encodeURIComponent(cluster)}/${encodeURIComponent(node)}/`
}

/** Returns the keys and logs whose names begin with `home`. */
function stateIn(home: string, query: Query): NonNullable<PostgresQueueStorage['cluster']> {
  const [keys, logs] = [createPairTables(query, home), createLogTables(query, home)]
  return { keys, logs, isDurable: true }
}

export function sharedPairsIn(home: string, query: Query) {
  const sharedPairs = (namespace: string) => new SharedPairs(query, home + namespace)
  const workerCalls = new RecentRecords(query, `${home}worker_calls`)
  const [workerAlerts, workerHistory] = [
    sharedPairs('worker_alerts'),
    sharedPairs('worker_history'),
  ]
  const changesOfKeys = (namespace: string) => changesOfPairs(home + namespace)
  return { changesOfKeys, sharedPairs, workerAlerts, workerCalls, workerHistory }
}

export function poolReading(database: Database): ReturnType<PostgresQueueStorage['pool']> {
  const { connectionsMax: limit, connectionsUsed: used } = database
  return { resource: 'database_pool', used, limit, setting: 'database_connections_max' }
}

/** Returns a function that runs statements, and turns their errors into those of the storage. */
function queryIn(urgency: Urgency, database: Database, blockers: Blockers): Query {
  return async <Row>(sql: string, values: readonly unknown[] = []) => {
    try {
      return await database.query<Row>(sql, values, urgency)
    } catch (error) {
      throw (await blockers.explain(error)) ?? asStorageError(error, database.place)
    }
  }
}

/**
 * Creates the tables, or migrates those of an earlier release.
 * @returns The remarks that the node should log.
 */
async function prepareDatabase(
  { client, encoding, isDirect, replicationRole }: PostgresConnection,
  place: string,
): Promise<StorageRemark[]> {
  await migrate(client, place)
  const remarks: StorageRemark[] = []
  if (!['UTF8', 'SQL_ASCII'].includes(encoding)) {
    const text = `${place} has the encoding ${encoding}, so messages and results with other characters cannot be stored, and their jobs run again: use a database with the encoding UTF8`
    remarks.push({ level: 'warn', text })
  }
  if (replicationRole === 'replica') {
    const text = `${place} has session_replication_role=replica for this user, which turns off the triggers that jobs and workflows need: reset that setting`
    remarks.push({ level: 'warn', text })
  }
  if (!isDirect) {
    const text = `${place} is behind a pooler or proxy, so this node keeps no state in its sessions, and polls for the messages of nodes to which it has no link`
    remarks.push({ level: 'info', text })
  }
  return remarks
}

/**
 * PostgreSQL storage for nodes on several machines. Each node has its own keys and logs in the
 * database, and the nodes of a cluster share its queues.
 */
import { randomUUID } from 'node:crypto'
import { storageClosed } from '../errors.ts'
import type { SharedStorage, StorageRemark } from '../storage.ts'
import { Blockers } from './blockers.ts'
import { CONNECTIONS_MAX, type Connections, encryptionRemark } from './connections.ts'
import { Database } from './database.ts'
import { Heartbeats } from './heartbeats.ts'
import { LeaseTable } from './leases.ts'
import { createLogTables } from './logs.ts'
import { createPairTables } from './pairs.ts'
import { sharedError } from './postgres-error.ts'
import type { Query } from './query.ts'
import { PostgresQueueTables } from './queues.ts'
import { ReplicaTable, replicaHome } from './replicas.ts'
import { migrate } from './schema.ts'
import type { SharedQueueState } from './shared-queue-store.ts'
import { SettingTable } from './shared-settings.ts'
import { createWakes } from './wakes.ts'

export interface PostgresOptions {
  /** `postgres://user:password@host:port/database` */
  readonly url: string
  readonly cluster: string
  /** The node's name, by which it finds its state again after a restart. */
  readonly node: string
  /** If true, the node's own keys and logs last for this run only, whatever its name is. */
  readonly isEphemeral?: boolean
}

export function openPostgresStorage(options: PostgresOptions): SharedStorage {
  const { cluster, isEphemeral = false, node, url } = options
  const database = new Database(url, node, () => wakes.disconnect())
  const { place } = database
  const owner = randomUUID()
  const named = `${encodeURIComponent(cluster)}/${encodeURIComponent(node)}/`
  const home = isEphemeral ? replicaHome(cluster, owner) : named
  let found: readonly SharedQueueState[] = []
  let isClosed = false
  let nodeId = node
  const remarks: StorageRemark[] = []
  const blockers = new Blockers(database)

  const ask: Query = async <Row>(sql: string, values: readonly unknown[] = []) => {
    if (isClosed) throw storageClosed()
    try {
      return await database.query<Row>(sql, values)
    } catch (error) {
      throw (await blockers.explain(error)) ?? sharedError(error, place)
    }
  }
  const query: Query = async <Row>(sql: string, values?: readonly unknown[]) => {
    await opened
    return ask<Row>(sql, values)
  }

  async function open(): Promise<void> {
    try {
      remarks.push(...(await prepareDatabase(await database.open(), url, place)))
      await heartbeats.beat()
      found = await new PostgresQueueTables({ ...tables, query: ask }).list()
    } catch (error) {
      isClosed = true
      wakes.close()
      await database.close()
      throw sharedError(error, place)
    }
    heartbeats.start()
  }

  const wakes = createWakes({
    owner,
    connect: () => database.session(),
    notify: (channel, texts) =>
      ask('SELECT pg_notify($1, text) FROM unnest($2::text[]) AS text', [channel, texts]),
  })
  const heartbeats = new Heartbeats(ask, wakes, { owner, place, node: () => nodeId })
  const tables = { query, cluster, owner, wakes, node: () => nodeId }
  const opened = open()
  opened.catch(() => {})

  return {
    keys: createPairTables(query, home),
    logs: createLogTables(query, home),
    shared: new PostgresQueueTables(tables),
    replicas: new ReplicaTable(tables),
    leases: new LeaseTable(query, cluster),
    settings: new SettingTable(query, cluster),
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
    pool: () => ({
      resource: 'database_pool',
      used: database.connectionsUsed,
      limit: CONNECTIONS_MAX,
    }),
    place,
    remarks,
    isDurable: true,
    opened,
    async close() {
      await opened.catch(() => {})
      if (isClosed) return
      heartbeats.stop()
      wakes.close()
      await heartbeats.leave()
      isClosed = true
      await database.close()
    },
  }
}

/**
 * Creates the tables, or migrates those of an earlier release.
 * @returns The remarks that the node should log.
 */
async function prepareDatabase(
  connections: Connections,
  url: string,
  place: string,
): Promise<StorageRemark[]> {
  const client = await connections.connect()
  try {
    await migrate(client, place)
  } finally {
    client.release()
  }
  const remarks: StorageRemark[] = []
  const unencrypted = encryptionRemark(connections.transport, url)
  if (unencrypted !== undefined) remarks.push({ level: 'warn', text: unencrypted })
  if (!connections.hasSessions) {
    const text = `${place} is behind a pooler in transaction mode: this node polls for the messages that other nodes send`
    remarks.push({ level: 'info', text })
  }
  return remarks
}

/**
 * Storage in PostgreSQL, for nodes on several machines: each has keys and logs of its own there,
 * and the queues of their cluster in common.
 */
import { randomUUID } from 'node:crypto'
import type { Pool } from 'pg'
import { storageClosed } from '../errors.ts'
import type { SharedStorage, StorageRemark } from '../storage.ts'
import { Blockers } from './blockers.ts'
import { CONNECTIONS_MAX, createPool, encryptionRemark } from './connections.ts'
import { Heartbeats } from './heartbeats.ts'
import { createLogTables } from './logs.ts'
import { createPairTables } from './pairs.ts'
import { sharedError } from './postgres-error.ts'
import type { Query } from './query.ts'
import { PostgresQueueTables } from './queues.ts'
import { migrate } from './schema.ts'
import type { SharedQueueState } from './shared-queue-store.ts'
import { createWakes } from './wakes.ts'

export interface PostgresOptions {
  /** `postgres://user:password@host:port/database` */
  readonly url: string
  readonly cluster: string
  /** Name of the node, under which it finds its state again. */
  readonly node: string
}

export function openPostgresStorage({ cluster, node, url }: PostgresOptions): SharedStorage {
  const { host, pathname } = new URL(url)
  const place = `PostgreSQL at ${host}${pathname}`
  const home = `${encodeURIComponent(cluster)}/${encodeURIComponent(node)}/`
  const owner = randomUUID()
  let pool: Pool | undefined
  let found: readonly SharedQueueState[] = []
  let isClosed = false
  let nodeId = node
  const remarks: StorageRemark[] = []
  const nameOf = statementNames()
  const blockers = new Blockers(url, node, place)

  const ask: Query = async <Row>(sql: string, values: readonly unknown[] = []) => {
    if (isClosed || pool === undefined) throw storageClosed()
    try {
      return (await pool.query<Row>({ name: nameOf(sql), text: sql, values: [...values] })).rows
    } catch (error) {
      throw (await blockers.explain(error)) ?? sharedError(error, place)
    }
  }
  const query: Query = async <Row>(sql: string, values?: readonly unknown[]) => {
    await opened
    return ask<Row>(sql, values)
  }

  async function open(): Promise<void> {
    const made = await createPool(url, node)
    pool = made
    try {
      remarks.push(...(await prepareDatabase(made, url, place)))
      await heartbeats.beat()
      found = await new PostgresQueueTables({ ...tables, query: ask }).list()
    } catch (error) {
      isClosed = true
      wakes.close()
      await made.end()
      throw sharedError(error, place)
    }
    heartbeats.start()
  }

  const wakes = createWakes({
    owner,
    async connect() {
      if (pool === undefined) throw storageClosed()
      return pool.connect()
    },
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
      used: pool === undefined ? 0 : pool.totalCount - pool.idleCount + pool.waitingCount,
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
      await pool?.end()
    },
  }
}

/**
 * Creates the tables, or brings those of an earlier release up to date.
 * @returns what the node should log
 */
async function prepareDatabase(pool: Pool, url: string, place: string): Promise<StorageRemark[]> {
  const client = await pool.connect()
  try {
    await migrate(client, place)
    const remark = encryptionRemark(client, url)
    return remark === undefined ? [] : [{ level: 'warn', text: remark }]
  } finally {
    client.release()
  }
}

/** The server plans a statement that has a name once for each connection. */
function statementNames(): (sql: string) => string {
  const names = new Map<string, string>()
  return (sql) => {
    const name = names.get(sql) ?? `mpreg_${names.size}`
    names.set(sql, name)
    return name
  }
}

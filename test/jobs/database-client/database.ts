/** A PostgreSQL server for one test file, and what its tests connect to it. */
import { Pool } from 'pg'
import { afterAll, beforeAll, onTestFinished } from 'vitest'
import { createNode, type Node, type SettingsInput } from '../../../src/node/app/index.ts'
import { connect, type DatabaseClient, type DatabaseClientOptions } from '../../../src/postgres.ts'
import { createPostgresServer, type PostgresServer } from '../../node/storage/postgres-server.ts'

export interface TestDatabase {
  readonly server: PostgresServer
  readonly url: string
  /** A node that runs until the last test has ended. */
  readonly node: Node
  sql<Row>(text: string, values?: unknown[]): Promise<Row[]>
  /** Returns the URL of a new, empty database. */
  another(): Promise<string>
}

export async function startNode(
  databaseUrl: string,
  more: SettingsInput = {},
  options?: Parameters<typeof createNode>[1],
): Promise<Node> {
  const quiet = { host: '127.0.0.1', port: 0, monitoringEnabled: false }
  const node = await createNode({ ...quiet, logLevel: 'CRITICAL', databaseUrl, ...more }, options)
  await node.start()
  return node
}

export function useDatabase(): TestDatabase {
  let server: PostgresServer
  let node: Node
  let admin: Pool
  let databases = 0
  beforeAll(async () => {
    server = await createPostgresServer()
    await server.start()
    node = await startNode(server.url)
    admin = new Pool({ connectionString: server.url }).on('error', () => {})
  })
  afterAll(async () => {
    await admin?.end()
    await node?.stop()
    await server?.dispose()
  })
  return {
    get server() {
      return server
    },
    get url() {
      return server.url
    },
    get node() {
      return node
    },
    sql: async <Row>(text: string, values?: unknown[]) =>
      (await admin.query<Row>(text, values)).rows,
    async another() {
      const name = `other_${++databases}`
      await admin.query(`CREATE DATABASE ${name}`)
      return new URL(`/${name}`, server.url).href
    },
  }
}

/** The client is closed when the test ends. */
export async function clientOf(target: string | DatabaseClientOptions): Promise<DatabaseClient> {
  const client = await connect(target)
  onTestFinished(() => client.close())
  return client
}

/** The pool has one connection, and is closed when the test ends. */
export function poolOf(connectionString: string): Pool {
  const pool = new Pool({ connectionString, max: 1 }).on('error', () => {})
  onTestFinished(() => pool.end())
  return pool
}

/** Runs `work` in a transaction of `pg`, which commits unless `work` rejects. */
export async function inTransaction<T>(
  pool: Pool,
  work: (transaction: Awaited<ReturnType<Pool['connect']>>) => Promise<T>,
): Promise<T> {
  const transaction = await pool.connect()
  try {
    await transaction.query('BEGIN')
    const result = await work(transaction)
    await transaction.query('COMMIT')
    return result
  } catch (error) {
    await transaction.query('ROLLBACK')
    throw error
  } finally {
    transaction.release()
  }
}

let names = 0

export function newName(): string {
  return `name${++names}`
}

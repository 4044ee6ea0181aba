/**
 * One PostgreSQL server for all tests of a run. Vitest calls `setup` before the first of them.
 *
 * A test needs its own server from postgres-server.ts if it stops the server, changes its settings
 * or roles, keeps a transaction open for long, or looks at the sessions and locks of all databases.
 */
import { randomUUID } from 'node:crypto'
import { Client } from 'pg'
import { createPostgresServer, isPostgresInstalled } from './postgres-server.ts'

const SERVER_URL = 'MPREG_TEST_POSTGRES_URL'

export interface TestDatabase {
  readonly url: string
  /** Deletes the database, which breaks its connections. */
  dispose(): Promise<void>
}

export async function createDatabase(): Promise<TestDatabase> {
  const serverUrl = process.env[SERVER_URL]
  if (serverUrl === undefined)
    throw new Error('PostgreSQL is not installed, or this file is no system test and no long test')
  const name = `test_${randomUUID().replaceAll('-', '')}`
  await runStatement(serverUrl, `CREATE DATABASE ${name}`)
  return {
    url: new URL(`/${name}`, serverUrl).href,
    dispose: () => runStatement(serverUrl, `DROP DATABASE ${name} WITH (FORCE)`),
  }
}

/** Starts the server, whose URL the workers inherit. Returns the function that stops it. */
export async function setup(): Promise<(() => Promise<void>) | undefined> {
  // Each project calls this, and so does a run that a test starts.
  if (!isPostgresInstalled || SERVER_URL in process.env) return undefined
  const server = await createPostgresServer({ settings: ['max_connections=1000'] })
  await server.start()
  process.env[SERVER_URL] = server.url
  return () => server.dispose()
}

async function runStatement(connectionString: string, sql: string): Promise<void> {
  const client = new Client({ connectionString })
  await client.connect()
  await client.query(sql).finally(() => client.end())
}

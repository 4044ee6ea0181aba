/** Real servers whose data a test can save and put back, in the ways that operators do. */
import { execFile, execFileSync } from 'node:child_process'
import { renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { Client, Pool } from 'pg'
import type { TestContext } from 'vitest'
import { createNode, type Node } from '../../../src/index.ts'
import { MIGRATIONS } from '../../../src/node/storage/postgres/migrations/all.ts'
import { migrate } from '../../../src/node/storage/postgres/schema.ts'
import { createPostgresServer, type PostgresServer } from '../storage/postgres-server.ts'

export const PATIENCE = { timeout: 90_000, interval: 100 }

export async function startServer({ onTestFinished }: TestContext): Promise<PostgresServer> {
  const server = await createPostgresServer()
  onTestFinished(() => server.dispose())
  await server.start()
  return server
}

export async function startReplica(
  { onTestFinished }: TestContext,
  databaseUrl: string,
  prepare: (node: Node) => void = () => {},
): Promise<Node> {
  const quiet = {
    host: '127.0.0.1',
    port: 0,
    logLevel: 'CRITICAL',
    monitoringEnabled: false,
  } as const
  const node = await createNode({ ...quiet, databaseUrl })
  onTestFinished(() => node.stop())
  prepare(node)
  await node.start()
  return node
}

export async function sql<Row>(url: string, text: string): Promise<Row[]> {
  const pool = new Pool({ connectionString: url })
  try {
    return (await pool.query<Row>(text)).rows
  } finally {
    await pool.end()
  }
}

/** Creates a schema that has jobs and replicas, but no epochs and no columns for a job's facts. */
export async function createEarlierSchema(url: string): Promise<void> {
  const client = new Client({ connectionString: url })
  await client.connect()
  const migrations = MIGRATIONS.filter(({ number }) => number <= 50)
  await migrate(client, 'the database', { migrations }).finally(() => client.end())
}

/** Runs a program of PostgreSQL. A restore that loses a deadlock is repeated, as the guide says. */
export async function run(
  server: PostgresServer,
  program: string,
  ...args: string[]
): Promise<void> {
  try {
    await promisify(execFile)(join(server.programs, program), args)
  } catch (error) {
    if (!String(error).includes('deadlock detected')) throw error
    await run(server, program, ...args)
  }
}

/** Saves the schema as the guide does, and returns the function that restores it to a URL. */
export async function dump(server: PostgresServer, url: string) {
  const file = join(server.folder, 'mpreg.sql')
  await run(server, 'pg_dump', '--schema=mpreg', `--file=${file}`, url)
  const drop = '--command=DROP SCHEMA IF EXISTS mpreg CASCADE'
  return (to = url) =>
    run(server, 'psql', '-X1', '--set=ON_ERROR_STOP=1', drop, `--file=${file}`, to)
}

/** Returns the function that replaces the server's data with a base backup, and starts it. */
export async function baseBackup(server: PostgresServer, ...options: string[]) {
  const copy = join(server.folder, 'copy')
  await run(server, 'pg_basebackup', '-D', copy, '-c', 'fast', '-N', '-d', server.url, ...options)
  execFileSync('chown', ['-R', `--reference=${server.folder}`, copy])
  return () => replaceData(server, copy)
}

/** Copies the data of a server that was shut down cleanly, and starts that server again. */
export async function coldCopy(server: PostgresServer) {
  const copy = join(server.folder, 'copy')
  await server.stop('SIGINT')
  execFileSync('cp', ['-a', join(server.folder, 'data'), copy])
  await server.start()
  return () => replaceData(server, copy)
}

async function replaceData(server: PostgresServer, copy: string): Promise<void> {
  const data = join(server.folder, 'data')
  await server.stop()
  rmSync(data, { recursive: true })
  renameSync(copy, data)
  await server.start()
}

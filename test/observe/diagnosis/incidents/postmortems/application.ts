/**
 * The application that the incidents of this set share. It uses `pg`, `fetch` and `node:http`
 * directly, and adds no measurements of its own.
 */
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { Pool, type Queries } from 'pg'
import type { Node } from '../../../../../src/node/app/index.ts'
import { web } from '../causes/replicas.ts'
import { ERROR_RATE_ALERT, LATENCY_ALERT, THROUGHPUT_ALERT } from '../harness/judge.ts'
import { GRACEFUL, work } from '../harness/parts.ts'
import type { ProgramPlan, Role, Scenario } from '../harness/scenario.ts'

export const ALERTS = [ERROR_RATE_ALERT, LATENCY_ALERT, THROUGHPUT_ALERT] as const

/** Returns two replicas on PostgreSQL. Both also serve `home`, which no fault affects. */
export function application(
  start: (node: Node, role: Role) => unknown,
): Pick<Scenario, 'nodes' | 'settings' | 'storage'> {
  const plan = { setUp: (node: Node) => node.register('home', () => work(5)), started: start }
  return {
    storage: 'replicas',
    settings: { ...GRACEFUL, host: '127.0.0.1' },
    nodes: { 'app-1': plan, 'app-2': plan },
  }
}

/** Calls `home`, and each of these functions at its rate. */
export function users(rates: Readonly<Record<string, number>>): ProgramPlan {
  return web({ home: 5, ...rates })
}

/** Opens the application's own pool. The first replica to get here runs `migration`. */
export async function openDatabase(node: Node, migration: string): Promise<Pool> {
  const connectionString = node.settings.databaseUrl
  if (connectionString === null) throw new Error('The node has no database URL')
  const pool = new Pool({ connectionString, max: 6, connectionTimeoutMillis: 5_000 })
  // An idle connection reports an error when the database is removed after the run.
  pool.on('error', () => {})
  await inTransaction(pool, async (db) => {
    await db.query('SELECT pg_advisory_xact_lock(1)')
    await db.query('CREATE TABLE IF NOT EXISTS app_migrations (no int PRIMARY KEY)')
    const { rows } = await db.query(
      'INSERT INTO app_migrations VALUES (1) ON CONFLICT DO NOTHING RETURNING no',
    )
    if (rows.length > 0) await db.query(migration)
  })
  return pool
}

export async function inTransaction(
  pool: Pool,
  body: (db: Queries) => Promise<void>,
): Promise<void> {
  const db = await pool.connect()
  try {
    await db.query('BEGIN')
    await body(db)
    await db.query('COMMIT')
  } catch (error) {
    await db.query('ROLLBACK')
    throw error
  } finally {
    db.release()
  }
}

/** Runs a statement from outside the fabric when the fault begins. */
export function statementOnFault(sql: string): ProgramPlan {
  return {
    run(role) {
      role.onFault(async () => {
        const pool = new Pool({ connectionString: role.databaseUrl })
        await pool.query(sql)
        await pool.end()
      })
    },
  }
}

/** Serves another company's HTTP API, which calls `answer` after about 15 ms. */
export function provider(
  answer: (response: ServerResponse, role: Role, request: IncomingMessage) => unknown,
): ProgramPlan {
  return {
    async run(role) {
      const server = createServer((request, response) => {
        void work(15).then(() => answer(response, role, request))
      })
      server.keepAliveTimeout = 600_000
      await once(server.listen(role.httpPort, '127.0.0.1'), 'listening')
    },
  }
}

/** Delays a program until the provider listens, so that the warm-up has no failures. */
export function afterProvider(plan: ProgramPlan): ProgramPlan {
  return {
    async run(role) {
      while (!(await isListening(role.httpPort))) await sleep(100)
      await plan.run(role)
    },
  }
}

async function isListening(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1')
  try {
    await once(socket, 'connect')
    return true
  } catch {
    return false
  } finally {
    socket.destroy()
  }
}

export async function askProvider<Body>(role: Role, path: string): Promise<Body> {
  const response = await fetch(`http://127.0.0.1:${role.httpPort}${path}`)
  const text = await response.text()
  if (!response.ok) throw new Error(`Request failed with status code ${response.status}`)
  return JSON.parse(text)
}

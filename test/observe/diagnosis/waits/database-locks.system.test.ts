/**
 * What the nodes read about the sessions of a real PostgreSQL, as a user without special rights.
 */
import { Client } from 'pg'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { Database } from '../../../../src/core/storage/postgres/database.ts'
import { readLockQueues } from '../../../../src/core/storage/postgres/lock-queues.ts'
import type { Activity, WaitReport } from '../../../../src/core/telemetry/index.ts'
import { reportSessions } from '../../../../src/observe/recording/database-waits.ts'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../../../node/storage/postgres-server.ts'

const ignore = () => {}

describe.runIf(isPostgresNeeded)('the holder of a lock', { timeout: 60_000 }, () => {
  let server: PostgresServer
  let admin: Client
  let own: Client
  const clients: Client[] = []

  async function open(name: string, user?: string): Promise<Client> {
    const url = new URL(server.url)
    if (user !== undefined) Object.assign(url, { username: user, password: 'secret' })
    const client = new Client({ connectionString: `${url}`, application_name: name })
    clients.push(client.on('error', ignore))
    await client.connect()
    return client
  }

  beforeAll(async () => {
    server = await createPostgresServer({ settings: ['max_prepared_transactions=4'] })
    await server.start()
    admin = await open('admin')
    await admin.query("CREATE USER app PASSWORD 'secret'; CREATE USER reports PASSWORD 'secret'")
    own = await open('mpreg node', 'app')
  }, 120_000)

  afterAll(async () => {
    await server.dispose()
    await Promise.allSettled(clients.map((client) => client.end()))
  }, 120_000)

  /** Returns a migration of a new table, and what it waits for. */
  async function blocked(table: string, holder: Client, { before = '', after = '' }) {
    await admin.query(
      `CREATE TABLE ${table} (id int); ALTER TABLE ${table} OWNER TO app; GRANT SELECT ON ${table} TO reports`,
    )
    await holder.query(`BEGIN; TABLE ${table}; ${after}`)
    const migration = await open(`migrate-${table}`, 'app')
    const done = migration.query(`${before}ALTER TABLE ${table} ADD note text`)
    done.catch(ignore)
    const found: Activity[] = []
    const waiter = () => found.find(({ name }) => name === `migrate-${table}`)
    const database = { query: async (text: string) => (await own.query(text)).rows }
    const report = { add: (one: Activity) => found.push(one), relay: ignore }
    const look = async () => {
      found.length = 0
      const queues = await readLockQueues(database as unknown as Database)
      reportSessions(report as unknown as WaitReport, queues, 0)
      return waiter()
    }
    await expect.poll(look, { timeout: 30_000 }).toBeDefined()
    return { done, waiter: waiter(), end: found.find(({ id }) => id === waiter()?.waits[0]?.on) }
  }

  it.each([
    ['line', '-- AlterTable\n'],
    ['block', `/*\n  Warnings: ${'DELETE * '.repeat(40)}\n**/\n-- AlterTable\n`],
    ['transaction', 'BEGIN;\n/* a */ /* b */'],
  ])('blocks a statement that is named in spite of a %s before it', async (kind, before) => {
    const { end, waiter } = await blocked(`of_${kind}`, await open('bi', 'reports'), { before })
    expect(waiter?.text).toMatch(/^ALTER TABLE of migrate/)
    expect(end?.remedy).toContain('as user reports or one with the role pg_signal_backend')
  })

  it('can be ended only by a superuser if it is one', async () => {
    const { end } = await blocked('of_admin', await open('psql'), {})
    expect(end?.remedy).toContain('as a superuser')
  })

  it('is named by its user if a pooler has opened its session', async () => {
    const { end } = await blocked('of_pooler', await open('Supavisor', 'reports'), {})
    expect(end?.text).toMatch(/^a transaction of user reports through Supavisor/)
  })

  it('may be a prepared transaction, which the advice ends', async () => {
    const reports = await open('bi', 'reports')
    await reports.query("BEGIN; PREPARE TRANSACTION 'innocent'")
    const { done, end } = await blocked('of_xa', reports, { after: "PREPARE TRANSACTION 'it''s'" })
    expect(end?.text).toBe("the prepared transaction 'it''s' of user reports")
    await reports.query(/ROLLBACK PREPARED [^,]+/.exec(end?.remedy ?? '')?.[0] ?? 'none')
    await done
  })
})

/** The locks that migrations take, and how they treat the sessions of running nodes. */
import { Pool } from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { LAST_MIGRATION } from '../../../src/core/storage/postgres/schema-version.ts'
import { FUNCTIONS } from '../../../src/node/storage/postgres/functions/all.ts'
import { MIGRATIONS } from '../../../src/node/storage/postgres/migrations/all.ts'
import type { Migration } from '../../../src/node/storage/postgres/migrations/migration.ts'
import { migrate } from '../../../src/node/storage/postgres/schema.ts'
import { isPgBouncerNeeded, startPgBouncer } from './pgbouncer.ts'
import { createPostgresServer, isPostgresNeeded, type PostgresServer } from './postgres-server.ts'

const ALTER_TWO: Migration = {
  number: 901,
  name: "a test's",
  locks: { pair: 'ACCESS EXCLUSIVE', log: 'ACCESS EXCLUSIVE' },
  sql: 'ALTER TABLE mpreg.pair ADD added text; ALTER TABLE mpreg.log ADD added text -- The end.',
}

/** The modes of `pg_locks`, weakest first, with the mode that a migration declares for each. */
const DECLARED: Readonly<Record<string, string>> = {
  ShareUpdateExclusiveLock: 'SHARE UPDATE EXCLUSIVE',
  ShareLock: 'SHARE ROW EXCLUSIVE',
  ShareRowExclusiveLock: 'SHARE ROW EXCLUSIVE',
  ExclusiveLock: 'ACCESS EXCLUSIVE',
  AccessExclusiveLock: 'ACCESS EXCLUSIVE',
}

/**
 * Dropping a trigger takes a stronger lock than finding none. So before these migrations, the test
 * creates the triggers that the functions of an earlier release would have left.
 */
const LEFT_BEFORE: Readonly<Record<number, string>> = {
  142: `CREATE TRIGGER older_fork BEFORE UPDATE ON mpreg.job FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger();
    CREATE TRIGGER older_outcome BEFORE UPDATE ON mpreg.job_part FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger()`,
  [LAST_MIGRATION]: FUNCTIONS,
}

describe.runIf(isPostgresNeeded)('a migration', () => {
  let server: PostgresServer
  let databases = 0
  beforeAll(async () => {
    server = await createPostgresServer()
    await server.start()
  })
  afterAll(() => server.dispose())

  async function connect(connectionString: string) {
    const pool = new Pool({ connectionString })
    const client = await pool.connect()
    client.on('error', () => {})
    onTestFinished(() => {
      client.release(true)
      return pool.end()
    })
    return client
  }

  async function createDatabase(...settings: string[]): Promise<string> {
    const [admin, name] = [await connect(server.url), `locks${++databases}`]
    await admin.query(`CREATE DATABASE ${name}`)
    for (const setting of settings) await admin.query(`ALTER DATABASE ${name} SET ${setting}`)
    return server.url.replace(/postgres$/, name)
  }

  it('declares exactly the locks that it takes on the tables of earlier ones', async () => {
    const client = await connect(await createDatabase())
    await client.query('CREATE SCHEMA mpreg; CREATE TABLE mpreg.format (format integer NOT NULL)')
    for (const { locks = {}, number, sql } of MIGRATIONS) {
      const { rows: tables } = await client.query<{ oid: number }>(
        "SELECT oid FROM pg_class WHERE relnamespace = 'mpreg'::regnamespace AND relkind = 'r'",
      )
      await client.query(LEFT_BEFORE[number] ?? '')
      await client.query(`BEGIN; ${sql}`)
      const { rows } = await client.query<{ name: string; mode: string }>(
        `SELECT relname AS name, mode FROM pg_locks JOIN pg_class ON oid = relation
         WHERE pid = pg_backend_pid() AND relation = ANY ($1) AND mode = ANY ($2)
         ORDER BY array_position($2, mode)`,
        [tables.map(({ oid }) => oid), Object.keys(DECLARED)],
      )
      await client.query('COMMIT')
      const taken = Object.fromEntries(rows.map(({ mode, name }) => [name, DECLARED[mode]]))
      expect.soft(locks, `the locks of migration ${number}`).toEqual(taken)
    }
  })

  it('is applied once by twenty nodes that start together, and later blocks none', async () => {
    const url = await createDatabase()
    const [holder, ...nodes] = await Promise.all(Array.from({ length: 21 }, () => connect(url)))
    await Promise.all(nodes.map((node) => migrate(node, 'the database')))
    await holder?.query(`SELECT pg_advisory_lock(${0x4d505247})`)
    await Promise.all(nodes.map((node) => migrate(node, 'the database')))
  })

  const routes = ['directly', ...(isPgBouncerNeeded ? ['through PgBouncer'] : [])]
  it.each(routes)('never aborts a session that locks in the other order, %s', async (route) => {
    const url = await createDatabase("deadlock_timeout = '10ms'")
    await using pooler = route === 'directly' ? undefined : await startPgBouncer(url)
    const migrating = await connect(pooler?.url ?? url)
    await migrate(migrating, 'the database')
    let isMigrated = false
    const work = async (first: string, second: string) => {
      const node = await connect(url)
      while (!isMigrated) {
        await node.query(`BEGIN; SELECT FROM mpreg.${first}; SELECT pg_sleep(0.05);
          SELECT FROM mpreg.${second}; COMMIT`)
        await node.query('SELECT pg_sleep(random() / 10)')
      }
    }
    const migrateOften = async () => {
      for (let number = 901; number < 906; number++) {
        const sql = ALTER_TWO.sql.replaceAll('added', `added${number}`)
        await migrate(migrating, 'the database', { migrations: [{ ...ALTER_TWO, number, sql }] })
      }
    }
    const migrated = migrateOften().finally(() => {
      isMigrated = true
    })
    await Promise.all([work('log', 'pair'), work('pair', 'log'), migrated])
  })

  it('outlasts the timeouts of its role, and keeps waiting for a long transaction', async () => {
    const url = await createDatabase(
      "idle_in_transaction_session_timeout = '1ms'",
      "lock_timeout = '200ms'",
    )
    const [migrating, report] = [await connect(url), await connect(url)]
    await migrate(migrating, 'the database')
    const reported = report.query('SELECT pg_sleep(2), (SELECT count(*) FROM mpreg.pair)')
    const watcher = await connect(url)
    const holders = () =>
      watcher.query("SELECT FROM pg_locks WHERE relation = 'mpreg.pair'::regclass")
    await Promise.race([reported, expect.poll(async () => (await holders()).rows).not.toEqual([])])
    await Promise.all([migrate(migrating, 'the database', { migrations: [ALTER_TWO] }), reported])
    await migrating.query('SELECT added FROM mpreg.log')
  })
})

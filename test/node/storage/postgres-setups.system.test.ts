/** Tests the storage with the ways in which people set up PostgreSQL and connect to it. */
import { Pool } from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import type { PostgresQueueStorage } from '../../../src/jobs/storage/index.ts'
import { createNode, type Node } from '../../../src/node/app/index.ts'
import { openPostgresStorage } from '../../../src/node/storage/index.ts'
import { MIGRATIONS } from '../../../src/node/storage/postgres/migrations/all.ts'
import { migrate } from '../../../src/node/storage/postgres/schema.ts'
import { addQueue } from '../../support/add-queue.ts'
import { isPgBouncerNeeded, startPgBouncer } from './pgbouncer.ts'
import {
  createPostgresServer,
  freePort,
  isPostgresNeeded,
  type PostgresServer,
} from './postgres-server.ts'

let server: PostgresServer
let databases = 0

async function sql<Row>(url: string, text: string): Promise<Row[]> {
  const pool = new Pool({ connectionString: url })
  try {
    return (await pool.query<Row>(text)).rows
  } finally {
    await pool.end()
  }
}

/** Creates an empty database with the given defaults, and returns its URL. */
async function createDatabase(...settings: string[]): Promise<string> {
  const name = `setup${++databases}`
  await sql(server.url, `CREATE DATABASE ${name}`)
  for (const setting of settings) await sql(server.url, `ALTER DATABASE ${name} SET ${setting}`)
  return server.url.replace(/postgres$/, name)
}

async function open(url: string): Promise<PostgresQueueStorage> {
  const storage = openPostgresStorage({ url, cluster: 'c', node: 'Ada' })
  onTestFinished(() => storage.close())
  await storage.opened
  return storage
}

async function startNode(postgresUrl: string, name: string): Promise<Node> {
  const node = await createNode({
    name,
    port: 0,
    monitoringEnabled: false,
    logLevel: 'CRITICAL',
    enableDefaultQueue: true,
    persistenceConfig: { mode: 'postgres', postgresUrl },
  })
  onTestFinished(() => node.stop())
  await node.start()
  return node
}

/** Starts two nodes at once, which then compete for the jobs of a plain and of a fair queue. */
async function expectEveryJobOnce(url: string): Promise<void> {
  const nodes = await Promise.all([startNode(url, 'Ada'), startNode(url, 'Bob')])
  const numbers = Array.from({ length: 60 }, (_, n) => n)
  for (const fair_share of [false, true]) {
    const queue = `fair-${fair_share}`
    for (const node of nodes) await addQueue(node, queue, { fair_share })
    const runs: number[] = []
    const consumers = nodes.map((node) =>
      node.consume<number>(queue, ({ payload }) => runs.push(payload) && payload, {
        concurrency: 4,
      }),
    )
    const results = numbers.map(async (n) => {
      const options = fair_share ? { fairKey: `key-${n % 5}` } : {}
      return (await nodes[n % 2]?.submit(queue, n, options))?.result()
    })
    expect(await Promise.all(results)).toEqual(numbers)
    expect(runs.sort((a, b) => a - b)).toEqual(numbers)
    for (const consumer of consumers) await consumer.stop()
  }
  for (const node of nodes) await node.stop()
}

describe.runIf(isPostgresNeeded)('PostgreSQL', () => {
  beforeAll(async () => {
    server = await createPostgresServer({ settings: ['wal_level=logical'] })
    await server.start()
  })
  afterAll(() => server.dispose())

  it.each(['serializable', 'repeatable read'])(
    'runs every job once if the default isolation level is %s',
    async (level) => {
      await expectEveryJobOnce(await createDatabase(`default_transaction_isolation = '${level}'`))
    },
  )

  it('warns of a database that cannot store all text, or that runs no triggers', async () => {
    await sql(server.url, "CREATE DATABASE latin ENCODING 'LATIN1' TEMPLATE template0")
    const latin = await open(server.url.replace(/postgres$/, 'latin'))
    const replica = await open(await createDatabase('session_replication_role = replica'))
    expect([latin.remarks, replica.remarks, (await open(await createDatabase())).remarks]).toEqual([
      [{ level: 'warn', text: expect.stringContaining('has the encoding LATIN1') }],
      [{ level: 'warn', text: expect.stringContaining('session_replication_role') }],
      [],
    ])
    await expect(latin.shared.define('5 €', '{}')).rejects.toMatchObject({ code: 'storage_unfit' })
  })

  it('blames the options of the URL if the server refuses them', async () => {
    await expect(open(`${server.url}?options=-c%20nonsense%3D1`)).rejects.toThrow(
      'check the options',
    )
  })

  it('works in a database that publishes all its tables', async () => {
    const url = await createDatabase()
    await sql(url, 'CREATE PUBLICATION everything FOR ALL TABLES')
    await expectEveryJobOnce(url)
    const withoutIdentity = `
      SELECT relname FROM pg_class c
      WHERE relnamespace = 'mpreg'::regnamespace AND relkind = 'r' AND relreplident <> 'f'
        AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary)`
    expect(await sql(url, withoutIdentity)).toEqual([])
  })

  describe('with the URLs of libpq', () => {
    it.each([
      'postgres:///postgres?host=FOLDER&port=PORT&user=mpreg',
      'postgresql://mpreg:secret@/postgres?host=FOLDER&port=PORT&sslmode=require',
      'postgres://mpreg@ENCODED:PORT?dbname=postgres',
      'postgres://mpreg@127.0.0.1:CLOSED,127.0.0.1:PORT/postgres?target_session_attrs=read-write',
      'postgres://mpreg@/postgres?hostaddr=127.0.0.1&port=PORT&connect_timeout=9',
      'postgres://mpreg@127.0.0.1:PORT/postgres?sslmode=prefer',
      'postgres://mpreg@127.0.0.1:PORT/postgres?sslmode=allow&options=-c%20work_mem%3D8MB',
    ])('starts a node at %s', async (form) => {
      const url = form
        .replace('PORT', new URL(server.url).port)
        .replace('CLOSED', String(await freePort()))
        .replace('ENCODED', encodeURIComponent(server.folder))
        .replace('FOLDER', server.folder)
      const node = await startNode(url, 'Ada')
      expect(await addQueue(node, `queue-${++databases}`)).toBe(true)
    })

    it('takes sslrootcert=system for the default authorities, and then insists on encryption', async () => {
      await expect(open(`${server.url}?sslrootcert=system`)).rejects.toThrow('offers no encryption')
    })

    it('uses the server that accepts writes, and follows a switchover and a failover', async () => {
      const other = await createPostgresServer()
      await other.start()
      onTestFinished(() => other.dispose())
      const setReadOnly = async (url: string, value: 'on' | 'off') => {
        await sql(url, `ALTER SYSTEM SET default_transaction_read_only = ${value}`)
        await sql(url, 'SELECT pg_reload_conf()')
        await expect
          .poll(() => sql(url, 'SHOW transaction_read_only'))
          .toEqual([{ transaction_read_only: value }])
      }
      const stored = (url: string, key: string) =>
        sql(url, `SELECT value FROM mpreg.pair WHERE key = '${key}'`)
      for (const { url } of [server, other]) await (await open(url)).close()
      await setReadOnly(other.url, 'on')
      const hosts = [other, server].map(({ url }) => new URL(url).host)
      const { keys } = await open(`postgres://mpreg@${hosts}/postgres`)
      const put = (key: string) => keys.put('n', key, 'v', null).then(() => true, String)
      expect(await put('first')).toBe(true)
      expect(await stored(server.url, 'first')).toHaveLength(1)

      await setReadOnly(other.url, 'off')
      await setReadOnly(server.url, 'on')
      await expect
        .poll(async () => [await put('second'), await stored(other.url, 'second')][1])
        .toHaveLength(1)

      await setReadOnly(server.url, 'off')
      await other.stop()
      await expect.poll(() => put('third')).toBe(true)
      expect(await stored(server.url, 'third')).toHaveLength(1)
    })
  })

  describe('when it is migrated', () => {
    const answer = (number: number, value: number) => ({
      number,
      name: 'test',
      sql: `CREATE OR REPLACE FUNCTION mpreg.answer() RETURNS int LANGUAGE sql AS 'SELECT ${value}'`,
    })

    async function migrateWith(url: string, ...more: typeof MIGRATIONS): Promise<void> {
      const pool = new Pool({ connectionString: url })
      const client = await pool.connect()
      try {
        await migrate(client, 'the database', { migrations: [...MIGRATIONS, ...more] })
      } finally {
        client.release()
        await pool.end()
      }
    }

    it('applies each migration once, replaces functions, and stays open to the last release', async () => {
      const url = await createDatabase()
      await migrateWith(url, answer(901, 1))
      await migrateWith(url, answer(901, 0), answer(902, 2))
      await migrateWith(url, answer(901, 0))
      expect(await sql(url, 'SELECT mpreg.answer(), format FROM mpreg.format')).toEqual([
        { answer: 2, format: 2 },
      ])
    })

    it('applies no migration if one fails', async () => {
      const url = await createDatabase()
      await migrateWith(url, answer(901, 1))
      const broken = { number: 903, name: 'test', sql: 'nonsense' }
      await expect(migrateWith(url, answer(902, 2), broken)).rejects.toThrow('nonsense')
      expect(await sql(url, 'SELECT mpreg.answer()')).toEqual([{ answer: 1 }])
    })

    it('lets running nodes work while it waits for a long transaction', async () => {
      const url = await createDatabase()
      const { keys } = await open(url)
      const pool = new Pool({ connectionString: url })
      const report = await pool.connect()
      await report.query('BEGIN; SELECT FROM mpreg.pair')
      const locks = { pair: 'ACCESS EXCLUSIVE' } as const
      const addColumn = {
        number: 901,
        name: 'test',
        locks,
        sql: 'ALTER TABLE mpreg.pair ADD added text',
      }
      const migrated = migrateWith(url, addColumn)
      await expect.poll(() => sql(url, 'SELECT FROM pg_locks WHERE NOT granted')).toHaveLength(1)
      await keys.put('n', 'k', 'v', null)
      report.release(true)
      await pool.end()
      await migrated
      expect(await sql(url, 'SELECT added FROM mpreg.pair')).toEqual([{ added: null }])
    })
  })

  describe.runIf(isPgBouncerNeeded)('behind PgBouncer', () => {
    const SESSION_STATE = `
      SELECT name FROM pg_settings WHERE source = 'session' AND setting <> reset_val
      UNION ALL SELECT name FROM pg_prepared_statements
      UNION ALL SELECT pg_listening_channels()
      UNION ALL SELECT locktype FROM pg_locks WHERE locktype = 'advisory'`
    const isPolling = async (url: string) =>
      (await open(url)).remarks.some(({ text }) => text.includes('behind a pooler'))

    it('runs every job once in transaction mode, and leaves nothing behind in the session', async () => {
      const url = await createDatabase("default_transaction_isolation = 'serializable'")
      await using pooler = await startPgBouncer(url, { default_pool_size: 1 })
      await expectEveryJobOnce(pooler.url)
      expect(await sql(pooler.url, SESSION_STATE)).toEqual([])
    })

    it('runs every job once if the sessions rotate', async () => {
      const settings = { default_pool_size: 4, server_round_robin: 1 }
      await using pooler = await startPgBouncer(await createDatabase(), settings)
      await expectEveryJobOnce(pooler.url)
    })

    it('recognises transaction mode even if two sessions take turns', async () => {
      const settings = { default_pool_size: 2, server_round_robin: 1 }
      await using pooler = await startPgBouncer(await createDatabase(), settings)
      await Promise.all([1, 2].map(() => sql(pooler.url, 'SELECT pg_sleep(0.2)')))
      expect(await isPolling(pooler.url)).toBe(true)
    })

    it('does not rely on its session in session mode either, which it cannot tell for certain', async () => {
      const url = await createDatabase()
      await using pooler = await startPgBouncer(url, { pool_mode: 'session' })
      expect([await isPolling(pooler.url), await isPolling(url)]).toEqual([true, false])
    })

    it('reports a statement that fails, limits its time, and goes on', async () => {
      const url = await createDatabase()
      await using pooler = await startPgBouncer(url, { default_pool_size: 1 })
      const { keys } = await open(pooler.url)
      await expect(keys.put('n', 'k', '\0', null)).rejects.toMatchObject({ code: 'storage_unfit' })
      await sql(
        url,
        "ALTER TABLE mpreg.pair ADD lim text DEFAULT current_setting('statement_timeout')",
      )
      await keys.put('n', 'k', 'v', null)
      expect(await sql(url, 'SELECT value, lim FROM mpreg.pair')).toEqual([
        { value: 'v', lim: '25s' },
      ])
    })
  })
})

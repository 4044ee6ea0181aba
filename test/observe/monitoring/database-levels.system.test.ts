import { Client } from 'pg'
import { it, type TestContext } from 'vitest'
import type { WorkInterval } from '../../../src/core/wire/index.ts'
import { connect, createNode } from '../../../src/index.ts'
import { openPostgresStorage } from '../../../src/node/storage/postgres/storage.ts'
import { isPgBouncerNeeded, startPgBouncer } from '../../node/storage/pgbouncer.ts'
import { createPostgresServer, isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { startMonitored } from '../../support/monitored-node.ts'

const PATIENCE = { timeout: 90_000 }

/** Starts a server on which the nodes and the other applications are different ordinary users. */
async function startServer({ onTestFinished }: TestContext) {
  const server = await createPostgresServer({ settings: ['max_connections=20', 'autovacuum=off'] })
  onTestFinished(() => server.dispose())
  await server.start()
  const urlOf = (username: string) => Object.assign(new URL(server.url), { username }).href
  async function session(url: string, name: string, sql = '') {
    const client = new Client({ connectionString: url })
    client.on('error', () => {})
    await client.connect()
    onTestFinished(() => client.end())
    await client.query(`SET application_name = '${name}'`)
    await client.query(sql)
    return client
  }
  const admin = await session(
    server.url,
    'admin',
    `CREATE USER app; CREATE USER other IN ROLE pg_write_all_data;
    GRANT CREATE ON DATABASE ${new URL(server.url).pathname.slice(1)} TO app`,
  )
  return { admin, session, app: urlOf('app'), other: urlOf('other') }
}

it.runIf(isPostgresNeeded).concurrent(
  'one replica reports who holds connections, transactions and locks, even on a full server',
  { timeout: 180_000 },
  async (context) => {
    const { expect, onTestFinished } = context
    const { app, other, session } = await startServer(context)
    const intervals: WorkInterval[] = []
    for (const name of ['a', 'b']) {
      const node = await createNode({
        name,
        service: 'billing',
        host: '127.0.0.1',
        port: 0,
        databaseUrl: app,
        logLevel: 'CRITICAL',
      })
      await node.start()
      onTestFinished(() => node.stop())
      node.debugWork().onInterval((interval) => intervals.push(interval))
      const client = await connect({
        url: node.url,
        program: { program: `cron-${name}`, pid: 1, host: 'h' },
      })
      onTestFinished(() => client.close())
      const lock = client.coordination.lock('invoices', { timeoutMs: 180_000 }).catch(() => {})
      if (name === 'a') await lock
    }
    const rows = (operation?: string) =>
      intervals.flatMap(({ rows, start }) =>
        rows
          .filter(({ kind, labels }) => kind === 'database' && labels.operation === operation)
          .map(({ cell, labels }) => ({ start, ...labels, ...cell })),
      )
    await expect.poll(() => rows('connections'), PATIENCE).not.toEqual([])
    expect(rows()[0]).toMatchObject({ wait: {}, total: {} })
    expect(rows().filter(({ failures }) => failures)).toEqual([])

    await session(app, 'report', 'BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1')
    await session(other, 'migration', 'BEGIN; LOCK mpreg.pair')
    let hogs = 0
    while (await session(other, 'hog').catch(() => false)) hogs++
    const has = (row: object) => expect.objectContaining(row)
    await expect
      .poll(() => rows('transactions'), PATIENCE)
      .toContainEqual(has({ program: 'migration', reason: 'unknown', level: 1 }))
    await expect
      .poll(() => rows('lock_waits'), PATIENCE)
      .toContainEqual(has({ program: 'migration' }))
    expect(rows('transactions')).toContainEqual(
      has({ program: 'report', reason: 'idle in transaction' }),
    )
    const connections = rows('connections')
    const full = connections.findLast(({ program }) => program === 'hog')
    expect(full).toMatchObject({ level: hogs })
    // The largest holder carries the limit. On a busy machine, that may be the nodes' pools.
    const together = connections.filter(({ start }) => start === full?.start)
    const level = Math.max(...together.map((row) => row.level ?? 0))
    expect(together).toContainEqual(has({ level, limit: 17 }))
    const locks = () => intervals.flatMap(({ rows }) => rows.map(({ labels }) => labels))
    await expect.poll(locks, PATIENCE).toContainEqual({
      operation: 'open',
      node: 'b',
      service: 'billing',
      reason: 'its holder cron-a',
    })
    const limits = rows('connections').filter(({ limit }) => limit)
    expect(new Set(limits.map(({ start }) => start)).size).toBe(limits.length)
  },
)

it.runIf(isPostgresNeeded).concurrent(
  "names the application's tables that are scanned or contended",
  { timeout: 120_000 },
  async (context) => {
    const { admin, app, other, session } = await startServer(context)
    const storage = openPostgresStorage({ url: app, cluster: 'c', node: 'a' })
    context.onTestFinished(() => storage.close())
    await storage.opened
    await admin.query('CREATE TABLE public.stock AS SELECT 1 AS units')
    await session(other, 'shop', 'BEGIN; UPDATE stock SET units = 2')
    session(other, 'shop', 'UPDATE stock SET units = 3').catch(() => {})
    const labels = async () => {
      await admin.query('SELECT * FROM stock')
      return (await storage.statistics.levels()).map((one) => one.labels)
    }
    for (const operation of ['contention', 'scanned_rows'])
      await context.expect.poll(labels, PATIENCE).toContainEqual({ operation, key: 'stock' })
  },
)

it.runIf(isPgBouncerNeeded).concurrent(
  'reads dead rows and the limit of its user through a pooler',
  { timeout: 120_000 },
  async (context) => {
    const { expect } = context
    const { admin, app } = await startServer(context)
    await admin.query('ALTER USER app CONNECTION LIMIT 9')
    const pooler = await startPgBouncer(app)
    context.onTestFinished(async () => pooler[Symbol.asyncDispose]())
    const storage = openPostgresStorage({ url: pooler.url, cluster: 'c', node: 'a' })
    context.onTestFinished(() => storage.close())
    await storage.opened
    const connections = (await storage.statistics.levels()).filter(
      ({ labels }) => labels.operation === 'connections',
    )
    expect(connections[0]?.limit).toBe(9)
    expect(connections.map(({ labels }) => labels.program)).not.toContain('admin')
    await admin.query(`
      INSERT INTO mpreg.pair (namespace, key, value) SELECT 'n', n, '' FROM generate_series(1, 500) n;
      DELETE FROM mpreg.pair WHERE namespace = 'n'`)
    await admin.end()
    await expect
      .poll(() => storage.statistics.levels(), PATIENCE)
      .toContainEqual({ labels: { operation: 'dead_rows', key: 'pair' }, level: 500 })
  },
)

it.runIf(isPostgresNeeded).concurrent(
  'exposes its statements and their failures to Prometheus',
  { timeout: 120_000 },
  async (context) => {
    const { admin, app } = await startServer(context)
    const { get, node, stop } = await startMonitored({
      port: 0,
      databaseUrl: app,
      enableDefaultQueue: true,
    })
    context.onTestFinished(stop)
    await node.declareQueue('mails')
    await node.send('mails', 1)
    await admin.query('ALTER SCHEMA mpreg RENAME TO away')
    await context.expect(node.send('mails', 2)).rejects.toThrow()
    await admin.query('ALTER SCHEMA away RENAME TO mpreg')
    const metrics = async () => (await get('/metrics/prometheus')).text()
    for (const name of [
      'statements_total',
      'statement_failures_total',
      'statement_duration_seconds_count',
    ])
      await context.expect
        .poll(metrics, PATIENCE)
        .toMatch(new RegExp(`^mpreg_database_${name}\\S+ [1-9]`, 'm'))
  },
)

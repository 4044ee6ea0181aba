/** Chains of waits through real drivers, PostgreSQL, HTTP and the thread pool. */
import { type EventEmitter, once } from 'node:events'
import { stat } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Client, Pool } from 'pg'
import postgres from 'postgres'
import { afterAll, beforeAll, describe, expect, it, type TestContext } from 'vitest'
import type { Investigation, WaitChain } from '../../../../src/core/wire/index.ts'
import { createNode, type Node } from '../../../../src/index.ts'
import { investigationText } from '../../../../src/tools/cli/work/investigation-text.ts'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../../../node/storage/postgres-server.ts'
import { fillThreadPool } from './real-io.ts'

const PATIENCE = { timeout: 90_000, interval: 1_000 }
const READER = { changes: false, payloads: false, profiles: false }
const ignore = () => {}

describe.runIf(isPostgresNeeded)('a chain of waits', { timeout: 120_000 }, () => {
  let server: PostgresServer
  let node: Node

  beforeAll(async () => {
    server = await createPostgresServer({ fsync: true })
    await server.start()
    // VACUUM waits for a page only if its rows are older than the transactions of all tests.
    const setup = poolOf(1)
    await setup.query('CREATE TABLE public.pages AS SELECT generate_series(1, 9)')
    await setup.end()
    node = await createNode({
      name: 'shop',
      host: '127.0.0.1',
      port: 0,
      databaseUrl: server.url,
      logLevel: 'CRITICAL',
      rpcRequestTimeoutSeconds: 600,
    })
    await node.start()
  }, 120_000)

  afterAll(async () => {
    await node.stop()
    await server.dispose()
  }, 120_000)

  const views = () => node.debugManagement()?.investigations

  /** Its connections are still checked out when the server stops. */
  function poolOf(max: number) {
    const pool = new Pool({ connectionString: server.url, max }).on('error', ignore)
    const events = pool as unknown as EventEmitter
    events.on('connect', (client: Client) => client.on('error', ignore))
    return pool
  }

  /** It has another name for the server, so the node sees it only as the database does. */
  async function session({ onTestFinished }: TestContext, name: string, ...statements: string[]) {
    const connectionString = server.url.replace('127.0.0.1', 'localhost')
    const client = new Client({ connectionString, application_name: name }).on('error', ignore)
    await client.connect()
    onTestFinished(() => client.end())
    for (const statement of statements) await client.query(statement)
    return client
  }

  /** Starts calls of a new function. They end with the test, even if their work never does. */
  function start(
    { onTestFinished }: TestContext,
    name: string,
    times: number,
    work: () => unknown,
  ) {
    const ended = Promise.withResolvers<void>()
    onTestFinished(() => ended.resolve())
    node.register(name, () => Promise.race([work(), ended.promise]))
    return Promise.all(Array.from({ length: times }, () => node.call(name).catch(ignore)))
  }

  async function causeOf({ expect }: TestContext, name: string) {
    let found: Investigation | undefined
    await expect
      .poll(async () => {
        found = await views()?.investigate({ name }, READER)
        return found?.waits
      }, PATIENCE)
      .toMatchObject({ is_cause: true, is_partial: false })
    return found as Investigation & { waits: WaitChain }
  }

  it.concurrent('leads from a pool through a migration to the report that blocks it', async (context) => {
    const report = await session(
      context,
      'metabase',
      'CREATE TABLE orders (note text)',
      'BEGIN',
      'TABLE orders',
    )
    const migration = await session(context, 'prisma-migrate')
    migration.query('ALTER TABLE orders ADD secret text').catch(ignore)
    const queued = "SELECT FROM pg_locks WHERE NOT granted AND relation = 'orders'::regclass"
    await context.expect
      .poll(async () => (await report.query(queued)).rows.length, PATIENCE)
      .toBe(1)
    const pool = poolOf(3)
    void start(context, 'order', 3, () => pool.query("INSERT INTO orders VALUES ('secret')"))
    void start(context, 'browse', 5, () => pool.query('SELECT 1'))
    const found = await causeOf(context, 'browse')
    const { pid } = (await report.query('SELECT pg_backend_pid() AS pid')).rows[0] as {
      pid: number
    }
    expect(found.waits.links.map(({ waits_for, who }) => [who, waits_for])).toEqual([
      ["5 calls of 'browse'", `a connection of the pool to ${new URL(server.url).host}`],
      ["3 calls of 'order'", 'a lock on the table orders'],
      [expect.stringMatching(/^ALTER TABLE of prisma-migrate/), 'a lock on the table orders'],
      [`a transaction of metabase (pid ${pid})`, null],
    ])
    expect(investigationText(found, String)).toContain(`SELECT pg_terminate_backend(${pid})`)
    expect(JSON.stringify([found, await views()?.openWork({})])).not.toContain('secret')
  })

  it.concurrent('ends at a wait inside the server that is no lock', async (context) => {
    const begin = 'BEGIN ISOLATION LEVEL SERIALIZABLE'
    await session(context, 'writer', begin, 'SELECT 1')
    const pool = poolOf(2)
    void start(context, 'audit', 2, () => pool.query(`${begin} READ ONLY DEFERRABLE; SELECT 1`))
    expect((await causeOf(context, 'audit')).waits).toMatchObject({
      subject: 'a snapshot for a deferrable transaction',
      remedy: expect.stringContaining('serializable'),
    })
  })

  it.concurrent('ends at a page that a cursor has pinned', async (context) => {
    const cursor = ['BEGIN', 'DECLARE reader CURSOR FOR TABLE pages', 'FETCH reader']
    await session(context, 'export', ...cursor)
    const pool = poolOf(1)
    void start(context, 'tidy', 1, () => pool.query('VACUUM FREEZE pages'))
    expect((await causeOf(context, 'tidy')).waits).toMatchObject({
      subject: 'a page that another session has pinned',
      remedy: expect.stringContaining('cursor'),
    })
  })

  it.concurrent('names the function that has leaked the connections of a pool', async (context) => {
    const pool = poolOf(2)
    await start(context, 'coupon', 2, async () => void (await pool.connect()))
    void start(context, 'list', 4, () => pool.query('SELECT 1'))
    expect((await causeOf(context, 'list')).waits).toMatchObject({ end: 'leak', subject: 'coupon' })
  })

  it.concurrent('is a circle if every holder wants a second connection', async (context) => {
    const pool = poolOf(2)
    void start(context, 'nested', 4, async () => [await pool.connect(), await pool.connect()])
    expect((await causeOf(context, 'nested')).waits.end).toBe('circle')
  })

  it.concurrent('is no circle if one call runs more queries than its pool has connections', async (context) => {
    const pool = poolOf(2)
    void start(context, 'fan', 1, () =>
      Promise.all([1, 2, 3].map(() => pool.query('SELECT pg_sleep(200)'))),
    )
    expect((await causeOf(context, 'fan')).waits).toMatchObject({
      end: 'edge',
      subject: new URL(server.url).host,
    })
  })

  it.concurrent('leads from a row to the code that has locked it, and on to its host', async (context) => {
    await session(context, 'setup', 'CREATE TABLE stock AS SELECT 1 AS count')
    const provider = createServer(ignore).listen(0, '127.0.0.1')
    await once(provider, 'listening')
    context.onTestFinished(() => provider.close().closeAllConnections())
    const host = `127.0.0.1:${(provider.address() as AddressInfo).port}`
    const pool = poolOf(10)
    void start(context, 'reserve', 1, async () => {
      await (await pool.connect()).query('BEGIN; UPDATE stock SET count = 0')
      await fetch(`http://${host}/`)
    })
    await once(provider, 'request')
    void start(context, 'restock', 4, () => pool.query('UPDATE stock SET count = 9'))
    expect((await causeOf(context, 'restock')).waits.links).toMatchObject([
      { who: "4 calls of 'restock'", waits_for: 'a lock on a row of the table stock' },
      { who: "a call of 'reserve'", waits_for: `an answer from ${host}` },
    ])
  })

  it.concurrent('leads from a job in the database to the step that has its slot', async (context) => {
    const ended = Promise.withResolvers<void>()
    context.onTestFinished(() => ended.resolve())
    await node.workflow('publish', (run) => run.step('render', () => ended.promise), {
      queue: { maxOpenPerKey: 1 },
    }).ready
    const publish = (id?: string) => node.workflows.start('publish', null, { fairKey: 'acme', id })
    await publish('first')
    void start(context, 'edit', 3, async () => (await publish()).result())
    const { waits } = await causeOf(context, 'edit')
    expect(waits.links.at(-1)?.who).toBe("step 'render' in run first of workflow 'publish'")
    expect(JSON.stringify(waits)).not.toContain('acme')
  })

  it('finds the blocker of a driver that does not know its process id', async (context) => {
    await session(context, 'backup', 'CREATE TABLE carts ()', 'BEGIN', 'LOCK carts')
    // A server that begins the statement a second late breaks the match, so each try sends anew.
    let name = 'cart'
    async function blocker() {
      const sql = postgres(server.url, { max: 1, idle_timeout: 0 })
      context.onTestFinished(() => sql.end({ timeout: 0 }))
      await sql`SELECT 1`
      name += 's'
      void start(context, name, 1, async () => await sql`TABLE carts`)
      return (await causeOf(context, name)).waits.subject
    }
    await expect.poll(blocker, PATIENCE).toBe('backup')
  })

  it('lists what it can while the tables of the node are locked, and names the holder', async (context) => {
    await node.declareQueue('mails')
    void start(context, 'report', 1, () => new Promise(ignore))
    await session(context, 'restore', 'BEGIN', 'LOCK mpreg.message')
    const named = (name: string) => expect.objectContaining({ name })
    await expect
      .poll(() => views()?.openWork({}), PATIENCE)
      .toMatchObject({
        is_partial: true,
        open: expect.arrayContaining([named('report'), named('restore')]),
      })
  })

  it('ends at the thread pool while that is full', async (context) => {
    const pipe = `${server.folder}/pipe`
    const freeThreads = fillThreadPool(pipe)
    try {
      void start(context, 'avatar', 2, () => stat(pipe))
      await expect
        .poll(async () => (await views()?.openWork({ name: 'avatar' }))?.open, PATIENCE)
        .toMatchObject([
          { count: 2, waits_for: expect.stringMatching(/thread pool.*file operations/) },
        ])
    } finally {
      await freeThreads()
    }
  })

  it('ends at the write-ahead log while a flush does not return', async (context) => {
    // A session has the lock of the log during its commit_delay, as it has during a flush.
    const delay = ['SET commit_siblings = 0', 'SET commit_delay = 100000']
    const flusher = await session(context, 'flusher', 'CREATE TABLE notes ()', ...delay)
    const { rows } = await flusher.query('SELECT pg_backend_pid() AS pid')
    const { pid } = rows[0] as { pid: number }
    const write = 'INSERT INTO notes DEFAULT VALUES'
    flusher.query(`DO $$ BEGIN LOOP ${write}; COMMIT; END LOOP; END $$`).catch(ignore)
    let isOver = false
    context.onTestFinished(() => {
      isOver = true
      for (const signal of ['SIGCONT', 'SIGTERM']) process.kill(pid, signal)
    })
    const pool = poolOf(1)
    void start(context, 'note', 1, async () => {
      while (!isOver) await pool.query(write)
    })
    const subject = 'the disk of the write-ahead log'
    // The session may be between two commits when it is frozen, and must then go on for a moment.
    async function freeze() {
      process.kill(pid, 'SIGSTOP')
      const [row] = (await views()?.openWork({ name: 'note' }))?.open ?? []
      if (row?.waits_for !== subject) process.kill(pid, 'SIGCONT')
      return (await views()?.investigate({ name: 'note' }, READER))?.waits
    }
    await expect.poll(freeze, PATIENCE).toMatchObject({ subject, is_cause: true })
  })
})

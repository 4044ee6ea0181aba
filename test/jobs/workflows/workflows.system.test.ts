/** Workflows in PostgreSQL, served by two nodes, keep the same promises as those of one node. */
import { Pool } from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { createRealEnv, silentLog } from '../../../src/core/base/index.ts'
import { connect, createNode, type Node } from '../../../src/index.ts'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../../node/storage/postgres-server.ts'
import { sampled } from '../../support/sampled.ts'
import { startQueueNode } from '../queue/start-queue-node.ts'
import { reopening, signalWhileClosed } from './ending-promises.ts'
import { connectForEachTest, define, suspended } from './flows.ts'
import { inPostgres } from './generated/worlds.ts'
import { workflowPromises } from './promises.ts'
import { checkSlots } from './slots/compare.ts'

describe.runIf(isPostgresNeeded)('workflows in PostgreSQL', () => {
  let server: PostgresServer
  let nodes: readonly [Node, Node]
  beforeAll(async () => {
    server = await createPostgresServer()
    await server.start()
    const persistenceConfig = { mode: 'postgres', postgresUrl: server.url } as const
    const ada = await startQueueNode('Ada', { persistenceConfig })
    nodes = [ada, await startQueueNode('Bob', { persistenceConfig, peers: [ada.url] })]
  })
  afterAll(async () => {
    for (const node of nodes) await node.stop()
    await server.dispose()
  })
  workflowPromises(() => nodes)

  async function openDatabase() {
    const pool = new Pool({ connectionString: server.url })
    const database = await pool.connect()
    onTestFinished(() => {
      database.release()
      return pool.end()
    })
    return database
  }

  it("start with the application's own transaction, or not at all", async () => {
    const [ada] = nodes
    const transaction = await openDatabase()
    await using _ = ada.workflow('signup', (run, name) => run.step('greet', () => `hello ${name}`))
    for (const end of ['ROLLBACK', 'COMMIT']) {
      await transaction.query('BEGIN')
      await ada.workflows.start('signup', 'Ada', { id: end, transaction })
      await transaction.query(end)
    }
    expect(await ada.workflows.get('signup', 'COMMIT').result()).toBe('hello Ada')
    expect(await ada.workflows.get('signup', 'ROLLBACK').status()).toMatchObject({
      state: 'unknown',
    })
  })

  it('give slots as the model does', () => checkSlots(inPostgres(server.url), 1, sampled(80)))

  it('have a place of their own in the line, also if startOrSignal has begun them', async () => {
    const [ada] = nodes
    await ada.declareQueue('workflow.line', { maxOpenPerKey: 1 })
    const options = { fairKey: 'k', signal: 'go', value: null }
    await ada.workflows.start('line', null, { id: 'a', fairKey: 'k' })
    for (const id of ['b', 'c']) await ada.workflows.startOrSignal('line', null, { ...options, id })
    const { rows } = await (await openDatabase()).query<{ ids: string }>(`
      SELECT string_agg(j.name, '') AS ids FROM mpreg.job j JOIN mpreg.queue q ON q.number = j.queue
      WHERE q.name = 'workflow.line' GROUP BY slot_order ORDER BY slot_order`)
    expect(rows.map(({ ids }) => ids)).toEqual(['a', 'b', 'c'])
  })

  it('take a slot and supersede only once their transaction commits', async () => {
    const [ada, bob] = nodes
    const transaction = await openDatabase()
    await using worker = ada.workflow('chat', (run) => run.waitFor('go'), {
      queue: { maxOpenPerKey: 1 },
    })
    await worker.ready
    const keys = { fairKey: 'north', replaceKey: 'talk' }
    for (const end of ['ROLLBACK', 'COMMIT']) {
      const older = await bob.workflows.start('chat', null, { ...keys, fairKey: 'south' })
      await transaction.query('BEGIN')
      await ada.workflows.start('chat', null, { ...keys, id: end, transaction })
      const other = await bob.workflows.start('chat', null, { fairKey: 'north' })
      await other.signal('go', 'not delayed')
      expect(await other.result()).toBe('not delayed')
      await transaction.query(end)
      if (end === 'ROLLBACK') await older.signal('go', null)
      await older.result().catch(() => {})
      expect((await older.status()).state).toBe(end === 'COMMIT' ? 'cancelled' : 'completed')
    }
    const committed = bob.workflows.get('chat', 'COMMIT')
    await committed.signal('go', 'newest')
    expect(await committed.result()).toBe('newest')
  })

  it.each([
    ['queue_full', { maxSize: 1 }],
    ['key_full', { maxSizePerKey: 1 }],
  ])('are refused in a transaction with %s, unless they supersede', async (errorCode, queue) => {
    const [ada] = nodes
    const options = { transaction: await openDatabase(), user: 'a/é', delaySeconds: 86_400 }
    await ada.declareQueue(`workflow.${errorCode}`, queue)
    const start = (replaceKey: string) =>
      ada.workflows.start(errorCode, null, { ...options, replaceKey })
    await start('talk')
    await ada.queues?.get(`workflow.${errorCode}`)?.shared?.refresh()
    await expect(start('other')).rejects.toMatchObject({ errorCode })
    await start('talk')
  })

  it('get a committed signal before a later one without a transaction', async () => {
    const [ada] = nodes
    const transaction = await openDatabase()
    await using _ = ada.workflow('turns', (run) => run.waitFor('vote'))
    for (let round = 0; round < 3; round++) {
      const run = await ada.workflows.start('turns', null)
      await suspended(run)
      await transaction.query('BEGIN')
      await run.signal('vote', 'first', { transaction })
      // The node looks for the commit less and less often.
      await transaction.query('SELECT pg_sleep(0.3); COMMIT')
      await run.signal('vote', 'second')
      expect(await run.result()).toBe('first')
    }
  })

  it('get a committed signal before a later timeout', async () => {
    const [ada] = nodes
    const transaction = await openDatabase()
    await using _ = ada.workflow('poll', async (run) => {
      await run.step('vote', async () => {
        await transaction.query('BEGIN')
        await ada.workflows.get('poll', run.id).signal('vote', 'yes', { transaction })
        await transaction.query('SELECT pg_sleep(0.3); COMMIT')
      })
      const vote = await run.waitFor('vote', { step: 'look', timeoutMs: 1 })
      return run.step('count', () => vote ?? 'none')
    })
    for (let round = 0; round < 3; round++)
      expect(await (await ada.workflows.start('poll', null)).result()).toBe('yes')
  })

  it('wake when their sleeps end, without a poll', async () => {
    const own = await createPostgresServer()
    await own.start()
    onTestFinished(() => own.dispose())
    const real = createRealEnv({ log: silentLog })
    const POLL_MS = 500
    const after: typeof real.timers.after = (ms, ...rest) =>
      ms === POLL_MS ? () => {} : real.timers.after(ms, ...rest)
    const env = { ...real, timers: { ...real.timers, after } }
    const node = await createNode(
      { host: '127.0.0.1', port: 0, databaseUrl: own.url, logLevel: 'ERROR' },
      { env },
    )
    onTestFinished(() => node.stop())
    for (const name of ['nap', 'doze'])
      node.workflow(name, (run, ms) => run.sleep('rest', ms as number).then(() => ms))
    await node.start()
    const times = [1_500, 1_500, 1_700, 1_900]
    const runs = times.map((ms, at) => node.workflows.start(at % 2 ? 'nap' : 'doze', ms))
    expect(await Promise.all(runs.map(async (run) => (await run).result()))).toEqual(times)
  })

  it("get the signals of the application's transaction in order, and only if it commits", async () => {
    const [ada, bob] = nodes
    const transaction = await openDatabase()
    await using _ = bob.workflow('votes', (run) =>
      Promise.all(['a', 'b'].map((step) => run.waitFor('vote', { step }))),
    )
    const run = await bob.workflows.start('votes', null)
    await suspended(run)
    const vote = (value: string, id = run.id) =>
      ada.workflows.get('votes', id).signal('vote', `${value}\0"`, { id: value, transaction })
    for (const end of ['ROLLBACK', 'COMMIT']) {
      await transaction.query('BEGIN')
      await expect(vote('yes', 'missing')).rejects.toMatchObject({ name: 'JobNotFoundError' })
      for (const value of [end, end, 'last']) expect(await vote(value)).toBe(true)
      await transaction.query(end)
    }
    expect(await run.result()).toEqual(['COMMIT\0"', 'last\0"'])
    expect(await vote('late')).toBe(false)
    expect((await transaction.query('SELECT FROM mpreg.pending_signal')).rows).toEqual([])
  })

  it('that have failed refuse the signal of a transaction', async () => {
    const [ada] = nodes
    const transaction = await openDatabase()
    let isDown = true
    await using _ = ada.workflow(
      'approved',
      async (run) => {
        await run.step('reserve', () => isDown && Promise.reject(new Error('down')), {
          retries: 0,
        })
        return (await run.waitFor('approval', { timeoutMs: 0 })) ?? false
      },
      { onError() {} },
    )
    const { id } = await ada.workflows.start('approved', null)
    await using client = await connect(ada.url)
    const run = client.workflows.get('approved', id)
    await expect(run.result()).rejects.toThrow('down')
    await transaction.query('BEGIN')
    expect(await run.signal('approval', true, { transaction })).toBe(false)
    await transaction.query('COMMIT')
    isDown = false
    await run.retry()
    expect(await run.result()).toBe(false)
  })

  it('go on while a transaction that has signalled them is open', async () => {
    const [ada] = nodes
    const transaction = await openDatabase()
    await using _ = ada.workflow('open', async (run) => {
      const value = await run.waitFor('go')
      await run.sleep('again', 200)
      return value
    })
    const run = await ada.workflows.start('open', null)
    await transaction.query('BEGIN ISOLATION LEVEL REPEATABLE READ')
    const inner = await ada.workflows.start('open', null, { transaction })
    for (const one of [run, inner]) await one.signal('go', 'inside', { transaction })
    await run.signal('go', 'outside')
    expect(await run.result()).toBe('outside')
    await transaction.query('COMMIT')
    expect(await inner.result()).toBe('inside')
  })

  it('do not end over the signal of an open transaction if they drain their signals', async () => {
    const [ada] = nodes
    const transaction = await openDatabase()
    let returns = 0
    await using _ = ada.workflow('drain', async (run) => {
      await run.waitFor('go')
      const event = await run.waitFor('event', { timeoutMs: 0 })
      returns++
      return event ?? 'none'
    })
    for (const end of ['ROLLBACK', 'COMMIT']) {
      const run = await ada.workflows.start('drain', null)
      await transaction.query('BEGIN')
      expect(await run.signal('event', 'late', { transaction })).toBe(true)
      const before = returns
      await run.signal('go', null)
      await vi.waitUntil(() => returns > before, { timeout: 20_000 })
      await transaction.query(end)
      expect(await run.result()).toBe(end === 'COMMIT' ? 'late' : 'none')
    }
  })

  describe('that have closed, and then go on', () => {
    connectForEachTest(() => nodes)

    it.each([
      ['READ COMMITTED', true],
      ['REPEATABLE READ', '40001'],
    ])('do not refuse the signal of a transaction in %s', async (level, expected) => {
      const transaction = await openDatabase()
      const run = await (await define(reopening)).start()
      const send = async () => {
        await transaction.query(`BEGIN ISOLATION LEVEL ${level}`)
        return run.signal('end', 'meanwhile', { transaction }).catch(({ code }) => code)
      }
      expect(await signalWhileClosed(run, send)).toBe(expected)
      await transaction.query('COMMIT')
      if (expected !== true) await run.signal('end', 'meanwhile')
      expect(await run.result()).toBe('meanwhile')
    })
  })

  it('do not count a suspension as time in the backlog', async () => {
    const [ada] = nodes
    const worker = ada.workflow('patient', (run) => run.waitFor('go'))
    const run = await ada.workflows.start('patient', { text: '",1,' }, { id: 'a\\",7' })
    await suspended(run)
    await worker.stop()
    const before = Date.now() / 1000
    await run.signal('go', null)
    // A take that had begun for the stopped worker may get the run, and gives it back at once.
    const peek = async () => (await ada.anywhere.queues.peek('workflow.patient'))[0]
    const message = await vi.waitUntil(peek, { timeout: 20_000 })
    expect(message).toMatchObject({ messageId: run.id, payload: { text: '",1,' } })
    expect(message.createdAt).toBeGreaterThanOrEqual(before)
  })

  it('store the steps of concurrent runs in common transactions', async () => {
    const [ada] = nodes
    const { promise: allBegun, resolve } = Promise.withResolvers<void>()
    let begun = 0
    const together = () => (++begun === 32 ? resolve() : allBegun)
    await using _ = ada.workflow('batched', (run) => run.step('one', together), { concurrency: 32 })
    const start = async () => (await ada.workflows.start('batched', null)).result()
    await Promise.all(Array.from({ length: 32 }, start))
    const { rows } = await (await openDatabase()).query<{ steps: number; commits: number }>(`
      SELECT count(*)::integer AS steps, count(DISTINCT p.xmin::text)::integer AS commits
      FROM mpreg.job_part p JOIN mpreg.queue q ON q.number = p.queue
      WHERE q.name = 'workflow.batched' AND p.value LIKE '%"name":"one"%'`)
    expect(rows[0]?.steps).toBe(32)
    expect(rows[0]?.commits).toBeLessThan(32)
  })
})

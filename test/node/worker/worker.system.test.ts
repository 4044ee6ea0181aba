/** The worker of `mpreg/postgres`, on a database without a node unless a test starts one. */

import { execFile } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { IdleCheck } from '../../../src/jobs/storage/postgres/idle-check.ts'
import { RestoredDatabase } from '../../../src/node/storage/postgres/restored-database.ts'
import { connect, type DatabaseWorkerOptions, type WorkOptions } from '../../../src/postgres.ts'
import { newName, poolOf, startNode } from '../../jobs/database-client/database.ts'
import {
  ACCOUNT,
  ONE_AT_A_TIME,
  payments,
  waitForVeto,
} from '../../jobs/workflows/slots/payments.ts'
import { startMonitored } from '../../support/monitored-node.ts'
import {
  createPostgresServer,
  freePort,
  isPostgresNeeded,
  type PostgresServer,
} from '../storage/postgres-server.ts'

/** A call with this much time ends because nothing is due, also on a busy machine. */
const AMPLE = { forMs: 60_000 }
const BRIEF = { forMs: 3_000 }
const HOUR_MS = 3_600_000
const never = () => new Promise<never>(() => {})

describe.runIf(isPostgresNeeded)('a worker that has only the database', () => {
  let server: PostgresServer
  beforeAll(async () => {
    server = await createPostgresServer()
    await server.start()
  })
  afterAll(() => server?.dispose())

  async function newWorker(options: DatabaseWorkerOptions = {}) {
    const worker = await connect({ databaseUrl: server.url, clusterId: newName(), ...options })
    onTestFinished(() => worker.close())
    return worker
  }

  /** Calls `work` as a scheduler would. On a busy machine, a brief call may not even connect. */
  async function workUntilDone(
    worker: Awaited<ReturnType<typeof newWorker>>,
    options: WorkOptions,
  ) {
    for (;;) {
      const result = await worker.work(options).catch((error) => {
        if (error.code !== 'request_timeout') throw error
      })
      if (result?.nextDueAt === null) return
    }
  }

  it('sets up an empty database, and finishes children, jobs, sleeps and limits in one call', async () => {
    const worker = await newWorker()
    const limit = { name: 'api', concurrency: 1 }
    worker.workflow(
      'double',
      (run, n: number) => run.step('double', () => sleep(20, 2 * n), { limit }),
      { queue: { maxOpenPerKey: 2 } },
    )
    worker.consume<number[]>('sums', ({ payload }) => payload.reduce((a, b) => a + b))
    worker.workflow('main', async (run) => {
      const parts = await Promise.all(
        [1, 2, 3].map((n) => run.child(`part-${n}`, 'double', n, { fairKey: 'a' })),
      )
      await run.sleep('rest', 1_200)
      await run.step('say', (step) => step.output.write('hello'))
      return run.job('sum', 'sums', parts)
    })
    const run = await worker.workflows.start('main', null)
    expect((await run.status()).state).toBe('waiting')
    expect(await worker.work(AMPLE)).toEqual({ nextDueAt: null })
    expect(await run.status()).toMatchObject({ state: 'completed', result: 12 })
    const events: unknown[] = []
    for await (const event of run.output()) events.push(event)
    expect(JSON.stringify(events)).toContain('hello')
  })

  it('lets siblings take strict turns', async () => {
    const worker = await newWorker()
    worker.workflow('account', payments(waitForVeto(300)), { queue: ONE_AT_A_TIME })
    const run = await worker.workflows.start('account', [10, 20], ACCOUNT)
    await workUntilDone(worker, AMPLE)
    expect(await run.result()).toBe(70)
  })

  it('cancels an overdue run although a stopped cluster has many older ones', async () => {
    const [stopped, worker] = [await newWorker(), await newWorker()]
    for (const each of [stopped, worker]) each.workflow('wait', (run) => run.waitFor('never'))
    await Promise.all(
      Array.from({ length: 250 }, () => stopped.workflows.start('wait', null, { timeoutMs: 1 })),
    )
    await stopped.close()
    const run = await worker.workflows.start('wait', null, { timeoutMs: 2_000 })
    expect(await worker.work(AMPLE)).toMatchObject({ nextDueAt: null })
    expect(await run.status()).toMatchObject({ state: 'cancelled' })
  })

  it.each(['UTF8', 'SQL_ASCII'])('resumes a run with any name in %s', async (encoding) => {
    const url = new URL(server.url)
    url.pathname = encoding
    await poolOf(server.url).query(
      `CREATE DATABASE "${encoding}" ENCODING '${encoding}' TEMPLATE template0`,
    )
    const worker = await newWorker({ databaseUrl: url.href })
    worker.workflow('prüfung', (run) => run.sleep('rest', 1_500).then(() => 'woken'))
    const run = await worker.workflows.start('prüfung', null)
    await worker.work(AMPLE)
    expect(await run.status()).toMatchObject({ state: 'completed' })
  })

  it('says when the next sleep, delay, deadline or schedule is due, and does not wait for it', async () => {
    const worker = await newWorker()
    worker.workflow('wait', (run, ms: number | null) =>
      ms ? run.sleep('rest', ms) : run.waitFor('go'),
    )
    const { workflows } = worker
    const dueInHours = async () => {
      const { nextDueAt } = await worker.work(AMPLE)
      return nextDueAt && Math.round((nextDueAt.getTime() - Date.now()) / HOUR_MS)
    }
    const waiting = await workflows.start('wait', null)
    expect(await dueInHours()).toBe(null)
    await workflows.start('wait', 9 * HOUR_MS)
    expect(await dueInHours()).toBe(9)
    await workflows.start('wait', null, { delaySeconds: 7 * 3_600 })
    expect(await dueInHours()).toBe(7)
    await workflows.start('wait', null, { timeoutMs: 5 * HOUR_MS })
    expect(await dueInHours()).toBe(5)
    const at = new Date(Date.now() + 3 * HOUR_MS)
    await workflows.schedule('wait', 'daily', {
      cron: `${at.getUTCMinutes()} ${at.getUTCHours()} * * *`,
    })
    await waiting.signal('go', 'now')
    expect(await dueInHours()).toBe(3)
    expect((await waiting.status()).result).toBe('now')
  })

  it('fails a step that can never fit, and says what to do', async () => {
    const worker = await newWorker()
    const failures: unknown[] = []
    const options = { onError() {}, onFailed: ({ id }: { id: string }) => failures.push(id) }
    worker.workflow('long', (run) => run.step('render', never, { retries: 0 }), options)
    const run = await worker.workflows.start('long', null)
    await workUntilDone(worker, BRIEF)
    await expect(run.result()).rejects.toThrow(/'render'.*work\(\{ forMs: 3000 \}\)/)
    expect(failures).toEqual([run.id])
  })

  it('repeats a step or a job that began too late, without using a retry', async () => {
    const worker = await newWorker()
    const signals: Record<string, AbortSignal> = {}
    const hangOnce = (name: string, signal: AbortSignal) => {
      if (name in signals) return 'done'
      signals[name] = signal
      return never()
    }
    await worker.declareQueue('late', { maxRetries: 0 })
    worker.consume('late', ({ signal }) => hangOnce('job', signal))
    worker.workflow('late', async (run) => {
      await run.step('first', () => sleep(1_500))
      const step = run.step('second', ({ signal }) => hangOnce('step', signal), { retries: 0 })
      return Promise.all([step, run.job('third', 'late', null)])
    })
    const run = await worker.workflows.start('late', null)
    await workUntilDone(worker, { forMs: 12_000, stepMs: 0 })
    expect(await run.result()).toEqual(['done', 'done'])
    expect(Object.values(signals).map(({ reason }) => reason.code)).toEqual(
      Array(2).fill('work_time_limit'),
    )
  })

  it('lets a step span many calls while it saves checkpoints or stores inner steps', async () => {
    const worker = await newWorker()
    worker.workflow('import', (run) =>
      Promise.all([
        run.step(
          'rows',
          async ({ checkpoint, saveCheckpoint }) =>
            checkpoint < 2 ? saveCheckpoint(checkpoint + 1).then(never) : checkpoint,
          { checkpoint: 0, retries: 0 },
        ),
        run.step(
          'outer',
          ({ attempt }) =>
            attempt < 3 ? run.step(`inner-${attempt}`, () => 1).then(never) : 'done',
          { retries: 0 },
        ),
      ]),
    )
    const run = await worker.workflows.start('import', null)
    await workUntilDone(worker, BRIEF)
    expect(await run.result()).toEqual([2, 'done'])
  })

  it('serves each of many calls that overlap', async () => {
    const worker = await newWorker()
    worker.workflow('echo', (run, n: number) => run.step('echo', () => n))
    await worker.setUp()
    const requests = Array.from({ length: 30 }, async (_, n) => {
      await sleep(3 * n * n)
      const run = await worker.workflows.start('echo', n)
      await worker.work(AMPLE)
      return (await run.status()).result
    })
    expect(await Promise.all(requests)).toEqual([...requests.keys()])
  })

  it('opens no second session for a run that is started while it connects', async () => {
    const name = newName()
    const worker = await newWorker({ name })
    await (await newWorker()).setUp()
    const pool = poolOf(server.url)
    await pool.query(`
      CREATE TABLE public.session_seen (id text, node text);
      CREATE FUNCTION see_session() RETURNS trigger LANGUAGE plpgsql AS
        'BEGIN INSERT INTO public.session_seen VALUES (NEW.id, NEW.node); RETURN NULL; END';
      CREATE TRIGGER seen AFTER INSERT ON mpreg.owner FOR EACH ROW EXECUTE FUNCTION see_session()`)
    onTestFinished(async () => void (await pool.query('DROP FUNCTION see_session CASCADE')))
    worker.workflow('one', (run) => run.step('first', () => 1))
    void worker.work()
    expect(await (await worker.workflows.start('one', null)).result()).toBe(1)
    const { rows } = await pool.query('SELECT FROM session_seen WHERE node = $1', [name])
    expect(rows).toHaveLength(1)
  })

  it('gives a step the time of a later call that overlaps', async () => {
    const worker = await newWorker()
    worker.workflow('slow', (run) => run.step('slow', ({ attempt }) => sleep(3_500, attempt)))
    const run = await worker.workflows.start('slow', null)
    const [first, second] = await Promise.all([worker.work(BRIEF), worker.work(AMPLE)])
    expect([first.nextDueAt, second.nextDueAt, await run.result()]).toEqual([
      expect.any(Date),
      null,
      1,
    ])
  })

  it('releases a job that a handler has blocked, before it returns', async () => {
    const worker = await newWorker()
    const seen: unknown[] = []
    worker.consume('chain', async ({ messageId, payload }) => {
      seen.push(payload)
      if (payload === 1)
        await worker.submit('chain', 2, { after: [worker.job('chain', messageId)] })
    })
    await worker.submit('chain', 1)
    await worker.work(AMPLE)
    expect(seen).toEqual([1, 2])
  })

  it('fails a job whose dependency has lost its queue, once no node can have it', async () => {
    await poolOf(server.url).query('CREATE DATABASE deleted')
    const databaseUrl = new URL('/deleted', server.url).href
    const clusterId = newName()
    const worker = await newWorker({ clusterId, databaseUrl })
    const pool = poolOf(databaseUrl)
    const node = await startNode(databaseUrl, { clusterId })
    await expect
      .poll(async () => (await pool.query('SELECT node FROM mpreg.owner')).rows)
      .toEqual([{ node: node.url }])
    await node.stop()
    await worker.declareQueue('first')
    worker.consume('second', () => {})
    const job = await worker.submit('second', null, { after: [await worker.submit('first', null)] })
    await pool.query("DELETE FROM mpreg.queue WHERE name = 'first'")
    const { nextDueAt } = await worker.work(AMPLE)
    expect([nextDueAt, (await job.status()).state]).toEqual([expect.any(Date), 'blocked'])
    await pool.query("UPDATE mpreg.owner SET seen = seen - interval '10 min'")
    expect(await worker.work(AMPLE)).toEqual({ nextDueAt: null })
    expect((await job.status()).error).toContain('its queue does not exist')
  })

  it('excuses only five late starts of a message', async () => {
    const clusterId = newName()
    const sender = await newWorker({ clusterId })
    await sender.declareQueue('unlucky', { maxRetries: 0 })
    await sender.send('unlucky', null)
    const job = await sender.submit('unlucky', null)
    const starts: string[] = []
    const worker = await newWorker({ clusterId })
    let late = Promise.withResolvers<void>()
    worker.consume('other', () => sleep(500).then(late.resolve))
    for (let isDone = false; !isDone && starts.length <= 12;) {
      late = Promise.withResolvers()
      await worker.send('other', null)
      // On a busy machine, a brief call may not even connect.
      const working = worker.work({ forMs: 4_000, stepMs: 0 }).catch(() => {})
      await Promise.race([late.promise, working])
      await using _ = worker.consume(
        'unlucky',
        ({ messageId }) => starts.push(messageId) && never(),
        { concurrency: 2, onError() {} },
      )
      await working
      isDone = starts.length === 12 && (await job.status()).state === 'failed'
    }
    expect(starts).toHaveLength(12)
    await expect(job.result()).rejects.toThrow('set stepMs')
  })

  it.each(['consume', 'consumeBatch', 'workflow'] as const)(
    'can be closed from a handler of %s, which still completes',
    async (method) => {
      const clusterId = newName()
      const [worker, client] = [await newWorker({ clusterId }), await newWorker({ clusterId })]
      const close = () => sleep(1).then(() => worker.close())
      if (method === 'workflow') worker.workflow('last', (run) => run.step('close', close))
      else worker[method]('last', close)
      await worker.setUp()
      const job = await (method === 'workflow'
        ? client.workflows.start('last', null)
        : client.submit('last', null))
      await worker.work()
      expect((await job.status()).state).toBe('completed')
    },
  )

  it('breaks a deadlock of slots, although nothing is due', async () => {
    const worker = await newWorker()
    const options = { queue: { maxOpenPerKey: 1 }, onError() {} }
    worker.workflow(
      'move',
      (run, fairKey: string | null) => fairKey && run.child('other', 'move', null, { fairKey }),
      options,
    )
    const runs = [
      await worker.workflows.start('move', 'b', { fairKey: 'a' }),
      await worker.workflows.start('move', 'a', { fairKey: 'b' }),
    ]
    await worker.work(AMPLE)
    const states = await Promise.all(runs.map(async (run) => (await run.status()).state))
    expect(states.sort()).toEqual(['completed', 'failed'])
  })

  it('keeps its database from being taken for a restored copy between two calls', async () => {
    await poolOf(server.url).query('CREATE DATABASE production')
    const databaseUrl = new URL('/production', server.url).href
    const worker = await newWorker({ databaseUrl })
    worker.workflow('echo', () => null)
    await worker.work(AMPLE)
    const copy = new RestoredDatabase(databaseUrl)
    onTestFinished(() => copy.close())
    await copy.open()
    // The heartbeats of nodes are watched for only seven seconds.
    const called = sleep(8_000).then(() => worker.work(AMPLE))
    await expect(copy.inspect()).rejects.toMatchObject({ code: 'storage_in_use' })
    await called
  })

  it('prunes ended jobs, and leaves one heartbeat for all its calls', async () => {
    const worker = await newWorker({ jobOutcomesMax: 1, name: 'tidy' })
    worker.workflow('echo', () => null)
    for (let round = 0; round < 3; round++) {
      await worker.workflows.start('echo', null, { id: `run-${round}` })
      await worker.work(AMPLE)
    }
    expect((await worker.workflows.get('echo', 'run-0').status()).state).toBe('unknown')
    expect(
      (await poolOf(server.url).query("SELECT FROM mpreg.owner WHERE node = 'tidy'")).rows,
    ).toHaveLength(1)
  })

  it('keeps ended jobs for as long as the nodes or other workers were set to', async () => {
    const clusterId = newName()
    const sql = (text: string) => poolOf(server.url).query(text, [clusterId])
    const OWN = 'queue IN (SELECT number FROM mpreg.queue WHERE cluster = $1)'
    async function keptAfter(days: number, options: DatabaseWorkerOptions): Promise<number> {
      await sql(`UPDATE mpreg.job SET ended = now() - interval '${days} days' WHERE ${OWN}`)
      const worker = await newWorker({ clusterId, ...options })
      worker.workflow('echo', () => null)
      await worker.work(AMPLE)
      return (await sql(`SELECT FROM mpreg.job WHERE ${OWN}`)).rows.length
    }
    const node = await startNode(server.url, { clusterId, jobOutcomeSeconds: 7 * 86_400 })
    node.workflow('echo', () => null)
    await (await node.workflows.start('echo', null)).result()
    const limitsOf = "SELECT FROM mpreg.pair WHERE namespace = 'retention of ' || $1"
    await expect.poll(async () => (await sql(limitsOf)).rows, { timeout: 30_000 }).toHaveLength(1)
    await node.stop()
    expect(await keptAfter(6, {})).toBe(1)
    expect(await keptAfter(6, { jobOutcomeSeconds: 60 })).toBe(1)
    expect(await keptAfter(20, { jobOutcomeSeconds: 30 * 86_400 })).toBe(1)
    const stored = `${limitsOf} AND value LIKE '%${30 * 86_400}%'`
    await expect.poll(async () => (await sql(stored)).rows, { timeout: 30_000 }).toHaveLength(1)
    expect(await keptAfter(29, {})).toBe(1)
    await expect.poll(() => keptAfter(31, {}), { timeout: 30_000 }).toBe(0)
  })

  it('stays idle beside workers with other limits, and shortens their time when it starts', async () => {
    // Overdue work of any cluster keeps all workers of a database busy, and other tests leave some.
    await poolOf(server.url).query('CREATE DATABASE idle')
    const databaseUrl = new URL('/idle', server.url).href
    const [clusterId, pool] = [newName(), poolOf(databaseUrl)]
    const STORED = `SELECT value::json->'seconds' AS seconds FROM mpreg.pair
      WHERE namespace = 'retention of ' || $1`
    const stored = async () => (await pool.query(STORED, [clusterId])).rows
    async function workerWith(options: DatabaseWorkerOptions) {
      const worker = await newWorker({ clusterId, databaseUrl, ...options })
      worker.workflow('echo', () => null)
      return worker
    }
    async function workUntilStored(worker: Awaited<ReturnType<typeof newWorker>>, seconds: number) {
      await expect
        .poll(() => worker.work(AMPLE).then(stored), { timeout: 30_000 })
        .toEqual([{ seconds }])
    }
    const long = await workerWith({ jobOutcomeSeconds: 900_000 })
    const short = await workerWith({ jobOutcomeSeconds: 60 })
    await workUntilStored(long, 900_000)
    await workUntilStored(short, 60)
    await workUntilStored(long, 900_000)

    const asked = vi.spyOn(IdleCheck.prototype, 'idleForMs')
    onTestFinished(() => asked.mockRestore())
    for (const worker of [await workerWith({ jobOutcomesMax: 5 }), short, long]) {
      asked.mockClear()
      // On a busy machine, a call may start its session before it has asked.
      while (asked.mock.calls.length === 0) await worker.work(AMPLE)
      expect(await asked.mock.results[0]?.value).toBeGreaterThan(0)
    }
    await short.workflows.start('echo', null)
    await short.work(AMPLE)
    expect(await stored()).toEqual([{ seconds: 900_000 }])
  })

  it('works without a time limit until it is closed, and a node goes on with its run', async () => {
    const clusterId = newName()
    const worker = await newWorker({ clusterId })
    const begun = Promise.withResolvers<void>()
    const working = Promise.withResolvers<string>()
    worker.workflow('relay', async (run) => [
      await run.step('a', () => {
        begun.resolve()
        return working.promise
      }),
      await run.step('b', () => 'worker'),
    ])
    const work = worker.work()
    const { id } = await worker.workflows.start('relay', null)
    await begun.promise
    const closed = worker.close()
    setImmediate(() => working.resolve('worker'))
    await Promise.all([closed, work])
    const node = await startNode(server.url, { clusterId })
    onTestFinished(() => node.stop())
    node.workflow('relay', async (run) => [
      await run.step('a', () => 'node'),
      await run.step('b', () => 'node'),
    ])
    expect(await node.workflows.get('relay', id).result()).toEqual(['worker', 'node'])
  })

  it('stores its measurements, which a node that starts later counts exactly once', async () => {
    const clusterId = newName()
    const requests = Array.from({ length: 4 }, async () => {
      const worker = await newWorker({ clusterId })
      worker.workflow('order', (run) => run.step('charge', () => null))
      for (let round = 0; round < 3; round++) {
        await worker.workflows.start('order', null)
        await workUntilDone(worker, AMPLE)
      }
    })
    await Promise.all(requests)
    const laptop = await startMonitored({ clusterId, databaseUrl: server.url, port: 0 })
    onTestFinished(laptop.stop)
    const steps = async () => (await laptop.json('/mgmt/v1/work?kind=step')).body.work
    await expect.poll(steps, { interval: 500 }).toMatchObject([{ name: 'order/charge', count: 12 }])
  })

  it('refuses what it cannot do', async () => {
    const worker = await newWorker()
    await expect(worker.work(AMPLE)).rejects.toThrow('call workflow or consume first')
    await expect(worker.work({ forMs: 50 })).rejects.toThrow(/forMs.*milliseconds/)
    await expect(worker.work({ forMs: 5_000, stepMs: 5_000 })).rejects.toThrow('lower stepMs')
    const borrowing = await connect({ pool: poolOf(server.url) })
    expect(() => borrowing.workflow('a', () => {})).toThrow('pass databaseUrl')
    worker.workflow('calling', (run) => run.call('ask', 'price'), {
      onError() {},
      steps: { retries: 0 },
    })
    const run = await worker.workflows.start('calling', null)
    await worker.work(AMPLE)
    await expect(run.result()).rejects.toThrow("cannot call the function 'price'")
    const lost = await newWorker({ databaseUrl: `postgres://a@127.0.0.1:${await freePort()}/a` })
    lost.workflow('a', () => {})
    await expect(lost.work(AMPLE)).rejects.toMatchObject({ code: 'not_connected' })
    await expect(lost.workflows.start('a', null)).rejects.toMatchObject({ code: 'not_connected' })
  })

  it('keeps the options that an operator has changed since its first call', async () => {
    const clusterId = newName()
    const [worker, operator] = [await newWorker({ clusterId }), await newWorker({ clusterId })]
    worker.workflow('a', () => {}, { queue: { maxSize: 50 } })
    await worker.work(AMPLE)
    await operator.declareQueue('workflow.a', { maxSize: 5_000 })
    await worker.work(AMPLE)
    expect((await operator.declareQueue('workflow.a', { maxSize: 5_000 })).status).toBe('unchanged')
  })

  it('goes on working while onFailed runs', async () => {
    const worker = await newWorker()
    const results: unknown[] = []
    async function onFailed() {
      await sleep(3_000)
      results.push(await (await worker.submit('mails', null)).result())
    }
    await worker.declareQueue('orders', { maxRetries: 0 })
    worker.consume('mails', () => 'sent')
    worker.consume('orders', () => Promise.reject(new Error('no')), { onFailed, onError() {} })
    await worker.submit('orders', null)
    await worker.work(AMPLE)
    expect(results).toEqual(['sent'])
  })

  it('reports an onFailed that outlasts its call', async () => {
    const worker = await newWorker()
    const errors: string[] = []
    const onError = (error: unknown) => void errors.push((error as Error).name)
    await worker.declareQueue('orders', { maxRetries: 0 })
    worker.consume('orders', () => Promise.reject(new Error('no')), { onFailed: never, onError })
    await worker.submit('orders', null)
    while (errors.length < 2) await worker.work({ forMs: 6_000 }).catch(() => {})
    expect(errors).toEqual(['Error', 'WorkTimeLimitError'])
  })

  it('begins new work while an earlier call lets its last step finish', async () => {
    const worker = await newWorker()
    const [begun, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    worker.consume('slow', ({ attempt }) => {
      begun.resolve()
      return released.promise.then(() => attempt)
    })
    worker.consume('quick', () => released.resolve())
    const slow = await worker.submit('slow', null)
    const first = worker.work({ forMs: 30_000, stepMs: 21_000 })
    await Promise.all([begun.promise, sleep(6_500)])
    await worker.submit('quick', null)
    await Promise.all([first, worker.work(AMPLE)])
    expect(await slow.result()).toBe(1)
  })

  it.each([
    ['the rate of the queue', { maxDeliveriesPerSecond: 0.001 }, {}],
    ['the rate of a key', { maxDeliveriesPerSecondPerKey: 0.001 }, { fairKey: 'a' }],
    ['the retry of an earlier message of its key', {}, { orderKey: 'a' }],
  ])('does not wait for a message that is held back by %s', async (_, queue, options) => {
    const worker = await newWorker()
    await worker.declareQueue('held', queue)
    const fail = () => Promise.reject(new Error('no'))
    worker.consume('held', fail, { retryDelaySeconds: 1_000, onError() {} })
    for (const payload of [1, 2]) await worker.send('held', payload, options)
    const { nextDueAt } = await worker.work(AMPLE)
    expect(Number(nextDueAt) - Date.now()).toBeGreaterThan(900_000)
  })

  it('does not wait for the messages of a consumer that has stopped', async () => {
    const worker = await newWorker()
    worker.consume('other', () => {})
    const consumer = worker.consume('once', () => void consumer.stop())
    for (const payload of [1, 2]) await worker.send('once', payload)
    expect(await worker.work(AMPLE)).toEqual({ nextDueAt: null })
  })

  it('does its other work, and then rejects if a declaration was refused', async () => {
    const worker = await newWorker()
    worker.workflow('good', () => 1)
    const run = await worker.workflows.start('good', null)
    worker.workflow('bad', () => {}, { queue: { maxSize: -1 }, onError() {} })
    await expect(worker.work(AMPLE)).rejects.toThrow(/max_?size/i)
    await expect(worker.workflows.start('bad', null)).rejects.toThrow(/max_?size/i)
    expect((await run.status()).state).toBe('completed')
  })

  it('says that work is left if its time ends during its declarations', async () => {
    const clusterId = newName()
    const [first, second] = [await newWorker({ clusterId }), await newWorker({ clusterId })]
    first.workflow('a', () => {})
    await first.workflows.start('a', null)
    const session = await poolOf(server.url).connect()
    onTestFinished(() => session.release(true))
    await session.query('BEGIN')
    await session.query('SELECT FROM mpreg.queue WHERE cluster = $1 FOR SHARE', [clusterId])
    second.workflow('a', () => {}, { queue: { maxSize: 7 } })
    expect(await second.work({ forMs: 8_000 })).toEqual({ nextDueAt: expect.any(Date) })
  })

  it('fires the schedule of a queue', async () => {
    const worker = await newWorker()
    const payloads: unknown[] = []
    worker.consume('ticks', ({ payload }) => {
      payloads.push(payload)
      return worker.queues.unschedule('ticks', 'often')
    })
    await worker.queues.schedule('ticks', 'often', { cron: '*/2 * * * * *', payload: 'tick' })
    expect(await worker.work(AMPLE)).toEqual({ nextDueAt: null })
    expect(payloads[0]).toBe('tick')
  })

  it('lets its process end, says nothing, and has loaded neither the executor nor the cluster', async () => {
    const program = `
      import { registerHooks } from 'node:module'
      const files = []
      registerHooks({ load: (url, context, next) => (files.push(url), next(url, context)) })
      const { connect } = await import('${new URL('../../../src/postgres.ts', import.meta.url)}')
      const worker = await connect('${server.url}')
      worker.workflow('echo', (run) => run.step('echo', () => 7))
      const run = await worker.workflows.start('echo', null)
      await worker.work({ forMs: 60_000 })
      console.log(JSON.stringify([await run.result(), files]))`
    const env = { ...process.env, NODE_OPTIONS: '' }
    const { stderr, stdout } = await promisify(execFile)(
      process.execPath,
      ['--input-type=module', '-e', program],
      { env },
    )
    const [result, files] = JSON.parse(stdout) as [number, string[]]
    expect([result, stderr]).toEqual([7, ''])
    expect(
      files.filter((file) => /job-service|executor|\/cluster\/|\/node\/host\//.test(file)),
    ).toEqual([expect.stringContaining('job-service')])
  })
})

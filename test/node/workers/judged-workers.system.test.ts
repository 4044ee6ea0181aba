/** The records, traces and problems of real workers, with and without a node that watches. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { createRealEnv, silentLog } from '../../../src/core/base/index.ts'
import type { Problem } from '../../../src/core/wire/index.ts'
import { BucketStore } from '../../../src/node/management/evidence/bucket-store.ts'
import { CALL_LIMITS, type CallRecord } from '../../../src/node/management/workers/call-record.ts'
import { WorkerJudge } from '../../../src/node/management/workers/worker-judge.ts'
import { workerSourceOf } from '../../../src/node/management/workers/worker-source.ts'
import { openPostgresStorage } from '../../../src/node/storage/postgres/storage.ts'
import { ProblemBook } from '../../../src/observe/diagnosis/index.ts'
import { connect, type DatabaseWorkerOptions } from '../../../src/postgres.ts'
import { newName, poolOf, useDatabase } from '../../jobs/database-client/database.ts'
import { startMonitored } from '../../support/monitored-node.ts'
import { isPostgresNeeded } from '../storage/postgres-server.ts'

const CALL = { forMs: 60_000, scheduled: true }
const TOKEN = 'the-token-of-an-operator-0123456789'
const PATIENTLY = { timeout: 90_000, interval: 250 }

describe.runIf(isPostgresNeeded)('workers without a node', { timeout: 150_000 }, () => {
  const database = useDatabase()

  async function newWorker(options: DatabaseWorkerOptions = {}) {
    const { clusterId = newName() } = options
    const worker = await connect({ databaseUrl: database.url, ...options, clusterId })
    onTestFinished(() => worker.close())
    return { worker, clusterId }
  }

  async function pairs(clusterId: string, namespace: string): Promise<string[]> {
    const rows = await database.sql<{ value: string }>(
      'SELECT value FROM mpreg.pair WHERE namespace LIKE $1 ORDER BY expires',
      [`%${clusterId}/%${namespace}%`],
    )
    return rows.map(({ value }) => value)
  }

  const callsOf = async (clusterId: string): Promise<CallRecord[]> =>
    (await pairs(clusterId, 'worker_calls')).map((text) => JSON.parse(text))

  function storageOf(cluster: string) {
    const storage = openPostgresStorage({ url: database.url, cluster, node: 'judge' })
    onTestFinished(() => storage.close())
    return storage
  }

  /** Asks a new judge, whose clock is ahead by some seconds. */
  async function problemsIn(seconds: number, clusterId: string): Promise<readonly Problem[]> {
    const real = createRealEnv({ log: silentLog })
    const env = { ...real, clock: { ...real.clock, wall: () => real.clock.wall() + seconds } }
    const book = new ProblemBook(env)
    // Tests poll this, so its connections must not last until their end.
    const storage = openPostgresStorage({ url: database.url, cluster: clusterId, node: 'judge' })
    const found = new WorkerJudge(env, { clusterId }).refresh(workerSourceOf(storage))
    book.update(await found.finally(() => storage.close()))
    return book.present()
  }

  async function watch(clusterId: string, more: object = {}) {
    const settings = { databaseUrl: database.url, clusterId, port: 0, monitoringPort: 0 }
    const path = join(await mkdtemp(join(tmpdir(), 'mpreg-alerts-')), 'alerts.jsonl')
    onTestFinished(() => rm(dirname(path), { recursive: true, force: true }))
    const alerting = {
      channels: [{ channelId: 'ops', backend: 'file', config: { path } }],
      routingRules: [{ ruleId: 'all', targetChannels: ['ops'] }],
    }
    const node = await startMonitored({
      ...settings,
      alerting,
      monitoringToken: TOKEN,
      ...more,
    })
    onTestFinished(() => node.stop())
    const get = async (path: string) =>
      (await node.json(`/mgmt/v1${path}`, { headers: { authorization: `Bearer ${TOKEN}` } })).body
    const takeOne = (queue: string) =>
      node.node.callWith({ kwargs: { queue_name: queue, subscriber_id: 'once' } }, 'queue_receive')
    return {
      get,
      takeOne,
      stop: () => node.stop(),
      sent: () => existsSync(path) && readFileSync(path, 'utf8').includes('work_failing'),
      problems: async (): Promise<Problem[]> => (await get('/problems')).problems,
    }
  }

  it('record each call once, with its options and its result', async () => {
    const { clusterId, worker } = await newWorker({ name: 'shop', release: 'r7' })
    worker.workflow('nap', async (run) => {
      await run.step('yawn', () => 1)
      await run.sleep('rest', 3_600_000)
    })
    await worker.work(CALL)
    await worker.workflows.start('nap', null)
    const { nextDueAt } = await worker.work({ forMs: 30_000 })
    const common = { name: 'shop', release: 'r7', queues: ['workflow.nap'], running: [] }
    expect(await callsOf(clusterId)).toMatchObject([
      { ...common, is_scheduled: true, for_ms: 60_000, tasks: 0, end: {} },
      {
        ...{ ...common, is_scheduled: false, for_ms: 30_000 },
        begun: expect.arrayContaining([{ queue: 'workflow.nap', step: 'yawn' }]),
        end: { next_due_at: Number(nextDueAt) / 1000 },
      },
    ])
  })

  it('write the record of an idle call only at its start and its end', async () => {
    const databaseUrl = await database.another()
    const { worker } = await newWorker({ databaseUrl })
    worker.consume('mails', () => {})
    await worker.work(CALL)
    const pool = poolOf(databaseUrl)
    await pool.query(`
      CREATE TABLE public.written (namespace text);
      CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql
        AS 'BEGIN INSERT INTO public.written VALUES (NEW.namespace); RETURN NULL; END';
      CREATE TRIGGER noting AFTER INSERT OR UPDATE ON mpreg.pair FOR EACH ROW EXECUTE FUNCTION note()`)
    await worker.work(CALL)
    const { rows } = await pool.query(
      "SELECT FROM public.written WHERE namespace LIKE '%worker_calls'",
    )
    expect(rows).toHaveLength(2)
  })

  it("record the scheduler's call that overlaps that of a request", async () => {
    const { clusterId, worker } = await newWorker()
    const [begun, mayEnd] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    worker.consume('mails', () => [begun.resolve(), mayEnd.promise][1])
    await worker.submit('mails', 1)
    const first = worker.work({ forMs: 60_000 })
    await begun.promise
    const second = worker.work(CALL)
    await vi.waitFor(async () => expect(await callsOf(clusterId)).toHaveLength(2), PATIENTLY)
    mayEnd.resolve()
    await Promise.all([first, second])
    expect(await callsOf(clusterId)).toMatchObject([
      { is_scheduled: false, end: {} },
      { is_scheduled: true, end: {} },
    ])
  })

  it('give signs of life in an idle call without forMs', async () => {
    const { clusterId, worker } = await newWorker()
    worker.consume('mails', () => {})
    const working = worker.work()
    await vi.waitFor(async () => {
      const [{ seen_at = 0, started_at = 0 } = {}] = await callsOf(clusterId)
      expect(seen_at - started_at).toBeGreaterThan(3)
    }, PATIENTLY)
    await Promise.all([worker.close(), working])
    expect(await callsOf(clusterId)).toMatchObject([{ end: {} }])
  })

  it('keep a bounded number of records, and a busy lane displaces no other', async () => {
    const { workerCalls } = storageOf(newName())
    const limits = { perLane: 5, total: 12 }
    let count = 0
    const write = (lane: string) =>
      workerCalls.write({ key: `${lane}/${++count}`, value: lane, expiresMs: 9 + count }, limits, 0)
    await write('rare')
    await Promise.all(Array.from({ length: CALL_LIMITS.perLane }, () => write('busy')))
    await write('other')
    const kept = (await workerCalls.expiringAfter(0)).sort()
    expect(kept).toEqual([...Array(limits.perLane).fill('busy'), 'other', 'rare'])
    for (let lane = 0; lane < 30; lane++) await write(`lane${lane}`)
    expect(await workerCalls.expiringAfter(0)).toHaveLength(limits.total + 1)
  })

  it('name a stopped scheduler only once work is overdue', async () => {
    const { clusterId, worker } = await newWorker()
    worker.workflow('invoice', (run) => run.step('mail', () => 'sent'))
    await worker.workflows.start('invoice', null)
    for (let call = 0; call < 3; call++) await worker.work({ forMs: 60_000 })
    expect(await problemsIn(600, clusterId)).toEqual([])
    for (let run = 0; run < 2; run++) await worker.workflows.start('invoice', null)
    expect(await problemsIn(60, clusterId)).toEqual([])
    expect(await problemsIn(600, clusterId)).toMatchObject([
      {
        code: 'scheduler_stopped',
        severity: 'critical',
        summary: expect.stringMatching(/work\(\).*2 runs of workflow 'invoice' are overdue/),
      },
    ])
  })

  it('name the events that wait for a stopped scheduler', async () => {
    const { clusterId, worker } = await newWorker()
    worker.workflow('welcome', () => {}, { on: 'user.created' })
    await worker.work(CALL)
    await worker.events.send('user.created', 'ada')
    expect(await problemsIn(600, clusterId)).toMatchObject([
      { code: 'scheduler_stopped', summary: expect.stringContaining('1 event is overdue') },
    ])
  })

  it.each([
    ['plain', undefined, 'no route to …'],
    [
      'encrypted',
      { current: 'k1', keys: { k1: '5e'.repeat(32) } },
      'Error [no route] (message withheld).',
    ],
  ])('report the %s dead letters of a single call', async (_, encryption, error) => {
    const { clusterId, worker } = await newWorker({ encryption })
    await worker.declareQueue('mails', { maxRetries: 0 })
    const fail = () => Promise.reject(new RangeError('no route to ada@example.com'))
    worker.consume('mails', fail, { onError() {} })
    for (const payload of [1, 2, 3, 4]) await worker.send('mails', payload)
    await worker.work(CALL)
    const problem = {
      code: 'queue_dead_letters',
      severity: 'warning',
      summary: `Messages of queue 'mails' are failing, and it has 4 dead letters. A frequent error is: ${error}`,
    }
    await expect.poll(() => problemsIn(0, clusterId), PATIENTLY).toMatchObject([problem])
    expect(JSON.stringify(await problemsIn(0, clusterId))).not.toContain('ada@')
    expect(await (await watch(clusterId)).problems()).toMatchObject([problem])
    await database.sql("UPDATE mpreg.message SET died = died - interval '1 hour'")
    expect(await problemsIn(0, clusterId)).toEqual([])
  })

  it("judge each queue's dead letters by the rhythm of its own worker", async () => {
    const { clusterId, worker: nightly } = await newWorker({ name: 'nightly' })
    const { worker } = await newWorker({ clusterId })
    const nowMs = Date.now()
    onTestFinished(() => void vi.useRealTimers())
    for (const [one, queue] of [
      [nightly, 'reports'],
      [worker, 'mails'],
    ] as const) {
      await one.declareQueue(queue, { maxRetries: 0 })
      one.consume(queue, () => Promise.reject(new Error('no route')), { onError() {} })
      for (const payload of [1, 2, 3]) await one.send(queue, payload)
    }
    for (const days of [2, 1]) {
      vi.useFakeTimers({ toFake: ['Date'], now: nowMs - days * 86_400_000 })
      await nightly.work(CALL)
    }
    vi.useRealTimers()
    for (const one of [nightly, worker]) await one.work(CALL)
    await database.sql("UPDATE mpreg.message SET died = died - interval '1 day'")
    expect(await problemsIn(0, clusterId)).toMatchObject([{ subject: 'reports' }])
  })

  it('report a full queue', async () => {
    const { clusterId, worker } = await newWorker()
    await worker.declareQueue('mails', { maxSize: 2 })
    worker.consume('mails', () => {})
    for (const payload of [1, 2]) await worker.send('mails', payload, { delaySeconds: 3_600 })
    await worker.work(CALL)
    const problems = await problemsIn(0, clusterId)
    expect(problems).toMatchObject([{ code: 'queue_full', command: 'mpreg queue info mails' }])
    expect(JSON.stringify(problems)).not.toMatch(/ws:|node worker/)
  })

  it('report the runs that a rollback has left without a worker', async () => {
    const newer = await newWorker({ release: 'r2' })
    const { clusterId } = newer
    const older = await newWorker({ clusterId, release: 'r1' })
    for (const { worker } of [older, newer]) worker.workflow('invoice', () => {})
    newer.worker.workflow('refund', () => {})
    await newer.worker.work(CALL)
    await older.worker.work(CALL)
    expect(await problemsIn(600, clusterId)).toEqual([])
    await newer.worker.workflows.start('refund', null)
    expect(await problemsIn(60, clusterId)).toEqual([])
    expect(await problemsIn(600, clusterId)).toMatchObject([
      {
        code: 'queue_unattended',
        severity: 'critical',
        summary: expect.stringMatching(
          /1 run of workflow 'refund' is overdue, and worker 'worker' no/,
        ),
        evidence: expect.arrayContaining([expect.stringContaining('release r2')]),
      },
    ])
    await newer.worker.work(CALL)
    expect(await problemsIn(0, clusterId)).toEqual([])
    // A request to the earlier deployment is no rollback.
    await older.worker.work({ forMs: 60_000 })
    await newer.worker.workflows.start('refund', null)
    const codes = (await problemsIn(600, clusterId)).map(({ code }) => code)
    expect(codes).not.toContain('queue_unattended')
  })

  async function clusterWithFailures(): Promise<string> {
    const { clusterId, worker } = await newWorker()
    const fail = () => Promise.reject(new Error('no route'))
    worker.workflow('invoice', (run) => run.step('charge', fail, { retryDelayMs: 1 }), {
      onError() {},
    })
    for (let run = 0; run < 3; run++) await worker.workflows.start('invoice', null)
    await worker.work(CALL)
    // If the call crosses the end of an interval, its dead letters may be found first, and the
    // failing step only half a minute later.
    await expect
      .poll(() => problemsIn(0, clusterId), PATIENTLY)
      .toMatchObject([{ code: 'work_failing' }])
    return clusterId
  }

  it('alert through a younger replica if the oldest has no channel', async () => {
    const clusterId = await clusterWithFailures()
    const oldest = await watch(clusterId, { alerting: undefined })
    const younger = await watch(clusterId)
    // The younger replica leaves the alert to the oldest for a minute.
    const afterItsMinute = { ...PATIENTLY, timeout: PATIENTLY.timeout + 60_000 }
    await vi.waitFor(() => expect(younger.sent()).toBe(true), afterItsMinute)
    // The problem may reach the other replica later than its alert reaches the channel.
    await vi.waitFor(async () => {
      expect(await oldest.problems()).toMatchObject([{ code: 'work_failing' }])
    }, PATIENTLY)
  }, 210_000)

  it('get no second alert from a replica that starts', async () => {
    const clusterId = await clusterWithFailures()
    const first = await watch(clusterId)
    await vi.waitFor(() => expect(first.sent()).toBe(true), PATIENTLY)
    const second = await watch(clusterId)
    await vi.waitFor(async () => expect(await second.problems()).not.toEqual([]), PATIENTLY)
    await sleep(7_000)
    expect(second.sent()).toBe(false)
  })

  it('have one owner of their problems', async () => {
    const clusterId = await clusterWithFailures()
    const codesAt = async (node: Awaited<ReturnType<typeof watch>>) =>
      (await node.problems()).map(({ code }) => code)
    const [first, second] = [await watch(clusterId), await watch(clusterId)]
    expect((await first.get('/workers')).workers).toHaveLength(1)
    await vi.waitFor(async () => {
      for (const node of [first, second]) expect(await codesAt(node)).toContain('work_failing')
      expect([first.sent(), second.sent()]).toEqual([true, false])
    }, PATIENTLY)
  })

  it('leave no queue unattended between two calls, although it has dead letters', async () => {
    const { clusterId, worker } = await newWorker()
    await worker.declareQueue('mails', { maxRetries: 0 })
    worker.consume('mails', () => Promise.reject(new Error('no route')), { onError() {} })
    await worker.submit('mails', 1)
    await worker.work(CALL)
    await worker.submit('mails', 2)
    const node = await watch(clusterId)
    await worker.declareQueue('forgotten', { defaultVisibilityTimeoutSeconds: 1, maxRetries: 0 })
    for (const payload of [1, 2]) await worker.submit('forgotten', payload)
    await node.takeOne('forgotten')
    await vi.waitFor(async () => {
      expect(await node.problems()).toMatchObject([
        { code: 'queue_unattended', subject: 'forgotten' },
      ])
    }, PATIENTLY)
  })

  it('name the step in which they are killed, above what a node says about the queue', async () => {
    const clusterId = newName()
    const node = await watch(clusterId)
    for (let kills = 0; kills < 2; kills++) {
      const program = `${import.meta.dirname}/killed-worker.ts`
      const child = spawn(process.execPath, [program, database.url, clusterId], { stdio: 'ignore' })
      onTestFinished(() => void child.kill('SIGKILL'))
      await vi.waitFor(async () => {
        const {
          running = [],
          seen_at = 0,
          started_at = 0,
        } = (await callsOf(clusterId))[kills] ?? {}
        expect([running[0]?.step, seen_at - started_at > 2]).toEqual(['render', true])
      }, PATIENTLY)
      child.kill('SIGKILL')
      await once(child, 'exit')
    }
    const problem = {
      code: 'worker_killed',
      severity: 'critical',
      summary: expect.stringMatching(/after about \d+ s, in step 'render' of workflow 'invoice'/),
    }
    expect(await problemsIn(60, clusterId)).toMatchObject([problem])
    const consequences = expect.arrayContaining([
      expect.objectContaining({ code: expect.stringMatching(/^(queue_|runs_failed)/) }),
    ])
    await vi.waitFor(
      async () => expect(await node.problems()).toMatchObject([{ ...problem, consequences }]),
      PATIENTLY,
    )
    expect((await node.get('/workers')).workers).toMatchObject([
      { name: 'worker', calls: [{ state: 'killed' }, { state: 'killed' }] },
    ])
  })

  it('have one critical problem for a step that always fails, with a trace', async () => {
    const { clusterId, worker } = await newWorker()
    function charge(): never {
      throw new Error('the account is suspended')
    }
    worker.workflow('invoice', (run) => run.step('charge', charge, { retryDelayMs: 1 }), {
      onError() {},
    })
    for (let run = 0; run < 3; run++) await worker.workflows.start('invoice', null)
    await worker.work(CALL)
    const problem = {
      severity: 'critical',
      summary: expect.stringMatching(/charge.*the account is suspended/),
      traces: { bad: expect.any(String) },
    }
    expect(await problemsIn(120, clusterId)).toMatchObject([problem])
    // The node must repeat the copy of the trace if its first write fails.
    const { add } = BucketStore.prototype
    const adding = vi.spyOn(BucketStore.prototype, 'add')
    onTestFinished(() => adding.mockRestore())
    adding.mockImplementation(function (this: BucketStore, write) {
      if (write.shelf !== 'problems') return add.call(this, write)
      adding.mockRestore()
      return Promise.reject(new Error('the database is busy'))
    })
    const node = await watch(clusterId)
    await vi.waitFor(async () => {
      expect(await node.problems()).toMatchObject([problem])
      expect(await pairs(clusterId, 'evidence.problems')).not.toEqual([])
    }, PATIENTLY)
    await database.sql("DELETE FROM mpreg.pair WHERE namespace LIKE '%evidence.failures'")
    const [{ traces } = {}] = await node.problems()
    const trace = await node.get(`/timelines/${traces?.bad}`)
    expect(JSON.stringify(trace)).toMatch(/the account is suspended.*judged-workers/)
    expect(trace.missing).toBeUndefined()
  })

  it('store no trace with storeEvidence: false', async () => {
    const { clusterId, worker } = await newWorker({ storeEvidence: false })
    worker.consume('mails', () => Promise.reject(new Error('no route')), { onError() {} })
    await worker.declareQueue('mails', { maxRetries: 0 })
    await worker.submit('mails', 1)
    await worker.work(CALL)
    expect(await pairs(clusterId, 'worker_history')).not.toEqual([])
    expect(await pairs(clusterId, 'evidence')).toEqual([])
  })
})

/**
 * A call of `work` starts its background work only if it finds something due. Each case makes one
 * thing due for a worker that is warm and otherwise idle, so it fails if the call overlooks that.
 */
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/postgres.ts'
import { inTransaction, poolOf, useDatabase } from '../../jobs/database-client/database.ts'
import { CountingProxy } from '../../support/counting-proxy.ts'
import { sampleOf } from '../../support/sampled.ts'
import { isPostgresNeeded } from '../storage/postgres-server.ts'
import { ageDeployments } from './age-deployments.ts'

const CALL = { forMs: 60_000, scheduled: true }
const HOUR_MS = 3_600_000
const LATER = { delaySeconds: 3_600 }
const fail = () => Promise.reject(new Error('no'))

type World = Awaited<ReturnType<typeof createWorld>>
/** Makes something due, and returns a function that tells whether it has been done. */
type Case = (world: World) => Promise<() => boolean | Promise<boolean>>

/** `worker` serves the queue `mine` and the workflow `wait`. It does not serve `foreign`. */
async function createWorld(databaseUrl: string) {
  const proxy = await CountingProxy.start(databaseUrl)
  onTestFinished(() => proxy[Symbol.asyncDispose]())
  const pool = poolOf(databaseUrl)
  const seen: unknown[] = []
  async function newWorker(url = databaseUrl) {
    const worker = await connect({ databaseUrl: url })
    onTestFinished(() => worker.close())
    return worker
  }
  const [worker, other] = [await newWorker(proxy.url), await newWorker()]
  worker.consume('mine', ({ payload }) => void seen.push(payload), {
    onFailed: () => void seen.push('failure'),
  })
  worker.workflow('wait', (run) => run.waitFor('go'), { on: 'begin' })
  await other.declareQueue('foreign', { maxRetries: 0 })
  await worker.work(CALL)

  const sql = async (text: string, ...values: unknown[]) => (await pool.query(text, values)).rows
  const has = (rows: string) => async () => (await sql(`SELECT FROM ${rows}`)).length > 0
  const lacks = (rows: string) => async () => !(await has(rows)())
  /** Lets another instance work with these definitions, which it then loses. */
  async function elsewhere<T>(define: (instance: typeof worker) => Promise<T>): Promise<T> {
    const instance = await newWorker()
    const defined = await define(instance)
    await instance.work({ forMs: 60_000 })
    return defined
  }
  /** A call on a very busy machine starts its background work, so this tries several times. */
  async function idleCall() {
    for (let tries = 1; ; tries++) {
      proxy.reset()
      const result = await worker.work(CALL)
      if (proxy.connections === 1) return result
      expect(tries, 'the call was not idle').toBeLessThan(5)
    }
  }
  return { databaseUrl, elsewhere, has, idleCall, lacks, other, pool, seen, sql, worker }
}

/** Keeps other processes from releasing the jobs of the queue `mine`. */
async function hidingMine(sql: World['sql'], act: () => Promise<unknown>): Promise<void> {
  await sql("UPDATE mpreg.queue SET cluster = 'hidden' WHERE name = 'mine'")
  await act()
  await sql("UPDATE mpreg.queue SET cluster = 'default-cluster'")
}

/** Leaves a suspended run of a workflow that the worker does not serve. */
function suspendForeignRun({ elsewhere }: World) {
  return elsewhere((instance) => {
    instance.workflow('foreign', (run) => run.waitFor('go'), { queue: { maxOpenPerKey: 1 } })
    return instance.workflows.start('foreign', null, { fairKey: 'a' })
  })
}

function endForeignJobs({ elsewhere }: World, count: number) {
  return elsewhere(async (instance) => {
    instance.consume('foreign', () => {})
    for (let at = 0; at < count; at++) await instance.submit('foreign', at)
  })
}

/** Leaves failed runs of a workflow that the worker does not serve. */
function failForeignRuns({ elsewhere }: World, count: number, queue: object = {}) {
  return elsewhere(async (instance) => {
    instance.workflow('failing', fail, { onError() {}, queue })
    for (let at = 0; at < count; at++) await instance.workflows.start('failing', at)
  })
}

/** Leaves a run that has used a limit, and as many that wait for it for 1,000 seconds. */
async function useLimit({ worker }: World, waiting: number) {
  const limit = { name: 'slow', perSecond: 0.001 }
  worker.workflow('limited', (run) => run.step('call', () => 1, { limit }))
  for (let at = 0; at <= waiting; at++) await worker.workflows.start('limited', at)
  return worker.work(CALL)
}

const WORK: Record<string, Case> = {
  async 'a message'({ other, seen }) {
    await other.send('mine', 1)
    return () => seen.includes(1)
  },
  async 'a message whose delay ends within the call'({ other, seen }) {
    await other.send('mine', 1, { delaySeconds: 2 })
    return () => seen.includes(1)
  },
  async 'a schedule whose tick comes within the call'({ other, seen, sql }) {
    await other.queues.schedule('mine', 'yearly', { cron: '0 0 1 1 *', payload: 1 })
    await sql('UPDATE mpreg.schedule SET due = $1', Date.now() + 2_000)
    return () => seen.includes(1)
  },
  async 'a sleep that ends within the call'({ has, idleCall, other, sql }) {
    await other.workflows.start('wait', null)
    await idleCall()
    await sql("UPDATE mpreg.job SET wake = now() + interval '3 s'")
    return has("mpreg.job WHERE NOT isfinite(coalesce(wake, 'infinity'))")
  },
  async 'a failure handler'({ elsewhere, other, seen }) {
    await other.declareQueue('mine', { maxRetries: 0 })
    await elsewhere((instance) => {
      instance.consume('mine', fail, { onError() {} })
      return instance.submit('mine', null)
    })
    return () => seen.includes('failure')
  },
  async 'an event'({ has, other }) {
    await other.events.send('begin', {})
    return has("mpreg.job WHERE state = 'suspended'")
  },
  async 'a signal of a transaction'({ idleCall, other, pool }) {
    const run = await other.workflows.start('wait', null)
    await idleCall()
    await inTransaction(pool, (transaction) => run.signal('go', 1, { transaction }))
    return async () => (await run.status()).state === 'completed'
  },
  async 'a job whose dependency has ended'(world) {
    const { elsewhere, has, other, seen, sql } = world
    const first = await other.submit('foreign', null)
    await other.submit('mine', 1, { after: [first] })
    await hidingMine(sql, () => elsewhere(async (one) => one.consume('foreign', () => {})))
    expect(await has("mpreg.job WHERE state = 'blocked'")()).toBe(true)
    return () => seen.includes(1)
  },
  async 'a job whose dependency has lost its queue'({ idleCall, other, sql }) {
    const job = await other.submit('mine', 1, { after: [await other.submit('foreign', null)] })
    await idleCall()
    await sql("DELETE FROM mpreg.queue WHERE name = 'foreign'")
    return async () => (await job.status()).state === 'failed'
  },
  async 'a run whose child has ended'({ idleCall, other, sql, worker }) {
    worker.workflow('parent', (run) => run.job('child', 'foreign', null), { onError() {} })
    const run = await worker.workflows.start('parent', null)
    await idleCall()
    const [child] = (await sql('SELECT name FROM mpreg.message')) as [{ name: string }]
    await other.job('foreign', child.name).cancel()
    return async () => (await run.status()).state === 'failed'
  },
  async 'a deadlock of slots'({ has, sql, worker }) {
    worker.workflow(
      'move',
      (run, to: string | null) =>
        to ? run.child('other', 'move', null, { fairKey: to }) : run.waitFor('go'),
      { onError() {}, queue: { maxOpenPerKey: 1 } },
    )
    for (const [fairKey, to] of Object.entries({ a: 'b', b: 'c', c: null }))
      await worker.workflows.start('move', to, { fairKey })
    await worker.work(CALL)
    await sql("UPDATE mpreg.job SET slot_key = 'a' WHERE slot_key = 'c' AND slot_stage = 'waiting'")
    await sql('DELETE FROM mpreg.slot_change')
    return has('mpreg.job WHERE ended IS NOT NULL')
  },
  async 'a failed job whose dependency has been retried'({ other, sql, worker }) {
    const first = await other.submit('foreign', null, LATER)
    const second = await other.submit('mine', 1, { after: [first] })
    await first.cancel()
    await worker.work(CALL)
    expect((await second.status()).state).toBe('failed')
    await hidingMine(sql, async () => expect(await first.retry()).toBe(true))
    return async () => (await second.status()).state === 'blocked'
  },
  async 'a run whose turn at a limit has come'(world) {
    await useLimit(world, 1)
    const rows = await world.sql("SELECT value FROM mpreg.pair WHERE value LIKE '%dueMs%'")
    expect(rows).toHaveLength(1)
    for (const { value } of rows as { value: string }[]) {
      const aged = value.replace(/\b\d{13}\b/g, (time) => `${Number(time) - HOUR_MS}`)
      await world.sql('UPDATE mpreg.pair SET value = $2 WHERE value = $1', value, aged)
    }
    return world.lacks('mpreg.job WHERE ended IS NULL')
  },
}

const UPKEEP: Record<string, Case> = {
  async 'a delayed message'({ has, other, sql }) {
    await other.send('foreign', 1, LATER)
    await sql('UPDATE mpreg.message SET due = now()')
    return has('mpreg.message WHERE due IS NULL')
  },
  async 'a delivery that has timed out'({ lacks, other, sql }) {
    await other.send('foreign', 1)
    await sql("UPDATE mpreg.message SET due = now(), consumers = '{gone}', attempt = 1")
    return lacks('mpreg.message WHERE consumers IS NOT NULL AND died IS NULL')
  },
  async 'a superseded message'({ databaseUrl, lacks, other, pool }) {
    // Neither transaction sees the message of the other, and only the upkeep compares them.
    await inTransaction(pool, async (transaction) => {
      await other.send('foreign', 1, { replaceKey: 'a', transaction })
      await inTransaction(poolOf(databaseUrl), (second) =>
        other.send('foreign', 2, { replaceKey: 'a', transaction: second }),
      )
    })
    return lacks('mpreg.message OFFSET 1')
  },
  async 'an expired message'({ lacks, other, sql }) {
    await other.declareQueue('foreign', { messageTtlSeconds: 60 })
    await other.send('foreign', 1)
    await sql("UPDATE mpreg.message SET sent = sent - interval '1 h'")
    return lacks('mpreg.message')
  },
  async 'a tick of a schedule'({ has, other, sql }) {
    await other.queues.schedule('foreign', 'yearly', { cron: '0 0 1 1 *' })
    await sql('UPDATE mpreg.schedule SET due = $1', Date.now() - 1_000)
    return has('mpreg.message')
  },
  async 'a sleep'(world) {
    await suspendForeignRun(world)
    await world.sql('UPDATE mpreg.job SET wake = now()')
    return world.has('mpreg.message')
  },
  async 'a deadline'({ elsewhere, has, other }) {
    await elsewhere(async (instance) => instance.workflow('foreign', () => {}))
    await other.workflows.start('foreign', null, { timeoutMs: 1 })
    return has('mpreg.job WHERE ended IS NOT NULL')
  },
  async 'a slot that has become free'(world) {
    await suspendForeignRun(world)
    await world.other.workflows.start('foreign', null, { fairKey: 'a' })
    await world.worker.work(CALL)
    await world.sql(`
      UPDATE mpreg.queue SET config = (config::jsonb || '{"max_open_per_key": 2}')::text
      WHERE name = 'workflow.foreign'`)
    return world.has('mpreg.message')
  },
  async 'a delayed run that needs a slot'(world) {
    await suspendForeignRun(world)
    await world.other.workflows.start('foreign', null, { ...LATER, fairKey: 'b' })
    await world.idleCall()
    await world.sql('UPDATE mpreg.job SET slot_due = now() WHERE slot_due IS NOT NULL')
    return world.has('mpreg.message')
  },
  async 'an unfinished erasure'({ lacks, other, sql }) {
    await other.submit('foreign', 1, { tags: { customer: 'a' } })
    const request = { target: { tags: { customer: 'a' } }, cleanupMs: 0, actor: 'a', address: '' }
    const erased = { runs: 0, jobs: 0, messages: 0, deadLetters: 0, schedules: 0 }
    const order = { request, erased, stage: { is: 'waiting' }, touched: [], outside: [] }
    await sql(
      `INSERT INTO mpreg.pair (namespace, key, value)
       SELECT DISTINCT replace(namespace, 'deployments', 'erasures'), 'order', $1 FROM mpreg.pair
       WHERE namespace LIKE '%queue.deployments'`,
      JSON.stringify({ ...order, savedMs: 0, untilMs: Date.now() + HOUR_MS }),
    )
    return lacks('mpreg.message')
  },
  async 'an old job'(world) {
    await endForeignJobs(world, 1)
    await world.sql("UPDATE mpreg.job SET ended = ended - interval '1 year'")
    return world.lacks('mpreg.job')
  },
  async 'a job too many'(world) {
    await endForeignJobs(world, 2)
    await world.other.declareQueue('foreign', { keepJobsMax: 1 })
    return world.lacks('mpreg.job OFFSET 1')
  },
  async 'an old failed run'(world) {
    await failForeignRuns(world, 1, { keepJobsSeconds: 3_600 })
    await world.sql("UPDATE mpreg.job SET ended = ended - interval '1 day'")
    return world.lacks('mpreg.job')
  },
  async 'a failed run too many'(world) {
    await failForeignRuns(world, 2)
    await world.sql('DELETE FROM mpreg.message')
    await world.other.declareQueue('workflow.failing', { deadLettersMax: 1, keepJobsMax: 1 })
    return world.lacks('mpreg.job OFFSET 1')
  },
  async 'an old fingerprint'({ lacks, sql }) {
    await sql("INSERT INTO mpreg.fingerprint SELECT number, 'a', 'b', now() FROM mpreg.queue")
    return lacks('mpreg.fingerprint')
  },
  async 'an old count of deliveries'({ lacks, sql }) {
    await sql(`INSERT INTO mpreg.served SELECT number, 'a', 'b', '2020-01-01', 1 FROM mpreg.queue`)
    return lacks('mpreg.served')
  },
  async 'an old rate of a key'({ lacks, sql }) {
    await sql("INSERT INTO mpreg.key_pace SELECT number, 'a', '2020-01-01' FROM mpreg.queue")
    return lacks('mpreg.key_pace')
  },
  async 'a limit that is no longer used'(world) {
    await useLimit(world, 0)
    await world.sql("UPDATE mpreg.pair SET expires = 1 WHERE namespace LIKE 'limits of %'")
    return world.lacks("mpreg.pair WHERE namespace LIKE 'limits of %'")
  },
  async 'old evidence'(world) {
    await failForeignRuns(world, 1)
    await world.sql(`
      UPDATE mpreg.pair SET value = regexp_replace(value, '"expires":[0-9.]+', '"expires":1.5', 'g')`)
    await world.sql(
      "UPDATE mpreg.pair SET expires = expires - $1 WHERE namespace LIKE '%worker_calls'",
      7 * HOUR_MS,
    )
    return world.lacks(`mpreg.pair WHERE value LIKE '%"expires":1.5%'`)
  },
}

const RECORDS: Record<string, Case> = {
  async 'a deleted queue'({ has, sql }) {
    await sql("DELETE FROM mpreg.queue WHERE name = 'workflow.wait'")
    return has("mpreg.queue WHERE name = 'workflow.wait'")
  },
  async 'a queue that was created again with other options'({ has, other, sql }) {
    await sql("DELETE FROM mpreg.queue WHERE name = 'workflow.wait'")
    await other.declareQueue('workflow.wait', { maxRetries: 1 })
    return has(`mpreg.queue WHERE name = 'workflow.wait' AND config::json->>'max_retries' = '20'`)
  },
  async 'a lease on triggers that has run out'({ databaseUrl, has }) {
    await ageDeployments(databaseUrl, 30 * HOUR_MS)
    return has(`mpreg.pair WHERE namespace LIKE '%queue.triggers' AND expires > ${Date.now()}`)
  },
  async 'a trigger whose worker has gone'({ databaseUrl, elsewhere, lacks, worker }) {
    await elsewhere(async (instance) => instance.workflow('wait', () => {}, { on: 'other' }))
    await worker.work({ forMs: 60_000 })
    await ageDeployments(databaseUrl, 30 * HOUR_MS)
    return lacks(`mpreg.queue WHERE config LIKE '%\\\\"other%'`)
  },
  async 'a restored database'({ has, sql }) {
    await sql('DELETE FROM mpreg.current_epoch')
    return has('mpreg.epoch WHERE lost_before IS NOT NULL')
  },
  async 'a missing migration'({ has, sql }) {
    const [{ number }] = (await sql(`
      DELETE FROM mpreg.migration WHERE number = (SELECT max(number) FROM mpreg.migration)
      RETURNING number`)) as [{ number: number }]
    return has(`mpreg.migration WHERE number = ${number}`)
  },
  async 'the time at which a worker was last seen'({ has, sql }) {
    await sql('DELETE FROM mpreg.owner')
    return has("mpreg.owner WHERE id = 'last worker'")
  },
  async "the record of the scheduler's call"({ has, sql }) {
    await sql("DELETE FROM mpreg.pair WHERE namespace LIKE '%worker_calls'")
    return has("mpreg.pair WHERE namespace LIKE '%worker_calls' AND key LIKE '%.scheduled.ended/%'")
  },
}

describe.runIf(isPostgresNeeded)('a warm and otherwise idle worker', { timeout: 120_000 }, () => {
  const database = useDatabase()
  const newWorld = async () => createWorld(await database.another())

  async function expectDone(arrange: Case, world: World): Promise<void> {
    await world.idleCall()
    const isDone = await arrange(world)
    expect(await isDone(), 'it was done before the call').toBe(false)
    await world.worker.work(CALL)
    expect(await isDone()).toBe(true)
  }

  it.each(Object.entries(WORK))('works on %s', async (_, arrange) =>
    expectDone(arrange, await newWorld()),
  )

  it.each(sampleOf(Object.entries(UPKEEP)))('deals with %s in any queue', async (_, arrange) =>
    expectDone(arrange, await newWorld()),
  )

  it.each(sampleOf(Object.entries(RECORDS)))('takes care of %s', async (_, arrange) =>
    expectDone(arrange, await newWorld()),
  )

  it('stays idle beside work that is not due or not its own, and says when the next is due', async () => {
    const world = await newWorld()
    const { idleCall, other, sql } = world
    await failForeignRuns(world, 1)
    await sql("UPDATE mpreg.job SET ended = ended - interval '1 year'")
    await suspendForeignRun(world)
    await other.send('foreign', 1)
    await other.workflows.start('wait', null)
    expect(await idleCall()).toEqual({ nextDueAt: null })
    await other.send('mine', 1, LATER)
    expect(Math.round((Number((await idleCall()).nextDueAt) - Date.now()) / 600_000)).toBe(6)
  })

  it('says when a limit lets the next step begin', async () => {
    const world = await newWorld()
    const first = await useLimit(world, 1)
    const second = await world.worker.work(CALL)
    expect(Math.abs(Number(second.nextDueAt) - Number(first.nextDueAt))).toBeLessThan(60_000)
  })

  it('refuses a newer schema', async () => {
    const { sql, worker } = await newWorld()
    await sql('UPDATE mpreg.format SET format = 99')
    await expect(worker.work(CALL)).rejects.toThrow('run the newer release')
  })

  it('reports a database that accepts no writes', async () => {
    const { databaseUrl, sql, worker } = await newWorld()
    const name = new URL(databaseUrl).pathname.slice(1)
    await sql(`ALTER DATABASE ${name} SET default_transaction_read_only = on`)
    await expect(worker.work(CALL)).rejects.toThrow(/read-only|writes/)
  })

  describe('whose question is under way', () => {
    /** The question has taken its snapshot, and then waits for the row of the epoch. */
    async function duringQuestion(world: World, act: () => Promise<unknown>) {
      await world.sql("UPDATE mpreg.epoch SET checked = '2020-01-01'")
      const { working } = await inTransaction(poolOf(world.databaseUrl), async (transaction) => {
        await transaction.query('SELECT FROM mpreg.epoch FOR UPDATE')
        const working = world.worker.work(CALL)
        const isWaiting = world.has('pg_locks WHERE NOT granted')
        await expect.poll(isWaiting, { interval: 10, timeout: 30_000 }).toBe(true)
        await act()
        return { working }
      })
      return working
    }

    it('has already stored the record of its call, in case it is killed', async () => {
      const world = await newWorld()
      const isOpen = world.has("mpreg.pair WHERE key LIKE '%.scheduled.open/%'")
      await duringQuestion(world, async () => expect(await isOpen()).toBe(true))
      expect(await isOpen()).toBe(false)
    })

    it('does the work of a call that overlaps', async () => {
      const world = await newWorld()
      let second: Promise<unknown> | undefined
      await duringQuestion(world, async () => {
        await world.other.send('mine', 1)
        second = world.worker.work({ forMs: 60_000 })
        // The call joins once the worker has imported its modules, which are loaded already.
        await world.sql('SELECT')
      })
      await second
      expect(world.seen).toEqual([1])
    })

    it('serves a consumer that is added', async () => {
      const world = await newWorld()
      await world.other.send('foreign', 1)
      await duringQuestion(world, async () => {
        world.worker.consume('foreign', ({ payload }) => void world.seen.push(payload))
      })
      expect(world.seen).toEqual([1])
    })

    it('rejects if its time ends before it can begin', async () => {
      const { databaseUrl, sql, worker } = await newWorld()
      await sql("UPDATE mpreg.epoch SET checked = '2020-01-01'")
      await inTransaction(poolOf(databaseUrl), async (transaction) => {
        await transaction.query('SELECT FROM mpreg.epoch FOR UPDATE')
        await expect(worker.work({ forMs: 1_500 })).rejects.toThrow('early enough')
      })
    })

    it('can be closed, and leaves no connection', async () => {
      const world = await newWorld()
      let closed: Promise<void> | undefined
      const result = await duringQuestion(world, async () => {
        closed = world.worker.close()
      })
      await closed
      expect(result).toEqual({ nextDueAt: expect.any(Date) })
      const sessions = `pg_stat_activity WHERE datname = current_database() AND application_name = 'mpreg worker'`
      await expect.poll(world.lacks(sessions)).toBe(true)
    })
  })
})

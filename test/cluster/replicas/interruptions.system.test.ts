/** What the database decides for a replica that is interrupted at the worst moment. */
import * as fc from 'fast-check'
import { Pool } from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { createVirtualEnv } from '../../../src/core/base/index.ts'
import { createNode } from '../../../src/index.ts'
import { NodeKeeper } from '../../../src/integrations/next/node-keeper.ts'
import { PostgresQueue } from '../../../src/jobs/server/engines/postgres/postgres-queue.ts'
import { QUEUES_PRESETS, queueConfig } from '../../../src/jobs/server/front/config.ts'
import { jobOptions } from '../../../src/jobs/server/front/jobs/job-store.ts'
import { PostgresSchedules } from '../../../src/jobs/server/registry/postgres-schedules.ts'
import type { PostgresJobCounts, PostgresQueueState } from '../../../src/jobs/storage/index.ts'
import { openPostgresStorage } from '../../../src/node/storage/index.ts'
import { connect } from '../../../src/postgres.ts'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../../node/storage/postgres-server.ts'
import { TcpProxy } from '../../support/tcp-proxy.ts'

async function all<T>(events: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = []
  for await (const event of events) list.push(event)
  return list
}

describe.runIf(isPostgresNeeded)('a replica', () => {
  let server: PostgresServer
  let pool: Pool
  beforeAll(async () => {
    server = await createPostgresServer()
    await server.start()
    pool = new Pool({ connectionString: server.url })
  })
  afterAll(async () => {
    await pool.end()
    await server.dispose()
  })

  /** Opens the queue `q` without a node, so that only the test polls. */
  async function open(cluster: string) {
    const env = createVirtualEnv({ seed: 1 })
    const storage = openPostgresStorage({ url: server.url, cluster, node: 'node' })
    const store = storage.shared
    const config = queueConfig('q', {}, QUEUES_PRESETS.standard.queue)
    await store.define('q', JSON.stringify(config))
    const state = async () => (await store.list())[0] as PostgresQueueState
    const { id, number } = await state()
    const queue = new PostgresQueue({ env, name: 'q', config, number, id, store, onDelivered() {} })
    const queues = new Map([['q', queue]])
    const schedules = new PostgresSchedules({ env, queues, store: () => store })
    onTestFinished(() => {
      queue.close()
      return storage.close()
    })
    return { env, queue, schedules, state, storage, store }
  }

  describe('whose copy of a schedule is stale', () => {
    const yearly = (month: number, payload = '1') => ({
      ...{ name: 'yearly', cron: `0 0 1 ${month} *`, time_zone: 'UTC', topic: 'q', payload },
      // A header may look like the times, and may have an escape that PostgreSQL cannot read.
      options: { headers: { cron: '0 0 1 1 *', odd: '\0\\u' } },
      delivery_guarantee: 'at_least_once' as const,
    })

    it('stores a due time that fits the times, and keeps it if they stay the same', async () => {
      const replicas = [await open('stale'), await open('stale')] as const
      const { queue, state } = replicas[0]
      const change = fc.tuple(fc.constantFrom(...replicas), fc.nat(2), fc.boolean(), fc.nat(1))
      const dueMs = async () => JSON.parse((await state()).schedules)[0].dueMs
      let last: number | undefined
      for (const [{ schedules }, month, polls, input] of await fc.sample(change, {
        numRuns: 60,
        seed: 1,
      })) {
        if (polls) schedules.polled(await state())
        // This marks the stored due time, so that the test can see whether it is kept.
        await pool.query('UPDATE mpreg.schedule SET due = due + 1 WHERE queue = $1', [queue.number])
        await schedules.add('q', yearly(month + 1, `${input}`))
        const due = new Date(await dueMs())
        expect([due.getUTCMonth(), due.getUTCMilliseconds() > 0]).toEqual([month, month === last])
        last = month
      }
    })

    it('sends no tick with the old input, and the new one after its next poll', async () => {
      const [stale, other] = [await open('input'), await open('input')]
      const { env, queue, schedules, state, store } = stale
      await other.schedules.add('q', yearly(6, '"old"'))
      await pool.query('UPDATE mpreg.schedule SET due = 1000 WHERE queue = $1', [queue.number])
      schedules.polled(await state())
      const { promise: hasTried, resolve } = Promise.withResolvers<unknown>()
      const [isDue, advance] = [store.isDue.bind(store), store.advance.bind(store)]
      store.isDue = (...given) =>
        isDue(...given).finally(() => other.schedules.add('q', yearly(6, '"new"')))
      store.advance = (...given) => advance(...given).finally(() => resolve(undefined))
      await env.advance(1)
      await hasTried
      expect((await state()).waiting).toBe(0)
      schedules.polled(await state())
      await env.advance(1)
      await expect.poll(async () => (await state()).waiting).toBe(1)
      expect((await queue.peek(9)).map(({ payload }) => payload.text)).toEqual(['"new"'])
    })
  })

  it('deletes nothing by options that another one has changed', async () => {
    const { queue, state, store } = await open('options')
    const { number } = queue
    for (const id of ['dead', 'done'])
      await queue.enqueue({ id, topic: 'q', payload: 1, options: jobOptions({}) })
    await queue.receive({ subscriberId: 'c', max: 2 })
    await queue.durably.reject('dead', 'c', { requeue: false })
    await queue.jobs.complete('done', 'c', undefined, '1')
    await queue.enqueue({ topic: 'q', payload: 1 })
    const stale = (await state()).config
    await store.redefine(number, stale, `${stale} `)
    const deleteBy = async (options: string) => {
      const [counts] = (await store.jobs.count(number)) as [PostgresJobCounts]
      const { kept } = await store.jobs.prune({ ...counts, options }, { seconds: 0, countMax: 9 })
      const letters = await store.trimLetters(number, 0, options)
      return [kept < counts.kept, letters, await store.expire(number, 0, options)]
    }
    expect(await deleteBy(stale)).toEqual([false, 0, 0])
    expect(await deleteBy(`${stale} `)).toEqual([true, 1, 1])
  })

  describe('that another one overrules at once', () => {
    async function pair(clusterId: string) {
      const quiet = {
        host: '127.0.0.1',
        port: 0,
        monitoringEnabled: false,
        logLevel: 'CRITICAL',
      } as const
      const start = async () => {
        const node = await createNode({ ...quiet, clusterId, databaseUrl: server.url })
        await node.start()
        onTestFinished(() => node.stop())
        await node.declareQueue('q')
        return node
      }
      return [await start(), await start()] as const
    }

    it('drops a route that it has added, and knows whether a queue was paused', async () => {
      const [one, other] = await pair('overruled')
      await one.call('queue_route_topic', 'orders.*', 'q')
      await other.call('queue_unroute_topic', 'orders.*', 'q')
      await expect.poll(() => one.queues?.info('q')?.topic_routes, { timeout: 20_000 }).toEqual([])
      for (let round = 0; round < 3; round++) {
        expect(await one.call('queue_pause', 'q')).not.toHaveProperty('unchanged')
        expect(await other.call('queue_resume', 'q')).not.toHaveProperty('unchanged')
      }
    })
  })

  describe('that is frozen for an hour', () => {
    /** Sends the due tick, and stops before the write that would follow its message. */
    async function tick(replica: Awaited<ReturnType<typeof open>>, afterCheck = async () => {}) {
      const { env, schedules, state, store } = replica
      const stopped = Promise.withResolvers<void>()
      const isDue = store.isDue.bind(store)
      store.isDue = (...given) => isDue(...given).finally(afterCheck)
      store.advance = () => new Promise(() => stopped.resolve())
      schedules.polled(await state())
      await env.advance(1)
      await stopped.promise
    }

    async function scheduled(cluster: string) {
      const replica = await open(cluster)
      const times = { name: 'yearly', cron: '0 0 1 6 *', time_zone: 'UTC' }
      const message = { topic: 'q', payload: '1', delivery_guarantee: 'at_least_once', options: {} }
      const body = JSON.stringify({ ...times, ...message })
      await replica.store.schedule(replica.queue.number, { name: 'yearly', dueMs: 1_000, body })
      return replica
    }

    it('after it has sent a tick does not leave that tick due', async () => {
      const replica = await scheduled('after')
      await tick(replica)
      const { nowMs, schedules, waiting } = await replica.state()
      expect(waiting).toBe(1)
      expect(JSON.parse(schedules)[0].dueMs).toBeGreaterThan(nowMs)
    })

    it('before it sends a tick does not repeat what another has sent', async () => {
      const [frozen, other] = [await scheduled('before'), await open('before')]
      await tick(frozen, async () => {
        await tick(other)
        await pool.query('DELETE FROM mpreg.message; DELETE FROM mpreg.fingerprint')
      })
      expect((await frozen.state()).waiting).toBe(0)
    })
  })

  describe('whose delivery is overdue', () => {
    async function overdue(name: string, { by = '1 min', isRemote = false, seconds = 60 } = {}) {
      const id = name.padEnd(16, '0')
      const [own, other] = [await open(id), await open(id)]
      await own.storage.replicas.register({ id, name, urls: [], publicKey: '', isMeasured: false })
      const subscriberId = `consumer_${isRemote ? 'R'.repeat(16) : id}0000000001`
      const options = { visibility_timeout_seconds: seconds }
      await own.queue.enqueue({ id: 'm', topic: 'q', payload: 1, options })
      expect(await own.queue.receive({ subscriberId })).toHaveLength(1)
      await pool.query('UPDATE mpreg.message SET due = now() - $1::interval', [by])
      const isAcknowledged = async () =>
        (await own.queue.engine.settlements.acknowledgeMany([['m', 1]], subscriberId)).length === 0
      return { id, isAcknowledged, other, own, subscriberId }
    }

    it('keeps it while its lease lasts', async () => {
      const { isAcknowledged, other } = await overdue('kept')
      expect((await other.store.sweep()).failed).toEqual([])
      expect(await isAcknowledged()).toBe(true)
    })

    it.each([
      ['loses it to a node that has had the database all along', 1, 1],
      ['keeps it if the other node has had an outage too', 20, 0],
    ])('%s', async (_, gapSeconds, count) => {
      const { other } = await overdue(`gap${gapSeconds}s`)
      for (let seconds = 90; seconds >= gapSeconds; seconds--)
        other.store.leases.noteSweep(performance.now() - 1_000 * seconds)
      expect((await other.store.sweep()).failed).toHaveLength(count)
    })

    it.each([
      ['loses it', false, [2]],
      ['keeps its lease by extending it', true, []],
    ])('%s in the time that a brief worker allows', async (_, isAlive, attempts) => {
      const { id, own, subscriberId } = await overdue(`brief${isAlive}`)
      await using worker = await connect({ databaseUrl: server.url, clusterId: id })
      const seen: number[] = []
      worker.consume('q', ({ attempt }) => void seen.push(attempt))
      const brief = { forMs: 20_000, stepMs: 10_000 }
      const { nextDueAt } = await worker.work(brief)
      expect(Number(nextDueAt)).toBeGreaterThan(Date.now())
      expect(seen).toEqual([])
      if (isAlive)
        await own.store.extend(
          own.queue.number,
          { id: 'm', attempt: 1, consumer: subscriberId },
          60,
        )
      await pool.query('UPDATE mpreg.message SET due = now()')
      await worker.work(brief)
      expect(seen).toEqual(attempts)
    })

    it('ends it itself if its consumer could have extended it', async () => {
      const { isAcknowledged, own } = await overdue('dropped')
      expect((await own.store.sweep()).failed).toHaveLength(1)
      expect(await isAcknowledged()).toBe(false)
    })

    it.each([
      ['remote', { isRemote: true }],
      ['short', { seconds: 14 }],
      ['ancient', { by: '11 min' }],
    ])('loses a %s one', async (name, options) => {
      const { isAcknowledged, other } = await overdue(name, options)
      expect(await isAcknowledged()).toBe(false)
      expect((await other.store.sweep()).failed).toHaveLength(1)
    })
  })

  it('lets a reader of output resume with the offsets of another replica', async () => {
    const settings = {
      databaseUrl: server.url,
      host: '127.0.0.1',
      port: 0,
      monitoringEnabled: false,
    }
    const create = () => createNode({ ...settings, clusterId: 'output', logLevel: 'ERROR' })
    const [one, other] = [await create(), await create()]
    for (const node of [one, other]) {
      onTestFinished(() => node.stop())
      await node.start()
      await node.declareQueue('chat')
    }
    one.consume('chat', ({ output }) => output.write('a').then(() => output.write('b')))
    const { id } = await one.submit('chat', null)
    for (const [first, second] of [
      [one, other],
      [other, one],
    ] as const) {
      const [head, ...rest] = await all(first.job('chat', id).output())
      const after = Number(head?.offset)
      expect(after).toBeGreaterThan(2 ** 52)
      expect(await all(second.job('chat', id).output({ after }))).toEqual(rest)
    }
  })

  describe('that starts', () => {
    async function create(databaseUrl: string) {
      const waiting = Promise.withResolvers<void>()
      const logSink = (line: unknown) =>
        void (JSON.stringify(line).includes('waits for its database') && waiting.resolve())
      const settings = { host: '127.0.0.1', port: 0, monitoringEnabled: false }
      const node = await createNode({ ...settings, databaseUrl }, { logSink })
      onTestFinished(() => node.stop())
      return { node, waiting: waiting.promise }
    }

    it.each(['cut', 'stall'] as const)('during a %s waits for the database', async (kind) => {
      await using proxy = await TcpProxy.start(server.url)
      proxy[kind]()
      const { node, waiting } = await create(proxy.url)
      const started = node.start()
      const first = Promise.race([started.then(() => 'started'), waiting.then(() => 'waiting')])
      expect(await first).toBe('waiting')
      proxy.restore()
      await started
      await node.declareQueue(kind)
      const { rows } = await pool.query('SELECT name FROM mpreg.queue WHERE name = $1', [kind])
      expect(rows).toEqual([{ name: kind }])
      await node.stop()
    })

    it('can be stopped while it waits', async () => {
      await using proxy = await TcpProxy.start(server.url)
      proxy.cut()
      const unavailable = { code: 'storage_unavailable' }
      const { node, waiting } = await create(proxy.url)
      const failure = node.start().catch((error: unknown) => error)
      await waiting
      await node.stop()
      expect(await failure).toMatchObject(unavailable)
    })

    it('inside Next.js lets no request wait for the database', async () => {
      await using proxy = await TcpProxy.start(server.url)
      proxy.cut()
      const settings = { host: '127.0.0.1', port: 0 } as const
      const keeper = new NodeKeeper({ databaseUrl: proxy.url, settings })
      await expect(keeper.node()).rejects.toMatchObject({ cause: { code: 'storage_unavailable' } })
      keeper.beginStop()
      await keeper.stop()
    })

    it.each([{ username: 'unknown' }, { pathname: '/unknown' }, { search: 'sslmode=verify-full' }])(
      'with %o in its URL fails at once',
      async (mistake: object) => {
        const { node, waiting } = await create(Object.assign(new URL(server.url), mistake).href)
        await expect(Promise.race([waiting, node.start()])).rejects.toThrow('PostgreSQL at')
      },
    )
  })
})

/**
 * Events with real storages: generated streams, transactions, stops, and workers without a node.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, it, onTestFinished } from 'vitest'
import * as mpreg from '../../../src/index.ts'
import { createNextNode } from '../../../src/next.ts'
import { lifecycleOf } from '../../../src/node/app/lifecycle/hosted-node.ts'
import { connect } from '../../../src/postgres.ts'
import { startOtlpSink } from '../../cluster/fabric/otlp-sink.ts'
import { useNewNextProcess } from '../../integrations/next/new-process.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { inSqlite as sqliteSettings, startNode } from '../../support/nodes.ts'
import { inTransaction, newName, poolOf, useDatabase } from '../database-client/database.ts'
import { inPostgres, inSqlite } from '../workflows/generated/worlds.ts'
import { checkStream } from './generated.ts'
import { storedRuns } from './judge.ts'
import { DAY } from './model.ts'
import { connectionTo } from './worlds.ts'

const SAMPLE = { seed: 1, hasFaults: true, rounds: 1 }
const echo = (_: unknown, input: unknown) => input
const numbers = (length: number) => Array.from({ length }, (_, n) => n)

it('events agree with the model in SQLite', async () => {
  await checkStream(await inSqlite(1, false), SAMPLE)
})

it('a node has the triggers of the workflows that were defined before its start', async () => {
  const settings = {
    host: '127.0.0.1',
    port: 0,
    monitoringEnabled: false,
    ...(await sqliteSettings()),
  }
  for (const on of [['a'], ['b'], []]) {
    const node = await mpreg.createNode({ ...settings, logLevel: 'CRITICAL' })
    onTestFinished(() => node.stop())
    node.workflow('w', echo, { on })
    await node.start()
    for (const name of 'ab')
      expect(await (await node.events.send(name, 0)).effects()).toHaveLength(
        Number(on.includes(name)),
      )
    await node.stop()
  }
})

it('the runs of an event continue the trace of its send', async () => {
  const sink = await startOtlpSink()
  onTestFinished(async () => sink[Symbol.asyncDispose]())
  const node = await startNode({ otlpEndpoint: sink.url })
  node.workflow('plain', echo, { on: 'a' })
  node.workflow('chat', echo, { on: { event: 'a', key: 'key' }, receives: 'a' })
  node.workflow('batch', echo, { on: { event: 'a', batch: { max: 2, maxMs: 1 } } })
  await node.events.send('a', { key: 1 })
  const traces = (text: string) =>
    sink.spans.filter(({ name }) => name.includes(text)).map(({ traceId }) => traceId)
  await expect.poll(() => traces('workflow.')).toHaveLength(3)
  expect([...new Set(traces('workflow.'))]).toEqual(traces('mpreg.events'))
})

describe.runIf(isPostgresNeeded)('events in PostgreSQL', () => {
  const database = useDatabase()
  const newCluster = () => ({ databaseUrl: database.url, clusterId: newName() })
  async function clientOf(settings: ReturnType<typeof newCluster>) {
    const client = await connect(settings)
    onTestFinished(() => client.close())
    return client
  }

  it('agree with the model', async () => {
    const options = { ...SAMPLE, database: await connectionTo(database.url) }
    await checkStream(await inPostgres(database.url)(1, false), options)
  })

  it.each(['a node', 'mpreg/postgres'])(
    'let twenty transactions of %s send for keys in any order',
    async (way) => {
      const settings = newCluster()
      const [node, other] = [await startNode(settings), await startNode(settings)]
      const on = { event: 'a', key: 'key' }
      await node.workflow('batch', echo, { on: { ...on, batch: { max: 4, maxMs: DAY } } }).ready
      await other.workflow('chat', (run) => run.sleep('wait', DAY), { on, receives: 'a' }).ready
      const { events } = way === 'a node' ? node : await clientOf(settings)
      const sent: mpreg.SentEvent[] = []
      const allSent = Promise.withResolvers<void>()
      await Promise.all(
        numbers(20).map((at) =>
          inTransaction(poolOf(database.url), async (transaction) => {
            for (const key of numbers(3).map((step) => (at + step * (1 + (at % 2))) % 3))
              sent.push(await events.send('a', { key, n: 20 * key + at }, { transaction }))
            if (sent.length === 60) allSent.resolve()
            // No transaction has waited for another, and the earliest events are committed last.
            await allSent.promise
            await sleep(10 * (20 - at))
          }),
        ),
      )
      await Promise.all(sent.map((one) => one.effects()))
      const batches = (await storedRuns(node, 'batch')).map(({ input }) => input)
      const signals = (await storedRuns(node, 'chat')).map((run) => run.signals)
      expect([...signals, ...batches].map(({ length }) => length)).toEqual([
        20,
        20,
        20,
        ...Array(15).fill(4),
      ])
      for (const lists of [batches, signals])
        expect(lists.flat().sort((a, b) => a - b)).toEqual(numbers(60))
    },
  )

  it('do not overtake an event that waits for its retry, even if their transaction is older', async () => {
    const node = await startNode(newCluster())
    const worker = node.workflow('w', echo, {
      on: { event: 'a', key: 'key' },
      queue: { maxSize: 1 },
    })
    await worker.ready.then(() => worker.stop())
    await node.workflows.start('w', 0)
    const attempts = async (id: string) =>
      (await node.job('mpreg.events', `a~${id}`).status()).attempts
    await inTransaction(poolOf(database.url), async (transaction) => {
      await node.events.send('a', { key: 1 }, { id: 'older', transaction })
      await node.events.send('a', { key: 1 }, { id: 'begun' })
      await expect.poll(() => attempts('begun')).toBeGreaterThan(0)
    })
    const total = async () => (await attempts('begun')) + (await attempts('older'))
    await expect.poll(total).toBeGreaterThan((await total()) + 2)
    expect(await attempts('older')).toBe(0)
  })

  it('say to repeat a transaction that deadlocks on their ids', async () => {
    const client = await clientOf(newCluster())
    await client.workflow('w', echo, { on: 'a' }).ready
    let firsts = 0
    const send = ([first, second]: string) =>
      inTransaction(poolOf(database.url), async (transaction) => {
        await client.events.send('a', 0, { id: first, transaction })
        for (firsts++; firsts < 2;) await sleep(5)
        await client.events.send('a', 0, { id: second, transaction })
      })
    const failed = (await Promise.allSettled(['xy', 'yx'].map(send))).filter(
      (one) => 'reason' in one,
    )
    expect(failed).toMatchObject([{ reason: { code: '40P01' } }])
  })

  it.each(['a node', 'work'])('are not left in flight by %s that stops', async (way) => {
    const settings = newCluster()
    const [sender, worker] = [await clientOf(settings), await clientOf(settings)]
    await worker.workflow('w', echo, {
      on: { event: 'a', key: 'key', batch: { max: 99, maxMs: DAY } },
    }).ready
    await sender.events.sendMany(numbers(200).map((n) => ({ name: 'a', data: { key: n % 5 } })))
    const node = way === 'a node' && (await startNode({ ...settings, enableDefaultQueue: true }))
    const working = node || worker.work()
    const jobs = async (state: 'completed' | 'running') =>
      (await sender.jobs.list('mpreg.events', { state })).jobs
    await expect.poll(() => jobs('completed')).not.toEqual([])
    await Promise.all([node ? node.stop() : worker.close(), working])
    expect(await jobs('running')).toEqual([])
  })

  it('come from a user that may only read, and tell work when a batch is due', async () => {
    const settings = newCluster()
    const worker = await clientOf(settings)
    await worker.workflow('w', echo, { on: { event: 'a', batch: { max: 2, maxMs: DAY } } }).ready
    await database.sql(`CREATE ROLE app LOGIN PASSWORD 'app'; GRANT USAGE ON SCHEMA mpreg TO app;
      GRANT SELECT ON ALL TABLES IN SCHEMA mpreg TO app; GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA mpreg TO app`)
    const databaseUrl = Object.assign(new URL(database.url), {
      username: 'app',
      password: 'app',
    }).href
    const { events } = await clientOf({ ...settings, databaseUrl })
    await inTransaction(poolOf(databaseUrl), (transaction) =>
      events.sendMany(
        numbers(3).map((data) => ({ name: 'a', data })),
        { transaction },
      ),
    )
    const { nextDueAt } = await worker.work({ forMs: 60_000 })
    expect((Number(nextDueAt) - Date.now()) / DAY).toBeCloseTo(1)
    expect((await worker.workflows.list()).runs).toMatchObject([{ state: 'completed' }])
  })

  it('are refused, and not dropped, while their queue is deleted', async () => {
    const settings = newCluster()
    const node = await startNode(settings)
    const worker = node.workflow('w', echo, { on: 'a' })
    await worker.ready.then(() => worker.stop())
    await node.call('queue_delete', 'mpreg.events')
    await expect((await clientOf(settings)).events.send('a', 0)).rejects.toMatchObject({
      errorCode: 'queue_not_found',
    })
  })

  it('are refused, and not dropped, if the workflow of their sender was refused', async () => {
    const worker = await clientOf(newCluster())
    worker.workflow('w', echo, { on: 'a', queue: { maxSize: -1 }, onError() {} })
    await expect(worker.events.send('a', 0)).rejects.toThrow('maxSize')
  })

  it('have the new triggers of a server that is deployed before its separate workers', async () => {
    const settings = newCluster()
    await (await startNode(settings)).workflow('w', echo, { on: 'old' }).ready
    const server = await startNode(settings)
    lifecycleOf(server).stopConsumers()
    server.workflow('w', echo, { on: 'new' })
    expect(await (await server.events.send('new', 0)).effects()).toHaveLength(1)
  })

  it('start their runs after the request of a serverless application', async () => {
    const { clusterId, databaseUrl } = newCluster()
    const tasks: (() => Promise<unknown>)[] = []
    useNewNextProcess()
    const node = await createNextNode({
      databaseUrl,
      settings: { clusterId, detectDependencies: false },
      serverless: { after: (task) => void tasks.push(task), secret: 'secret', forMs: 60_000 },
      setup: (own) =>
        void own.workflow('w', echo, {
          on: { event: 'a', debounce: { quietMs: 300, maxMs: DAY } },
        }),
    }).node()
    onTestFinished(() => node.stop())
    await node.events.send('a', 0)
    await Promise.all(tasks.map((task) => task()))
    expect((await node.workflows.list()).runs).toMatchObject([{ state: 'completed' }])
  })
})

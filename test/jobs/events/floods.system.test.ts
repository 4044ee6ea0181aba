/** Floods with real storages. */
import { setTimeout } from 'node:timers/promises'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import type * as mpreg from '../../../src/index.ts'
import { PostgresQueueTables } from '../../../src/jobs/storage/postgres/queues.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { inSqlite, startNode } from '../../support/nodes.ts'
import { newName, useDatabase } from '../database-client/database.ts'
import { checkFlood } from './floods.ts'
import { connectionTo } from './worlds.ts'

const pause = () => setTimeout(10)

it('lets other workflows and tenants pass a flood in SQLite', async () => {
  await checkFlood(await startNode(await inSqlite()), { pause })
})

describe.runIf(isPostgresNeeded)('a flood in PostgreSQL', () => {
  const database = useDatabase()
  const start = () => startNode({ databaseUrl: database.url, clusterId: newName() })

  it('lets the events of a transaction pass', async () => {
    const transaction = await connectionTo(database.url)
    await checkFlood(await start(), {
      pause,
      async inTransaction(work) {
        await transaction.query('BEGIN ISOLATION LEVEL REPEATABLE READ')
        await work({ transaction })
        await transaction.query('COMMIT')
      },
    })
  })

  it('keeps the events of a key behind a start that has failed', async () => {
    const node = await start()
    const triggers = {
      on: { event: 'placed', key: 'key' },
      receives: ['paid', { event: 'moved', match: 'user' }],
    }
    const work = async (run: mpreg.RunContext) => [
      await run.waitFor('paid'),
      await run.waitFor('moved'),
    ]
    const worker = node.workflow('w', work, { ...triggers, queue: { maxSize: 1 } })
    await worker.ready.then(() => worker.stop())
    await node.workflows.start('w', null)
    await node.call('queue_update', 'mpreg.events', { max_retries: 0 })
    const data = { key: 1, user: 7 }
    const send = (name: string) => node.events.send(name, data, { id: '1' })
    await expect((await send('placed')).effects()).rejects.toThrow('has refused the run')
    await node.workflow('w', work, { ...triggers, queue: { maxSize: 9 } }).ready
    await expect((await send('moved')).effects()).rejects.toThrow('must follow job placed~1')
    await node.call('queue_pause', 'mpreg.events')
    const paid = await send('paid')
    for (const name of ['queue_redrive', 'queue_resume']) await node.call(name, 'mpreg.events')
    await paid.effects()
    expect(await node.workflows.get('w', 'placed~1').result()).toEqual([data, data])
  })

  it('does not show the flow of an event as the key of its job', async () => {
    const node = await start()
    await node.workflow('w', () => {}, { on: { event: 'placed' } }).ready
    await node.call('queue_pause', 'mpreg.events')
    await node.events.send('placed', 1)
    expect((await node.jobs.list('mpreg.events')).jobs.map(({ key }) => key)).toEqual([null])
  })

  it('ends the delay of a job while the backlog is being counted', async () => {
    const node = await start()
    await node.declareQueue('mails')
    node.consume('mails', () => 'sent')
    await (await node.submit('mails', 1)).result()
    const [begun, counted] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    onTestFinished(() => counted.resolve())
    const { list } = PostgresQueueTables.prototype
    using spy = vi.spyOn(PostgresQueueTables.prototype, 'list')
    spy.mockImplementation(async function (this: PostgresQueueTables, queue) {
      begun.resolve()
      await counted.promise
      return list.call(this, queue)
    })
    await begun.promise
    // One more poll may come before the polls wait for that count.
    for (const n of [2, 3]) await (await node.submit('mails', n, { delaySeconds: 0.1 })).result()
  })
})

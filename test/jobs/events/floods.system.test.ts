/** Floods with real storages. */
import { setTimeout } from 'node:timers/promises'
import { describe, it, onTestFinished, vi } from 'vitest'
import * as mpreg from '../../../src/index.ts'
import { PostgresQueueTables } from '../../../src/jobs/storage/postgres/queues.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { inSqlite, startNode } from '../../releases/nodes.ts'
import { newName, useDatabase } from '../database-client/database.ts'
import { checkFlood } from './floods.ts'
import { connectionTo } from './worlds.ts'

const pause = () => setTimeout(10)

it('lets other workflows and tenants pass a flood in SQLite', async () => {
  await checkFlood(await startNode(mpreg, { ...(await inSqlite()), defaults: '0.8' }), { pause })
})

describe.runIf(isPostgresNeeded)('a flood in PostgreSQL', () => {
  const database = useDatabase()
  const start = () =>
    startNode(mpreg, { databaseUrl: database.url, clusterId: newName(), defaults: '0.8' })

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
    await (await node.submit('mails', 2, { delaySeconds: 0.1 })).result()
  })
})

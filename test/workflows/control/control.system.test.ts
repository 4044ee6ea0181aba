/** Forks and the control of schedules on real storages, and through the database client. */
import { describe, expect, it } from 'vitest'
import { clientOf, useDatabase } from '../../database-client/database.ts'
import { isPostgresNeeded } from '../../storage/postgres-server.ts'
import { inPostgres, inSqlite } from '../generated/worlds.ts'
import { checkSchedule } from './schedule-model.ts'

it('a schedule in SQLite is paused, triggered and backfilled as the model is', () =>
  checkSchedule(inSqlite, { seed: 1, operations: 24 }))

describe.runIf(isPostgresNeeded)('in PostgreSQL', () => {
  const database = useDatabase()

  it('a schedule follows the model, also through the database client', async () => {
    const url = await database.another()
    const otherClient = async (clusterId: string) => (await clientOf({ databaseUrl: url, clusterId })).workflows
    await checkSchedule(inPostgres(url), { seed: 1, operations: 24, otherClient })
  })

  it('the database client forks a run', async () => {
    let count = 0
    await using worker = database.node.workflow('count', async (run) => [
      await run.step('a', () => ++count),
      await run.step('b', () => ++count),
    ])
    await worker.ready
    const { workflows } = await clientOf(database.url)
    const run = await workflows.start('count', null)
    await run.result()
    expect(await (await workflows.fork('count', run.id, { from: 'b' })).result()).toEqual([1, 3])
  })
})

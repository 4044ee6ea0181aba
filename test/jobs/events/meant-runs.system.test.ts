/** Late requests for replaced runs, with real storages and encryption. */
import { Client } from 'pg'
import { describe, expect, it, vi } from 'vitest'
import { createRealEnv, silentLog } from '../../../src/core/base/index.ts'
import type { SettingsInput } from '../../../src/index.ts'
import { PostgresJobSignals } from '../../../src/jobs/storage/postgres/job-signals.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { inSqlite } from '../../support/nodes.ts'
import { newName, useDatabase } from '../database-client/database.ts'
import { startWithKeys } from '../encryption/encrypted-node.ts'
import { withKeys } from '../encryption/keys.ts'
import type { World } from '../workflows/generated/worlds.ts'
import { Outage } from './failed-runs.ts'
import { beginFragile, failRun, MEANT_RUNS, signalsOf } from './meant-runs.ts'

async function open(storage: SettingsInput): Promise<[Outage, World]> {
  const node = await startWithKeys(storage, withKeys('k'))
  const world = { env: createRealEnv({ log: silentLog }), node: () => node } as unknown as World
  return [new Outage(world), world]
}

describe('in SQLite', () => {
  it('each request reaches the run that it was meant for', async () => {
    const [, world] = await open(await inSqlite())
    for (const work of Object.values(MEANT_RUNS)) await work(new Outage(world), world)
  })
})

describe.runIf(isPostgresNeeded)('in PostgreSQL', () => {
  const database = useDatabase()
  const openCluster = () => open({ databaseUrl: database.url, clusterId: newName() })
  it.each(Object.entries(MEANT_RUNS))('%s', async (_, work) => work(...(await openCluster())))

  it('the signal of a transaction stays with a run that fails before the commit', async () => {
    const [o] = await openCluster()
    await beginFragile(o)
    const transaction = new Client({ connectionString: database.url })
    await transaction.connect()
    await using _ = { [Symbol.asyncDispose]: () => transaction.end() }
    await transaction.query('BEGIN')
    expect(await o.run('c').signal('approved', null, { transaction })).toBe(true)
    await failRun(o)
    using begin = vi.spyOn(PostgresJobSignals.prototype, 'begin')
    const replacing = o.say('bob')
    await o.until(() => begin.mock.settledResults[0]?.type === 'fulfilled')
    await transaction.query('COMMIT')
    await replacing
    expect(await signalsOf(o, await o.untilIn('failed'))).toContain('approved')
    expect(await signalsOf(o, 'c')).not.toContain('approved')
  })
})

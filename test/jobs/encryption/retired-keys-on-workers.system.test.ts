/** Retiring a key where only workers of `mpreg/postgres` have ever used the database. */
import { describe, expect, it, onTestFinished } from 'vitest'
import type { EncryptionOptions } from '../../../src/index.ts'
import { connect } from '../../../src/postgres.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { mpreg } from '../../support/run-mpreg.ts'
import { inTransaction, newName, poolOf, useDatabase } from '../database-client/database.ts'
import { secretOf, withKeys } from './keys.ts'

describe.runIf(isPostgresNeeded)('a continued run on workers', () => {
  const database = useDatabase()
  const check = (key: string) => mpreg(['storage', 'keys', key, '--from', database.url])

  async function deploy(clusterId: string, encryption: EncryptionOptions | undefined) {
    const place = { databaseUrl: database.url, clusterId }
    const client = await connect({ ...place, ...(encryption && { encryption }) })
    onTestFinished(() => client.close())
    client.workflow('count', async (run, count: number) => {
      if (count === 3) return [await run.waitFor('kept'), await run.waitFor('committed')]
      await run.step('say', ({ output }) => {
        if (count === 0) run.reportProgress('begun')
        return output.write(`round ${count}`)
      })
      await run.waitFor('next')
      return run.continueAsNew(count + 1)
    })
    const run = client.workflows.get('count', 'endless')
    const work = () => client.work({ forMs: 60_000 })
    return { client, next: () => run.signal('next', null).then(work), run, work }
  }

  it.each(['an old key', 'no key'])('moves from %s to the current one', async (before) => {
    const [cluster, current, old] = [newName(), newName(), newName()]
    const first = await deploy(cluster, before === 'no key' ? undefined : withKeys(old))
    await first.work()
    await first.client.workflows.start('count', 0, { id: 'endless' })
    await first.run.signal('kept', 'for the end')
    await first.next()
    await inTransaction(poolOf(database.url), (transaction) =>
      first.run.signal('committed', 'in a transaction', { transaction }),
    )
    await first.client.close()
    expect((await check(old)).code).toBe(before === 'no key' ? 0 : 1)

    const second = await deploy(cluster, { current, keys: async (id) => secretOf(id) })
    await second.next()
    await second.client.close()
    expect(await check(old)).toMatchObject({ code: 0 })
    expect((await check(current)).stdout).toContain('job endless')

    const { next, run } = await deploy(cluster, withKeys(current))
    await next()
    expect(await run.result()).toEqual(['for the end', 'in a transaction'])
    expect((await run.status()).progress).toBe('begun')
    const chunks: unknown[] = []
    for await (const chunk of run.output()) chunks.push(chunk)
    expect(JSON.stringify(chunks)).toMatch(/round 0.*round 1.*round 2/)
  })
})

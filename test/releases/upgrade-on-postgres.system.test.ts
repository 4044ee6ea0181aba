/** Upgrades the nodes that share one database, one at a time, while their queue is in use. */
import { Pool } from 'pg'
import { expect, it, onTestFinished } from 'vitest'
import { connectCluster } from '../../src/client-node.ts'
import type { SettingsInput } from '../../src/node/app/index.ts'
import { MIGRATIONS } from '../../src/node/storage/postgres/migrations/all.ts'
import { createPostgresServer, isPostgresNeeded } from '../node/storage/postgres-server.ts'
import { tested } from '../support/matrix.ts'
import { buildRelease, releasesSince } from './releases.ts'
import { NAMES, PRESENT, startLoad, startTrio } from './rolling-upgrade.ts'

it.runIf(isPostgresNeeded).each(tested(...releasesSince('0.2.0')))(
  'an upgrade from %s migrates the database under load, and loses no message and no job',
  async (version) => {
    const server = await createPostgresServer()
    onTestFinished(() => server.dispose())
    await server.start()
    const settings: SettingsInput = {
      enableDefaultQueue: true,
      drainSeconds: 30,
      persistenceConfig: { mode: 'postgres', postgresUrl: server.url },
    }
    const old = buildRelease(version).module('index.js')
    const trio = await startTrio(
      () => old,
      () => settings,
    )
    onTestFinished(() => trio.end())
    const client = await connectCluster({ seeds: trio.urls })
    for (const queue of ['orders', 'squares']) await client.call('queue_create', queue)
    const load = await startLoad(trio.urls)
    load.sendTo('orders')

    // Jobs exist since 0.3.0. These wait, or are blocked, until every node has been replaced.
    const jobs: { result(): Promise<unknown> }[] = []
    async function submitJobsAndSend(): Promise<void> {
      if (version !== '0.2.0') {
        const first = await client.submit('squares', jobs.length)
        jobs.push(first, await client.submit('squares', jobs.length + 1, { after: [first] }))
      }
      await expect.poll(() => load.sent, { timeout: 60_000 }).toBeGreaterThan(load.sent + 30)
    }

    await submitJobsAndSend()
    // The second step shows that the old release still starts on the migrated database.
    const steps = [['oak', PRESENT], ['elm', old], ...NAMES.slice(1).map((name) => [name, PRESENT])]
    for (const [name, release] of steps as [(typeof NAMES)[number], string][]) {
      await trio.replace(name, release, settings)
      await submitJobsAndSend()
    }
    await load.end()

    client.consume<number>('squares', ({ payload }) => payload ** 2)
    const results = await Promise.all(jobs.map((job) => job.result()))
    expect(results).toEqual(jobs.map((_, index) => index ** 2))
    await client.close()
    const database = new Pool({ connectionString: server.url })
    const { rows } = await database.query('SELECT number FROM mpreg.migration ORDER BY number')
    await database.end()
    expect(rows).toEqual(MIGRATIONS.map(({ number }) => ({ number })))
  },
  240_000,
)

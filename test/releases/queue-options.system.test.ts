/** Release 0.7.0 meets queues with `keepFailedRuns` and `requireEncryption`, which it ignores. */
import { expect, it } from 'vitest'
import * as current from '../../src/index.ts'
import { inTransaction, poolOf } from '../jobs/database-client/database.ts'
import { withKeys } from '../jobs/encryption/keys.ts'
import { nodesOn, serve, startWaiting } from '../jobs/encryption/nodes.ts'
import { isPostgresNeeded } from '../node/storage/postgres-server.ts'
import { inPostgres, STORAGES, startNode } from '../support/nodes.ts'
import { buildRelease } from './releases.ts'

const release: typeof current = await import(buildRelease('0.7.0').module('index.js'))

it.each(STORAGES)("a failed run's cancellation outlasts a rollback on %s", async (_, create) => {
  const storage = await create()
  const steps: string[] = []
  async function work(run: current.EventRunContext): Promise<void> {
    const close = () => Promise.reject(new Error(`outage ${steps.push('close')}`))
    await run.step('close', close, { retries: 0 }).catch(async (error: Error) => {
      if (error.name !== 'StepFailedError') await run.step('clean', () => steps.push('clean'))
      throw error
    })
  }
  const options = { on: { event: 'placed', key: 'id' }, cancelOn: 'paid', onError() {} }
  const first = await startNode(current, { ...storage, defaults: '0.8' })
  await first.workflow('order', work, options).ready
  await expect((await first.workflows.start('order', null, { id: 'o' })).result()).rejects.toThrow()
  await (await first.events.send('paid', { id: 'o' })).effects()
  await first.stop()

  const old = await startNode(release, { ...storage, defaults: '0.7' })
  await old.workflow('order', work, options).ready
  await old.workflows.get('order', 'o').retry()
  await expect(old.workflows.get('order', 'o').result()).rejects.toThrow("'paid' has arrived")
  expect(steps).toEqual(['close', 'clean'])
})

it.runIf(isPostgresNeeded)('PostgreSQL refuses the plain work of that release', async () => {
  const storage = await inPostgres()
  const { start } = nodesOn(storage)
  const node = await start(withKeys('k'))
  await serve(node).ready
  for (const queue of ['work', 'workflow.ask'])
    await node.declareQueue(queue, { requireEncryption: true })
  await startWaiting(node, 'open')
  const job = await node.submit('work', 0)
  const old = await start(undefined, release.createNode)
  await old.declareQueue('work', { maxRetries: 9 })
  const run = old.workflows.get('ask', 'open')
  const pool = poolOf(`${storage.databaseUrl}`)
  for (const call of [
    () => old.send('work', 1),
    () => old.submit('work', 1, { after: [old.job('work', job.id)] }),
    () => old.anywhere.queues.schedule('work', 'daily', { cron: '0 0 * * *', payload: 1 }),
    () => old.workflows.start('ask', 1),
    () => old.workflows.startOrSignal('ask', 1, { id: 'new', signal: 'go', value: 1 }),
    () => run.signal('go', 1),
    () => inTransaction(pool, (transaction) => run.signal('go', 1, { transaction })),
    () => inTransaction(pool, (transaction) => old.send('work', 1, { transaction })),
  ])
    await expect.soft(call(), `${call}`).rejects.toThrow('requires encryption')
  await node.workflows.get('ask', 'open').signal('go', 2)
  expect(await node.workflows.get('ask', 'open').result()).toEqual(['input open', 2])
})

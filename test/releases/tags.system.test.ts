/** Release 0.6.0 has no tags. It must refuse them or keep them, and never ignore a filter. */
import { Client } from 'pg'
import { expect, it, onTestFinished } from 'vitest'
import * as current from '../../src/index.ts'
import { fail, suspended } from '../jobs/workflows/flows.ts'
import { isPostgresNeeded } from '../node/storage/postgres-server.ts'
import { OPERATOR, startManaged, WAIT } from '../observe/monitoring/job-browser.ts'
import { inPostgres, inSqlite, STORAGES, startNode } from '../support/nodes.ts'
import { buildRelease } from './releases.ts'

const release: typeof current = await import(buildRelease('0.6.0').module('index.js'))
const tags = { customer: 'c "17"\\é' }

it.each(STORAGES)('what release 0.6.0 rewrites in %s stays findable', async (_, open) => {
  const storage = await open()
  const before = await startNode(current, storage)
  for (const queue of ['workflow.order', 'mails'])
    await before.declareQueue(queue, { maxRetries: 0 })
  await before.workflows.start('order', 0, { id: 'a', tags })
  for (const payload of ['done', 'redriven']) await before.send('mails', payload, { tags })
  await before.stop()

  const old = await startNode(release, storage)
  let attempts = 0
  old.workflow(
    'order',
    async (run) => {
      await run.waitFor('go')
      await run.step('once', () => attempts++ || fail('no'), { retries: 0 })
    },
    { onError() {} },
  )
  const run = old.workflows.get('order', 'a')
  await suspended(run)
  await run.signal('go', null)
  await run.result().catch(() => run.retry())
  await run.result()
  const consumer = old.consume('mails', ({ payload }) => payload === 'done' || fail('no'), {
    onError() {},
  })
  await expect.poll(() => old.call('queue_dead_letters', 'mails')).toHaveLength(1)
  await consumer.stop()
  await old.call('queue_redrive', 'mails')
  for (const text of [JSON.stringify(tags), '{', '[]', '{"a":"\\u0000"}'])
    await old.send('mails', 'forwarded', { headers: { 'x-mpreg-tags': text } })
  await old.stop()

  await using client = await current.connect((await startNode(current, storage)).url)
  expect((await client.workflows.list({ tags })).runs).toMatchObject([{ state: 'completed', tags }])
  expect(await client.queues.peek('mails', { tags })).toMatchObject([
    { payload: 'redriven' },
    { payload: 'forwarded' },
  ])
})

it.each(['an upgrade', 'a rollback'])(
  'SQLite finds the jobs that 0.6.0 has stored, after %s',
  async (kind) => {
    const storage = await inSqlite()
    if (kind === 'a rollback') await (await startNode(current, storage)).stop()
    const old = await startNode(release, storage)
    const headers = { 'x-mpreg-tags': JSON.stringify(tags) }
    const submit = (messageId: string, more = {}) =>
      old.submit('mails', 0, { messageId, headers, ...more })
    await old.declareQueue('mails', { maxRetries: 0 })
    const consumer = old.consume('mails', () => fail('no'), { onError() {} })
    await (await submit('failed')).result().catch(String)
    await consumer.stop()
    await (await submit('cancelled')).cancel()
    await submit('blocked', { after: [await submit('waiting')] })
    await submit('damaged', { headers: { 'x-mpreg-tags': '{' } })
    old.workflow('order', (run) => run.waitFor('go'))
    await suspended(await old.workflows.start('order', 0, { headers }))
    await old.stop()

    const node = await startNode(current, storage)
    if (kind === 'an upgrade') {
      node.consume('mails', () => 0)
      await node.job('mails', 'blocked').result()
    }
    const ids = (await node.jobs.list('mails', { tags })).jobs.map(({ job_id }) => job_id)
    expect(ids.sort()).toEqual(['blocked', 'cancelled', 'failed', 'waiting'])
    expect((await node.workflows.list({ tags })).runs).toMatchObject([{ state: 'suspended', tags }])
  },
)

it.runIf(isPostgresNeeded)('a database role has the same rights on tags as on jobs', async () => {
  const storage = await inPostgres()
  await (await startNode(release, storage)).stop()
  const db = new Client({ connectionString: storage.databaseUrl as string })
  await db.connect()
  await using _ = { [Symbol.asyncDispose]: () => db.end() }
  await db.query(`CREATE ROLE "the app"; CREATE ROLE reader; GRANT USAGE ON SCHEMA mpreg TO PUBLIC;
    GRANT SELECT ON mpreg.job TO PUBLIC;
    GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA mpreg TO "the app"`)
  const node = await startNode(current, storage)
  await node.declareQueue('mails')
  await node.submit('mails', 0, { tags })
  await db.query('SET ROLE "the app"; UPDATE mpreg.job SET submitted = now(); SET ROLE reader')
  expect((await db.query('SELECT FROM mpreg.job_tag')).rows).toHaveLength(1)
  await expect(db.query('DELETE FROM mpreg.job_tag')).rejects.toThrow('permission denied')
})

it('a queue on release 0.6.0 refuses tags and filters', async () => {
  const old = await startNode(release, {
    clusterId: 'shop',
    mgmtEnabled: true,
    monitoringToken: OPERATOR,
    monitoringEnabled: true,
    monitoringPort: 0,
  })
  await old.declareQueue('workflow.order')
  const run = await old.workflows.start('order', 0)
  const ada = await startManaged('ada', { peers: [old.url], enableDefaultQueue: true })
  onTestFinished(() => ada.stop())
  const headers = { Authorization: `Bearer ${OPERATOR}` }
  const statusOf = async (path: string, more = {}) =>
    (await ada.json(`/mgmt/v1${path}`, { headers, ...more })).status
  for (const list of ['jobs', 'messages', 'dead-letters']) {
    await expect.poll(() => statusOf(`/queues/shop/workflow.order/${list}`), WAIT).toBe(200)
    expect(await statusOf(`/queues/shop/workflow.order/${list}?tags=a=b`)).not.toBe(200)
  }
  expect(await statusOf('/tags/a=b/cancel', { method: 'POST', body: '{}' })).toBe(409)
  await using client = await current.connect(ada.node.url)
  await expect(client.workflows.start('order', 0, { tags })).rejects.toThrow('unknown option tags')
  await expect(client.workflows.list({ tags })).rejects.toThrow('upgrade it')
  await expect(client.queues.peek(run.queue, { tags })).rejects.toThrow('tags')
  expect(await client.queues.peek(run.queue)).toHaveLength(1)
  expect((await client.workflows.list()).runs).toMatchObject([{ id: run.id, state: 'waiting' }])
})

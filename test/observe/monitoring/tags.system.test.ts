/**
 * Operators find, cancel and retry work by its tags, through a node that does not have the queues.
 */
import { Value } from 'typebox/value'
import { expect, it, onTestFinished } from 'vitest'
import { managementAnswers } from '../../../src/core/wire/index.ts'
import { fail, suspended } from '../../jobs/workflows/flows.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { connectAgent } from '../../support/mcp-client.ts'
import { inPostgres } from '../../support/nodes.ts'
import { mpreg } from '../../support/run-mpreg.ts'
import { OPERATOR, READER, startManaged, WAIT } from './job-browser.ts'

const tags = { customer: 'c/17,a', tenant: 'acme' }
const TEXT = 'customer=c/17%2Ca,tenant=acme'
const QUERY = new URLSearchParams({ tags: TEXT })

async function setUp(storage = {}) {
  const { node, stop } = await startManaged('ada', { ...storage, enableDefaultQueue: true })
  onTestFinished(stop)
  const bob = await startManaged('bob', {
    ...storage,
    enableDefaultQueue: 'databaseUrl' in storage,
    peers: [node.url],
  })
  onTestFinished(() => bob.stop())
  const env = { MPREG_MONITORING_URL: bob.url, MPREG_MONITORING_TOKEN: OPERATOR }
  const headers = { Authorization: `Bearer ${OPERATOR}` }
  const get = (path: string, token = OPERATOR) =>
    bob.json(`/mgmt/v1${path}`, { headers: { Authorization: `Bearer ${token}` } })
  const post = (path: string, body: object) =>
    bob.json(`/mgmt/v1${path}`, { headers, method: 'POST', body: JSON.stringify(body) })
  const run = async (line: string) => {
    const { stderr, stdout } = await mpreg(line.split(' '), env)
    return stdout + stderr
  }
  await node.declareQueue('mails', { maxRetries: 0 })
  await expect.poll(async () => (await get('/queues/shop/mails/jobs')).status, WAIT).toBe(200)
  return { env, get, node, post, run }
}

it('lists and cancels what matches in all queues, after a preview, and nothing else', async () => {
  const { env, get, node, run } = await setUp()
  node.workflow('order', (one) => one.waitFor('go'))
  const other = await node.workflows.start('order', 0, { tags: { tenant: 'acme' } })
  await run(`workflow start order --id own --tags ${TEXT} --url ${node.url}`)
  await node.submit('mails', 0, { tags })
  await suspended(other)
  const { body } = await get(`/jobs?${QUERY}`)
  expect([...Value.Errors(managementAnswers['/jobs'], body)]).toEqual([])
  expect(body.jobs).toMatchObject([{ queue_name: 'mails' }, { job_id: 'own', tags }])
  expect((await get(`/queues/shop/workflow.order/jobs?${QUERY}`)).body.jobs).toHaveLength(1)
  expect((await get('/jobs?tags=')).status).toBe(400)
  expect(await run(`job list --tags ${TEXT}`)).toMatch(/mails.*workflow.order/s)
  expect(await run('job show workflow.order own')).toContain('tenant=acme')
  expect(JSON.parse(await run(`workflow list --tags ${TEXT} --url ${node.url}`)).runs).toHaveLength(
    1,
  )
  const agent = await connectAgent([], env)
  const { data, text } = await agent.call('jobs', { tags: TEXT })
  expect(data.answer.jobs, text).toHaveLength(2)
  await agent.client.close()

  expect(await run(`job cancel --tags ${TEXT}`)).toContain(
    'Nothing was changed yet. 1 job of mails and 1 run of order will be cancelled',
  )
  expect(await run(`job cancel --tags ${TEXT} --yes`)).toContain('1 run of order were cancelled')
  expect((await node.workflows.list({ open: true })).runs).toMatchObject([{ id: other.id }])
  expect(await run(`job retry mails --tags ${TEXT} --state cancelled --yes`)).toContain(
    '1 job of mails was retried',
  )
  expect(await run(`job cancel shop/mails --tags ${TEXT} --yes`)).toContain('was cancelled')
})

it('retries the job of a run only through that run', async () => {
  const { node, post } = await setUp()
  const sent: unknown[] = []
  let isBroken = true
  node.consume('mails', ({ payload }) => (isBroken ? fail('down') : sent.push(payload)), {
    onError() {},
  })
  node.workflow(
    'order',
    (run) => run.job('mail', 'mails', run.id).catch(() => run.id === 'handled' || fail('no mail')),
    { onError() {} },
  )
  const all = [
    await node.workflows.start('order', 0, { id: 'handled', tags }),
    await node.workflows.start('order', 0, { id: 'failed', tags }),
    await node.submit('mails', 'alone', { tags }),
  ]
  await Promise.allSettled(all.map((one) => one.result()))
  isBroken = false
  const { body } = await post(`/tags/${encodeURIComponent(TEXT)}/retry`, {})
  expect(body.summary).toContain('1 job of mails and 1 run of order were retried; skipped: 2 ')
  await Promise.all(all.map((one) => one.result()))
  expect(sent.sort()).toEqual(['alone', 'failed'])
})

it('retries detached work, unless the retry of its run repeats it', async () => {
  const { node, post } = await setUp()
  const done: unknown[] = []
  let isBroken = true
  const work = (what: unknown) => (isBroken ? fail('down') : done.push(what))
  const [quiet, detached] = [{ onError() {} }, { detached: true }]
  node.consume('mails', ({ payload }) => work(payload), quiet)
  await node.workflow('child', (run) => run.step('a', () => work('child'), { retries: 0 }), quiet)
    .ready
  node.workflow(
    'order',
    async (run) => {
      if (run.id === 'awaits') return run.job('mail', 'mails', 'awaited', detached)
      run.child('child', 'child', 0, detached).catch(String)
      run.job('mail', 'mails', 'left', detached).catch(String)
      return run.sleep('rest', 1)
    },
    { ...quiet },
  )
  for (const id of ['awaits', 'leaves']) await node.workflows.start('order', 0, { id, tags })
  const open = async () => [
    ...(await node.workflows.list({ open: true })).runs,
    ...(await node.jobs.list('mails', { open: true })).jobs,
  ]
  for (const _ of ['first', 'repeated']) {
    await expect.poll(open, WAIT).toEqual([])
    isBroken = false
    expect(
      JSON.stringify((await post(`/tags/${encodeURIComponent(TEXT)}/retry`, {})).body),
    ).toContain('skipped: 1 ')
  }
  expect(done.sort()).toEqual(['awaited', 'child', 'left'])
})

it('leaves cleanups alone when a cancellation is repeated, but not a retried run', async () => {
  const { node, post } = await setUp()
  const cancel = async (input = {}) =>
    JSON.stringify((await post(`/tags/${encodeURIComponent(TEXT)}/cancel`, input)).body)
  await node.workflow('refund', (run) => run.job('mail', 'mails', 0)).ready
  node.workflow('order', (run) => run.waitFor('go').finally(() => run.child('undo', 'refund', 0)))
  const order = await node.workflows.start('order', 0, { tags })
  await suspended(order)
  await cancel()
  const mails = async () => (await node.jobs.list('mails', { open: true })).jobs
  await expect.poll(mails, WAIT).toHaveLength(1)
  const late = await node.workflows.start('refund', 0, { tags, delaySeconds: 999 })
  await late.cancel()
  await node.call('queue_pause', late.queue)
  await late.retry()
  expect(await cancel()).toContain('"1 run of refund was cancelled; skipped: 3 ')
  expect(await cancel({ queue: 'mails' })).toContain('skipped: 1 ')
  expect(await mails()).toHaveLength(1)
})

it('shows a reader only the forms of errors in a search of all queues', async () => {
  const { get, node } = await setUp()
  const error = 'no mailbox for ada@example.com'
  node.consume('mails', () => fail(error), { onError() {} })
  await (await node.submit('mails', 0, { tags })).result().catch(String)
  for (const path of ['/jobs', `/jobs?${QUERY}`, '/jobs?error=ada'])
    expect((await get(path)).body.jobs).toMatchObject([{ error: expect.stringContaining(error) }])
  for (const path of ['/jobs', `/jobs?${QUERY}`]) {
    const { body } = await get(path, READER)
    expect(body.jobs).toMatchObject([{ error: expect.any(String) }])
    expect(JSON.stringify(body)).not.toContain('ada@')
  }
  expect((await get('/jobs?error=ada', READER)).status).toBe(403)
})

it.each(isPostgresNeeded ? ['memory', 'PostgreSQL'] : ['memory'])(
  'finds messages and dead letters in %s, also after a move',
  async (kind) => {
    const { get, node, post, run } = await setUp(kind === 'memory' ? {} : await inPostgres())
    const found = async (path: string) =>
      (await get(`/queues/shop/${path}?${QUERY}`)).body.page?.total
    await node.declareQueue('later')
    for (const options of [{}, { tags }]) await node.send('mails', 0, options)
    expect(await found('mails/messages')).toBe(1)
    const consumer = node.consume('mails', () => fail('down'), { onError() {} })
    await expect.poll(() => found('mails/dead-letters'), WAIT).toBe(1)
    await consumer.stop()
    const { body } = await post('/queue/mails/move', { to: 'later', dead_letters: true })
    expect(body).toMatchObject({ status: 'applied' })
    expect(await found('mails/dead-letters')).toBe(0)
    expect(
      JSON.parse(await run(`queue peek later --tags ${TEXT} --url ${node.url}`)).messages,
    ).toHaveLength(1)
    await post('/queue/later/move', body.undo.input)
    expect([await found('later/messages'), await found('mails/dead-letters')]).toEqual([0, 1])
  },
)

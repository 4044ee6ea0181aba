/** What happens in virtual time while a key is missing, wrong or out of reach. */
import { expect, it, onTestFinished } from 'vitest'
import type { EncryptionOptions } from '../../../src/index.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { secretOf } from './keys.ts'

const FAULTS = {
  lacks: () => undefined,
  'has the wrong secret for': () => secretOf('another'),
  'could not get': () => new Promise<never>(() => {}),
}
const ACME = { tags: { tenant: 'acme' } }

async function setUp() {
  const vault: { fault?: (typeof FAULTS)[keyof typeof FAULTS] | undefined } = {}
  const encryption: EncryptionOptions = {
    current: 'shared',
    keyFor: ({ tags }) => tags.tenant,
    keys: async (id) => (id === 'acme' && vault.fault ? vault.fault() : secretOf(id)),
  }
  const settings = { enableDefaultQueue: true } as const
  const fabric = await createTestFabric({
    nodes: 1,
    seed: 1,
    monitored: true,
    encryption,
    settings,
  })
  onTestFinished(() => fabric.close())
  const pause = (ms: number) => new Promise<void>((end) => fabric.env(0).timers.after(ms, end))
  return { fabric, node: fabric.node(0), pause, vault }
}

it.each(Object.entries(FAULTS))(
  'a run waits while its node %s its key, and others go on',
  async (words, fault) => {
    const { fabric, node, vault } = await setUp()
    const steps: string[] = []
    const worker = node.workflow('greet', async (run, name: string) => {
      await run.step('first', () => steps.push(name))
      await run.sleep('pause', 100_000)
      return `Hello, ${name}`
    })
    await fabric.settle(worker.ready)
    const run = await fabric.settle(node.workflows.start('greet', 'Ada', ACME))
    const other = await fabric.settle(node.workflows.start('greet', 'Bob'))
    vault.fault = fault
    await fabric.advance(600_000)
    expect(await fabric.settle(other.result())).toBe('Hello, Bob')
    expect(fabric.problems(0)).toMatchObject([
      {
        code: 'encryption_key_unusable',
        severity: 'critical',
        summary: expect.stringContaining(`${words} the encryption key 'acme'`),
      },
    ])
    vault.fault = undefined
    expect(await fabric.settle(run.result(), 120_000)).toBe('Hello, Ada')
    expect(steps).toEqual(['Ada', 'Bob'])
    await fabric.advance(150_000)
    expect(fabric.problems(0).map(({ code }) => code)).not.toContain('encryption_key_unusable')
  },
)

it('a job whose key goes while it runs uses no attempt', async () => {
  const { fabric, node, pause, vault } = await setUp()
  await fabric.settle(node.declareQueue('slow', { maxRetries: 0 }))
  node.consume('slow', ({ attempt }) => pause(70_000).then(() => attempt), { onError() {} })
  const job = await fabric.settle(node.submit('slow', null, ACME))
  vault.fault = FAULTS.lacks
  await fabric.advance(200_000)
  expect((await fabric.settle(job.status())).state).toBe('waiting')
  vault.fault = undefined
  expect(await fabric.settle(job.result(), 200_000)).toBe(1)
})

it('a destroyed key gives clear errors, and its runs can still be cancelled', async () => {
  const { fabric, node, vault } = await setUp()
  const worker = node.workflow('ask', async (run, waits: boolean) => {
    await run.step('say', ({ output }) => output.write('a secret'))
    return waits ? run.waitFor('answer') : 'a secret'
  })
  await fabric.settle(worker.ready)
  const ended = await fabric.settle(node.workflows.start('ask', false, ACME))
  const open = await fabric.settle(node.workflows.start('ask', true, ACME))
  await fabric.advance(1_000)
  vault.fault = FAULTS.lacks
  await fabric.advance(61_000)
  for (const ask of [
    () => ended.result(),
    () => ended.status(),
    () => ended.watch().next(),
    () => Promise.race([open.result(), ended.result()]),
    () => ended.output()[Symbol.asyncIterator]().next(),
    () => open.signal('answer', 1),
    () => node.workflows.start('ask', false, ACME),
    () => node.call('queue_job_export', ended.queue, ended.id),
  ])
    await expect(fabric.settle<unknown>(ask(), 120_000)).rejects.toThrow(
      "lacks the encryption key 'acme'",
    )
  const details = await fabric.settle(node.call('queue_job_details', ended.queue, ended.id))
  expect(details).toMatchObject({ state: 'completed', steps: [{ name: 'say' }] })
  expect(JSON.stringify(details)).not.toContain('a secret')
  expect(await fabric.settle(open.cancel('gone', { force: true }))).toBe(true)
})

it.each(['tags', 'id'])(
  'runs and their children are erased by %s after their key was destroyed',
  async (by) => {
    const { fabric, node, vault } = await setUp()
    node.workflow('child', (run, waits: boolean) => (waits ? run.waitFor('answer') : 'a secret'))
    node.workflow('parent', (run, waits: boolean) => run.child('child', 'child', waits))
    const ended = await fabric.settle(node.workflows.start('parent', false, ACME))
    const open = await fabric.settle(node.workflows.start('parent', true, ACME))
    await fabric.advance(5_000)
    vault.fault = FAULTS.lacks
    await fabric.advance(61_000)
    const targets =
      by === 'tags' ? [ACME] : [ended, open].map(({ id }) => ({ workflow: 'parent', id }))
    for (const target of targets)
      expect(await fabric.settle(node.erase(target), 60_000)).toMatchObject({
        runs: 4 / targets.length,
      })
    for (const queue of ['workflow.parent', 'workflow.child'])
      expect((await fabric.settle(node.jobs.list(queue))).jobs).toEqual([])
  },
)

it('a request that its run already has is answered when the key is back', async () => {
  const { fabric, node, pause, vault } = await setUp()
  const work = () => pause(70_000).then(() => 'done')
  const worker = node.workflow('ask', (run) => run.answer('go', () => run.step('work', work)))
  await fabric.settle(worker.ready)
  const run = await fabric.settle(node.workflows.start('ask', null, ACME))
  const asked = run.request('go', 1, { timeoutMs: 400_000 })
  await fabric.advance(1_000)
  vault.fault = FAULTS.lacks
  await fabric.advance(120_000)
  vault.fault = undefined
  expect(await fabric.settle(asked, 300_000)).toBe('done')
})

it('a send that waits for its key is not overtaken within its order key', async () => {
  const { fabric, node } = await setUp()
  await fabric.settle(node.declareQueue('line'))
  await fabric.settle(node.send('line', 0))
  const ordered = { orderKey: 'a' }
  await fabric.settle(
    Promise.all([node.send('line', 1, { ...ACME, ...ordered }), node.send('line', 2, ordered)]),
  )
  const waiting = await fabric.settle(node.queues.peek('line'))
  expect(waiting.map(({ payload }) => payload)).toEqual([0, 1, 2])
})

it("one tenant's unreadable failures do not hold up the hooks of others", async () => {
  const { fabric, node, vault } = await setUp()
  await fabric.settle(node.declareQueue('work', { maxRetries: 0 }))
  const fail = () => Promise.reject(new Error('no'))
  node.consume('work', fail, { onError() {} })
  for (let at = 0; at <= 40; at++) await fabric.settle(node.submit('work', at, at < 40 ? ACME : {}))
  vault.fault = FAULTS.lacks
  await fabric.advance(61_000)
  const seen: unknown[] = []
  node.consume('work', fail, { onFailed: ({ payload }) => seen.push(payload) })
  await fabric.advance(5_000)
  expect(seen).toEqual([40])
})

it('a sender cannot mark its own work as encrypted', async () => {
  const { fabric, node } = await setUp()
  const headers = { 'x-mpreg-encrypted': 'acme' }
  await fabric.settle(node.declareQueue('work'))
  const first = await fabric.settle(node.submit('work', 1))
  await expect(fabric.settle(node.submit('work', 2, { after: [first], headers }))).rejects.toThrow(
    'is reserved',
  )
  await expect(fabric.settle(node.send('work', 3, { headers }))).rejects.toMatchObject({
    code: 'operation_refused',
  })
  await fabric.advance(20_000)
  expect(fabric.problems(0)).toEqual([])
})

it('the doctor does not advise replacing a secret that may be the right one', async () => {
  const { fabric, node, vault } = await setUp()
  await fabric.settle(node.workflow('greet', (run) => run.sleep('pause', 100_000)).ready)
  await fabric.settle(node.workflows.start('greet', null, ACME))
  vault.fault = FAULTS['has the wrong secret for']
  await fabric.advance(600_000)
  const [problem] = fabric.problems(0)
  expect(problem?.summary).toContain('their sender')
  expect(problem?.remedy).toMatch(/^If \S+ still reads older work, keep its secret/)
})

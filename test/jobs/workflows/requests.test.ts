/** Requests to runs: their contract, their rights, their bounds and their replay. */
import { expect, expectTypeOf, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { connect, createNode, defineContract, type Node, SchemaError } from '../../../src/index.ts'
import { exportRun, replay } from '../../../src/testing.ts'
import { startSite } from '../../cluster/users/users-world.ts'
import { mpreg } from '../../support/run-mpreg.ts'
import { startQueueNode } from '../queue/start-queue-node.ts'
import { STORED, setUp } from './sim-world.ts'

const contract = defineContract({
  richValues: true,
  workflows: {
    room: {
      input: z.null(),
      requests: {
        book: {
          input: z.object({ day: z.date(), nights: z.number().default(1) }),
          result: z.object({ until: z.date() }),
        },
      },
    },
  },
})

it('are typed, checked and stripped by the contract', async () => {
  const settings = { port: 0, logLevel: 'ERROR', monitoringEnabled: false } as const
  const node = await createNode(settings, { contract })
  onTestFinished(() => node.stop())
  node.workflow('room', async (run) => {
    // @ts-expect-error The contract has no such request.
    expect(() => run.answer('other', () => 1)).toThrow("no request 'other'")
    const { input } = await run.answer('book', ({ day, nights }) => ({
      until: new Date(day.getTime() + nights),
      secret: 'stripped',
    }))
    expectTypeOf(input).toEqualTypeOf<{ day: Date; nights: number }>()
  })
  await node.start()
  const run = await node.workflows.start('room', null)
  // @ts-expect-error The day must be a Date.
  await expect(run.request('book', { day: 1 })).rejects.toBeInstanceOf(SchemaError)
  // @ts-expect-error The contract has no such request.
  await expect(run.request('other', 1)).rejects.toThrow("no request 'other'")
  await using untyped = await connect(node.url)
  await expect(untyped.workflows.get('room', run.id).request('book', 1)).rejects.toMatchObject({
    code: 'request_refused',
  })
  const answer = await run.request('book', { day: new Date(5) })
  expectTypeOf(answer).toEqualTypeOf<{ until: Date }>()
  expect(answer).toEqual({ until: new Date(6) })
  await run.result()
})

it('need a right of their own, which no user has', async () => {
  const node = await startQueueNode('Ada', {
    authTokens: { signaller: 's', asker: 'a' },
    tokenRights: {
      signaller: { call: ['queue_job_signal'] },
      asker: { call: ['queue_job_request'] },
    },
  })
  onTestFinished(() => node.stop())
  node.workflow('double', (run) => run.answer('ask', (n) => 2 * Number(n)))
  const { id } = await node.workflows.start('double', null)
  const ask = (token: string) =>
    mpreg(['workflow', 'request', 'double', id, 'ask', '21', '--url', node.url, '--token', token])
  expect(await ask('s')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('queue_job_request'),
  })
  expect(await ask('a')).toMatchObject({ code: 0, stdout: '42\n' })
  expect(await ask('a')).toMatchObject({ code: 1, stderr: expect.stringContaining('unanswered') })

  const site = await startSite()
  site.node.workflow('double', (run) => run.answer('ask', () => 1))
  const own = await site.node.workflows.start('double', null, { user: 'ada' })
  const ada = await site.logIn({ id: 'ada', submit: ['workflow.double'] })
  await expect(ada.workflows.get('double', own.id).request('ask', 1)).rejects.toMatchObject({
    code: 'forbidden',
  })
})

it('keep a bounded number of answers in a run that starts over for ever', async () => {
  const { fabric, node, start } = await setUp()
  node.workflow('echo', async (run) => {
    for (let n = 0; n < 400; n++) await run.answer('ask', (input) => input, { step: `ask-${n}` })
    return run.continueAsNew(null)
  })
  const run = await start('echo')
  for (let round = 0; round < 6; round++) {
    const asked = Array.from({ length: 400 }, (_, n) => `${round}-${n}`)
    const asking = Promise.all(asked.map((id) => run.request('ask', id, { id })))
    expect(await fabric.settle(asking)).toEqual(asked)
  }
  const parts = await node.queues?.get(run.queue)?.jobs.partSizes(run.id, 'answer/')
  expect(parts?.length).toBeLessThanOrEqual(1_600)
  expect(await fabric.settle(run.request('ask', 'other', { id: '3-0' }))).toBe('3-0')
})

it('are replayed without their refusals, and a mistake in a handler is found', async () => {
  const { fabric, node, start } = await setUp()
  const define = (price: (item: unknown) => unknown) => (at: Node) =>
    void at.workflow('cart', async (run) => {
      for (let n = 0; ; n++)
        await run.answer('add', price, { step: `add-${n}`, refuse: (item) => !item && 'empty' })
    })
  define((item) => [item])(node)
  const run = await start('cart')
  await fabric.settle(run.request('add', '').catch(() => {}))
  await fabric.settle(run.request('add', 'pear'))
  const exported = await fabric.settle(exportRun(node, 'cart', run.id))
  const same = await replay(
    exported,
    define((item) => [item]),
  )
  expect(same).toMatchObject({ differences: [], warnings: [] })
  const broken = await replay(
    exported,
    define((item) => (item as { a: { b: 1 } }).a.b),
  )
  expect(broken.differences).toHaveLength(1)
})

it('are handled once, however many signals arrive while they wait', async () => {
  const { fabric, node, start } = await setUp()
  const handled: unknown[] = []
  node.workflow('busy', async (run, round: number) => {
    if (round === 0) await run.waitFor('go')
    else if (round < 3) await run.sleep('pause', 30_000)
    else await run.answer('ask', (input) => run.step('work', () => handled.push(input)))
    return run.continueAsNew(round + 1)
  })
  const run = await start('busy', 0)
  const ask = () => run.request('ask', 'a', { id: 'a', timeoutMs: 600_000 })
  const first = ask()
  await fabric.advance(1_000)
  await fabric.settle(run.signal('go', null))
  await fabric.advance(1_000)
  await fabric.settle(Promise.all(Array.from({ length: 1_000 }, () => run.signal('noise', null))))
  await fabric.advance(40_000)
  const second = ask()
  await fabric.advance(40_000)
  expect(await fabric.settle(Promise.all([first, second, ask()]))).toEqual([1, 1, 1])
  expect(handled).toEqual(['a'])
})

it('cannot make their run fail by their size, even if it refuses all of them', async () => {
  const { fabric, node, start } = await setUp()
  await fabric.settle(node.declareQueue('workflow.strict'))
  const run = await start('strict')
  const send = () => run.request('ask', 'x'.repeat(249_000), { timeoutMs: 20 })
  let error: unknown
  for (let n = 0; n < 130; n++) error = await fabric.settle(send().catch((one) => one))
  expect(String(error)).toContain('continue as a new run')
  node.workflow('strict', async (run) => {
    await run.answer('ask', () => 1, { refuse: (input) => input !== 'short' && 'too long' })
    return run.step('last', () => 'done')
  })
  expect(await fabric.settle(run.request('ask', 'short'))).toBe(1)
  expect(await fabric.settle(run.result())).toBe('done')
})

it('outlast a restart of the only node with queues, and so do checkpoints', async () => {
  const { fabric, node, pause, start } = await setUp(
    (index) => ({ ...STORED, enableDefaultQueue: index === 1 }),
    2,
    true,
  )
  node.workflow('long', async (run) => {
    await run.step(
      'copy',
      async ({ checkpoint, saveCheckpoint }) => {
        for (let page = checkpoint; page < 10; page++)
          await pause(1_000).then(() => saveCheckpoint(page + 1))
      },
      { checkpoint: 0 },
    )
    await run.answer('ask', () => 'copied')
  })
  const run = await start('long')
  const asking = run.request('ask', null, { timeoutMs: 600_000 }).catch(String)
  await fabric.advance(2_500)
  fabric.crash(1)
  await fabric.advance(60_000)
  await fabric.restart(1)
  await fabric.advance(120_000)
  expect([await fabric.settle(asking), (await fabric.settle(run.status())).state]).toEqual([
    'copied',
    'completed',
  ])
})

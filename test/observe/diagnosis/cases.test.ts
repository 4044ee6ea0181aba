/** What separates bad cases from good ones, in incidents on a simulated fabric. */
import { expect, it, onTestFinished, vi } from 'vitest'
import type { WorkKind } from '../../../src/core/wire/index.ts'
import { type Client, type RunContext, setAttribute } from '../../../src/index.ts'
import { NodeMonitoring } from '../../../src/node/management/monitoring/node-monitoring.ts'
import { measuredFabric } from '../../support/measured-fabric.ts'

async function setUp(nodes: number) {
  const started = vi.spyOn(NodeMonitoring.prototype, 'start')
  const world = await measuredFabric(nodes)
  onTestFinished(() => {
    started.mockRestore()
    world[Symbol.dispose]()
  })
  const { fabric } = world
  let count = 0
  return {
    ...world,
    pause: (ms: number) => world.sleep(0, ms * (0.8 + (0.4 * ((count++ * 7) % 11)) / 11)),
    async load(seconds: number, everyMs: number, work: (at: number) => Promise<unknown>) {
      for (let at = 0; at < (1000 * seconds) / everyMs; at++) {
        work(at).catch(() => {})
        await fabric.advance(everyMs)
      }
    },
    problems: () =>
      fabric
        .problems(0)
        .filter(({ severity }) => severity !== 'info')
        .map(({ summary }) => summary),
    /** A simulated node has no HTTP service, so this asks the views of the first node. */
    compare(kind: WorkKind, name: string, seconds: number, mayReadPayloads = true) {
      const until = fabric.env(0).clock.wall()
      const views = (started.mock.contexts[0] as NodeMonitoring).managementViews.work
      const range = { since: until - seconds, until }
      return fabric.settle(views.cases({ kind, name }, range, mayReadPayloads))
    },
  }
}

const quiet = { onError() {} }

it('names the attribute of slow calls in the problem, and its value only to operators', async () => {
  const { compare, fabric, load, pause, problems, program } = await setUp(2)
  for (const index of [0, 1])
    fabric.node(index).register('shipping.quote', async (country: string, weight: number) => {
      await pause(20)
      setAttribute('country', country)
      setAttribute('weight', weight)
      await pause(country === 'foreign' ? 5_000 : 40)
    })
  const clients = [await program('shop', 0), await program('shop', 1)]
  const quote = (at: number, country: string) =>
    (clients[at % 2] as Client).call('shipping.quote', country, (at * 13) % 17)
  await load(150, 200, (at) => quote(at, 'home'))
  await load(70, 200, (at) => quote(at, at % 11 === 0 ? 'foreign' : 'home'))

  expect(problems()).toEqual([
    expect.stringContaining("Only calls with one value of the attribute 'country' are slow ("),
  ])
  expect(JSON.stringify(fabric.problems(0))).not.toMatch(/foreign|cause is unknown/)
  const seen = await compare('call', 'shipping.quote', 70)
  expect(seen).toMatchObject({ answered: 2, symptom: 'slow', is_withheld: false })
  expect(seen.differences.map(({ summary }) => summary)).toEqual([
    expect.stringMatching(/^Only calls with country=foreign are slow/),
  ])
  const country = (value: string) => ({ source: 'application', name: 'country', value })
  expect(seen.bad_case?.attributes).toContainEqual(country('foreign'))
  expect(seen.good_case?.attributes).toContainEqual(country('home'))
  const withheld = await compare('call', 'shipping.quote', 70, false)
  expect(withheld.is_withheld).toBe(true)
  expect(JSON.stringify(withheld)).not.toMatch(/foreign|home/)
})

it.each(['fail', 'are slow'])(
  'compares the calls that %s with the good ones of another node',
  async (symptom) => {
    const { fabric, load, pause, problems, program } = await setUp(3)
    let isBroken = false
    const quote = async (country: string) => {
      setAttribute('country', country)
      const isBad = isBroken && country === 'foreign'
      await pause(isBad && symptom === 'are slow' ? 3_000 : 40)
      if (isBad && symptom === 'fail') throw new Error('no rate')
    }
    for (const index of [1, 2]) fabric.node(index).register('shipping.quote', quote)
    const [home, abroad] = [await program('shop', 1), await program('shop', 2)]
    const call = (at: number) =>
      at % 2 === 0 ? home.call('shipping.quote', 'home') : abroad.call('shipping.quote', 'foreign')
    // The node with the bad cases has no good ones, not even from before.
    await load(150, 400, () => call(0))
    isBroken = true
    await load(100, 200, call)

    expect(JSON.stringify(problems())).toContain(
      `Only calls with one value of the attribute 'country' ${symptom} (`,
    )
    expect(JSON.stringify(fabric.problems(0))).not.toContain('foreign')
  },
)

it.each([
  ['on the node of the queue', 0],
  ['on another node', 1],
])('has the stack frame of a plain handler %s, without a further request', async (_, index) => {
  const { compare, fabric, load, program } = await setUp(2)
  await fabric.settle((await program('app', 0)).declareQueue('mails', { maxRetries: 0 }))
  const worker = await program('worker', index)
  const calls = vi.spyOn(worker, 'callWith')
  function sendMail(): never {
    throw new Error('no quota')
  }
  worker.consume('mails', sendMail, quiet)
  await load(5, 500, (at) => worker.send('mails', at))

  expect((await compare('message', 'mails', 10)).bad_case?.attributes).toContainEqual({
    source: 'code',
    name: 'frame',
    value: expect.stringMatching(/cases\.test\.ts:\d+/),
  })
  expect(JSON.stringify(await compare('message', 'mails', 10, false))).not.toContain('cases.test')
  const functions = calls.mock.calls.map(([, fun]) => fun)
  expect(functions.filter((fun) => fun === 'queue_nack')).toHaveLength(10)
  expect(functions).not.toContain('queue_note_work')
})

it('has the stack frame of a job', async () => {
  const { compare, fabric, load, program } = await setUp(1)
  const worker = await program('worker', 0)
  await fabric.settle(worker.declareQueue('reports', { maxRetries: 0 }))
  worker.consume('reports', () => JSON.parse('{'), quiet)
  await load(1, 1_000, () => worker.submit('reports', null))
  const { bad_case } = await compare('message', 'reports', 10)
  expect(bad_case?.attributes.map(({ name }) => name)).toContain('frame')
})

it('names the release on which the failed runs began, if the good ones all end later', async () => {
  const { compare, fabric, load, program } = await setUp(1)
  const trial = (release: string) => async (run: RunContext) => {
    const first = await run.step('plan', () => release)
    await run.sleep('trial', 30_000)
    if (first !== release) throw new Error('the plan is out of date')
  }
  const old = (await program('app', 0, { release: 'r1' })).workflow('trial', trial('r1'))
  const start = () => fabric.node(0).workflows.start('trial', null)
  await fabric.settle(old.ready)
  await load(25, 500, start)
  await fabric.settle(old.stop())
  ;(await program('app', 0, { release: 'r2' })).workflow('trial', trial('r2'), quiet)
  await load(55, 500, start)
  const { differences } = await compare('run', 'trial', 80)
  expect(differences[0]).toMatchObject({ name: 'first_release', value: 'r1', is_clear: true })
})

it('says that only the runs fail which began on the previous release', async () => {
  const { compare, fabric, load, problems, program } = await setUp(1)
  const trial = (plan: object) => async (run: RunContext) => {
    const stored = await run.step('plan', () => plan)
    await run.sleep('trial', Number(run.id.at(-1)) % 2 === 0 ? 60_000 : 1_000)
    return 'currency' in plan && (stored as { currency: string }).currency.toUpperCase()
  }
  const old = (await program('app', 0, { release: 'r1' })).workflow('trial', trial({ price: 9 }))
  let next = 0
  const start = () => fabric.node(0).workflows.start('trial', null, { id: `t${next++}` })
  await fabric.settle(old.ready)
  await load(150, 500, start)
  await fabric.settle(old.stop())
  const worker = await program('app', 0, { release: 'r2' })
  worker.workflow('trial', trial({ currency: 'eur' }), quiet)
  await load(55, 500, start)

  expect(problems()[0]).toContain('Only runs that began on release r1 fail (')
  const { bad_case, differences } = await compare('run', 'trial', 55)
  expect(differences[0]).toMatchObject({ name: 'first_release', value: 'r1', is_clear: true })
  expect(bad_case?.attributes).toContainEqual({
    source: 'code',
    name: 'frame',
    value: expect.stringMatching(/cases\.test\.ts:\d+/),
  })
})

it('says that the searches of slow runs are empty', async () => {
  const { compare, fabric, load, pause, problems, program } = await setUp(1)
  let isBroken = false
  const worker = (await program('app', 0)).workflow(
    'assistant',
    async (run) => {
      for (let turn = 0, isDone = false; turn < 10; turn++) {
        await run.step(`model-${turn}`, () => pause(900).then(() => 'an answer'))
        if (isDone) return
        const hits = await run.step(`search-${turn}`, () => (isBroken ? [] : ['a hit']))
        isDone = hits.length > 0
      }
    },
    { concurrency: 50 },
  )
  await fabric.settle(worker.ready)
  const start = () => fabric.node(0).workflows.start('assistant', null)
  await load(150, 1_000, start)
  isBroken = true
  await load(80, 1_000, start)

  const sentence = "Only runs in which the results of step 'search-*' are empty are slow ("
  expect(problems()[0]).toContain(sentence)
  expect((await compare('run', 'assistant', 80)).differences[0]?.summary).toContain(sentence)
})

it('gets the attributes of handlers and steps from a worker that has only a client', async () => {
  const { compare, fabric, load, pause, program } = await setUp(1)
  const worker = await program('worker', 0)
  const check = async (plan: unknown) => {
    await pause(1)
    // Only the bad cases have the attribute.
    if (plan !== 'free') return
    setAttribute('plan', plan)
    throw new Error('no quota')
  }
  await fabric.settle(worker.declareQueue('mails', { maxRetries: 0 }))
  worker.consume('mails', ({ payload }) => check(payload), quiet)
  const send = (run: RunContext, plan: unknown) =>
    run.step('send', () => check(plan), { retries: 0 })
  await fabric.settle(worker.workflow('digest', send, quiet).ready)
  await load(60, 500, (at) => {
    const plan = at % 3 === 0 ? 'free' : 'paid'
    return Promise.all([worker.send('mails', plan), worker.workflows.start('digest', plan)])
  })

  const subjects = [
    ['message', 'mails'],
    ['step', 'digest/send'],
    ['run', 'digest'],
  ] as const
  for (const [kind, name] of subjects) {
    const { differences } = await compare(kind, name, 60)
    expect(differences, kind).toMatchObject([{ name: 'plan', value: 'free', is_clear: true }])
  }
})

it('does not blame a call that the good messages make too, in handlers too quick to report', async () => {
  const { compare, fabric, load, pause, program } = await setUp(1)
  fabric.node(0).register('lookup', () => 1)
  fabric.node(0).register('render', () => pause(50))
  const worker = await program('worker', 0)
  await fabric.settle(worker.declareQueue('mails', { maxRetries: 0 }))
  const handle = async ({ payload: at }: { payload: number }) => {
    await worker.call(at % 5 === 0 ? 'render' : 'lookup')
    if (at % 10 === 1) throw new Error('no quota')
  }
  worker.consume('mails', handle, quiet)
  await load(40, 100, (at) => worker.send('mails', at))
  expect(await compare('message', 'mails', 40)).toMatchObject({
    symptom: 'failed',
    differences: [],
  })
})

it('names the call that only the failing messages make', async () => {
  const { compare, fabric, load, pause, program } = await setUp(1)
  for (const name of ['lookup', 'render']) fabric.node(0).register(name, () => pause(50))
  const worker = await program('worker', 0)
  await fabric.settle(worker.declareQueue('mails', { maxRetries: 0 }))
  const handle = async ({ payload: at }: { payload: number }) => {
    await worker.call(at % 5 === 0 ? 'render' : 'lookup')
    if (at % 5 === 0) throw new Error('no quota')
  }
  worker.consume('mails', handle, quiet)
  await load(30, 100, (at) => worker.send('mails', at))
  expect((await compare('message', 'mails', 30)).differences).toMatchObject([
    { source: 'count', name: expect.stringContaining('render'), is_clear: true },
  ])
})

it('does not blame an attribute of a busy handler whose other cases have nested calls', async () => {
  const { compare, fabric, load, pause, program } = await setUp(1)
  fabric.node(0).register('customs', () => pause(20))
  const worker = await program('worker', 0)
  await fabric.settle(worker.declareQueue('parcels', { maxRetries: 0 }))
  const handle = async ({ payload: at }: { payload: number }) => {
    const isForeign = at % 3 === 0
    setAttribute('country', isForeign ? 'foreign' : 'home')
    await (isForeign ? worker.call('customs') : pause(20))
    if (at % 40 === 0) throw new Error('no label')
  }
  worker.consume('parcels', handle, { ...quiet, concurrency: 50 })
  await load(8, 2, (at) => worker.send('parcels', at))
  expect(await compare('message', 'parcels', 8)).toMatchObject({
    symptom: 'failed',
    differences: [],
  })
})

it('keeps the attributes of messages apart that have the same id in two queues', async () => {
  const { compare, fabric, load, program } = await setUp(1)
  const worker = await program('worker', 0)
  const queues = ['mails', 'invoices']
  for (const queue of queues) {
    await fabric.settle(worker.declareQueue(queue))
    worker.consume(queue, () => setAttribute('queue', queue))
  }
  await load(1, 1_000, () =>
    Promise.all(queues.map((queue) => worker.send(queue, null, { messageId: 'order-1' }))),
  )
  for (const value of queues)
    expect((await compare('message', value, 10)).good_case?.attributes).toContainEqual({
      source: 'application',
      name: 'queue',
      value,
    })
})

it('reports no lowering while a deploy raises a limit', async () => {
  const { changes, fabric, load, pause, program } = await setUp(1)
  const deploy = async (release: string, concurrency: number) =>
    (await program('app', 0, { release })).workflow('chat', (run) =>
      run.step('ask', () => pause(100), { limit: { name: 'llm', concurrency } }),
    )
  await fabric.settle((await deploy('r1', 5)).ready)
  const start = () => fabric.node(0).workflows.start('chat', null)
  await load(5, 100, start)
  await deploy('r2', 30)
  await load(10, 100, start)
  expect(changes.filter(({ kind }) => kind === 'setting')).toEqual([])
})

it('names the lowering of a limit in the problem of the runs that wait for it', async () => {
  const { changes, fabric, load, pause, problems, program } = await setUp(1)
  const deploy = async (release: string, concurrency: number) =>
    (await program('app', 0, { release })).workflow('chat', (run) =>
      run.step('ask', () => pause(800), { limit: { name: 'llm', concurrency } }),
    )
  const old = await deploy('r1', 30)
  await fabric.settle(old.ready)
  const start = () => fabric.node(0).workflows.start('chat', null)
  await load(150, 400, start)
  await deploy('r2', 1)
  await load(10, 400, start)
  await fabric.settle(old.stop())
  await load(110, 400, start)

  const summary = "limit 'llm' was lowered from concurrency 30 to 1"
  expect(changes.filter(({ kind }) => kind === 'setting')).toMatchObject([{ summary }])
  expect(problems()[0]).toContain(summary)
})

it('completes a run whose results are large integers, or have been made cyclic', async () => {
  const { fabric } = await setUp(1)
  const node = fabric.node(0)
  const worker = node.workflow('odd', async (run) => {
    await run.step('id', () => 2n ** 60n)
    const list: unknown[] = await run.step('list', () => [])
    list.push(list)
    return 'done'
  })
  await fabric.settle(worker.ready)
  const run = await fabric.settle(node.workflows.start('odd', null))
  expect(await fabric.settle(run.result())).toBe('done')
})

/** What nodes keep, how operators search and watch it, and who may see what. */
import { expect, it } from 'vitest'
import { type LogFields, logFields, type MpregError, setAttribute } from '../../../src/index.ts'
import { READER, startTracedFabric } from './traced-fabric.ts'

const failure = (promise: Promise<unknown>) =>
  promise.then(undefined, (error) => error) as Promise<MpregError>
const STACK = expect.arrayContaining([expect.stringContaining('kept-traces.test.ts')])

async function shop(options: Partial<Parameters<typeof startTracedFabric>[0]> = {}) {
  const rig = await startTracedFabric({ nodes: 3, ...options })
  const { fabric } = rig
  fabric.register(1, 'reserve', async (item: string, ms: number) => {
    setAttribute('item', item)
    if (ms > 0) await new Promise<void>((done) => fabric.env(1).timers.after(ms, done))
    if (item === 'fig') throw new TypeError('no shelf')
    if (item === 'yam') throw new RangeError('too heavy')
  })
  await fabric.advance(5_000)
  const reserve = (item: string, ms = 0) => failure(rig.client(0).call('reserve', item, ms))
  return { ...rig, reserve }
}

it('searches the work of all nodes by each part of the filter', async () => {
  const { fabric, list, reserve } = await shop()
  for (let n = 0; n < 30; n++) await fabric.settle(reserve('pear', 20))
  await fabric.advance(20_000)
  const since = fabric.env(0).clock.wall()
  for (const [item, ms] of [
    ['fig', 5],
    ['yam', 5],
    ['plum', 900],
    ['kiwi', 40],
  ] as const)
    await fabric.settle(reserve(item, ms))
  await fabric.settle(failure(fabric.node(2).call('reserv')))

  const found = async (filter: Parameters<typeof list>[1]) =>
    (await list(2, { since, ...filter })).traces.map(
      ({ name, node, outcome }) => `${name} ${node} ${outcome}`,
    )
  expect(await found({ outcomes: ['failed'] })).toEqual(['reserve n1 failed', 'reserve n1 failed'])
  expect(await found({ outcomes: ['refused'] })).toEqual(['reserv n2 refused'])
  // The call of 900 ms is slow for this function, and that of 40 ms is not.
  expect(await found({ outcomes: ['slow'] })).toEqual(['reserve n1 slow'])
  expect(await found({ slowerThanMs: 35, nodes: ['n1'] })).toEqual([
    'reserve n1 ok',
    'reserve n1 slow',
  ])
  expect(await found({ error: 'TOO heavy' })).toEqual(['reserve n1 failed'])
  expect(await found({ attributes: [['item', 'plum']] })).toEqual(['reserve n1 slow'])
  expect(await found({ names: ['*serv'] })).toEqual(['reserv n2 refused'])
  expect(await found({ names: ['res*e'], releases: ['r2'], clusters: ['c0'] })).toHaveLength(4)
  for (const filter of [{ releases: ['r1'] }, { clusters: ['c1'] }, { since: 0, until: 1 }])
    expect(await found(filter)).toEqual([])
})

it('offers no delivery of a failed run as the good trace', async () => {
  const { fabric, list, trace } = await shop()
  const node = fabric.node(1)
  const fail = () => Promise.reject(new Error('no header'))
  const worker = node.workflow(
    'import',
    async (run) => {
      await run.sleep('settle', 120_000)
      await run.step('save', fail, { retries: 0 })
    },
    { onError() {} },
  )
  await fabric.settle(worker.ready)
  for (const id of ['a', 'b', 'c'])
    await fabric.settle(node.workflows.start('import', null, { id }))
  await fabric.advance(130_000)
  const ofRuns = async (outcome: 'failed' | 'ok') =>
    (await list(1, { names: ['import'], outcomes: [outcome] })).traces
  expect(await ofRuns('ok')).not.toEqual([])
  const failed = await ofRuns('failed')
  expect(new Set(failed.map(({ trace_id }) => trace_id)).size).toBe(3)
  for (const { trace_id } of failed) expect(await trace(1, trace_id)).not.toHaveProperty('good')
})

it('shows a bad trace with its stack and a good one beside it, but a reader gets no details', async () => {
  const { fabric, list, reserve, trace } = await shop()
  await fabric.settle(reserve('pear'))
  const { traceId = '' } = await fabric.settle(reserve('fig'))
  for (const asked of [1, 2]) {
    const whole = await trace(asked, traceId)
    expect(whole.spans).toMatchObject([
      { release: 'r2', stack: STACK, attributes: { item: 'fig' } },
    ])
    expect(whole).not.toHaveProperty('missing')
    expect((await trace(asked, whole.good?.trace_id ?? '')).work).toMatchObject({ outcome: 'ok' })

    const plain = await trace(asked, traceId, READER)
    expect(plain.spans).toMatchObject([{ error: 'TypeError: no shelf' }])
    expect(JSON.stringify(plain.spans)).not.toMatch(/fig|kept-traces/)
    expect(plain.missing).toMatchObject([{ node: 'n1', what: 'details', reason: 'forbidden' }])
  }
  await expect(list(2, { attributes: [['item', 'fig']] }, READER)).rejects.toMatchObject({
    status: 403,
  })
})

it.each([
  [
    'has another token',
    { settings: (index: number) => (index === 1 ? { monitoringToken: 'other'.repeat(8) } : {}) },
    'forbidden',
  ],
  ['is in another cluster', { clusters: 2 as const }, 'other_cluster'],
])('gives no details through a relay of a node that %s', async (_, options, reason) => {
  const { fabric, list, reserve, trace } = await shop(options)
  const { traceId = '' } = await fabric.settle(reserve('fig'))
  const whole = await trace(2, traceId)
  expect(whole.spans).toMatchObject([{ node_name: 'n1', error: 'TypeError: no shelf' }])
  expect(JSON.stringify(whole.spans)).not.toMatch(/fig|kept-traces/)
  expect(whole.missing).toContainEqual(
    expect.objectContaining({ node: 'n1', what: 'details', reason }),
  )
  // A filter would reveal a value one guess at a time.
  const guessed = await list(2, { attributes: [['item', 'fig']] })
  expect(guessed).toMatchObject({ traces: [], missing: [{ node: 'n1', reason }] })
})

it('keeps a rare error beside a flood of another, and says what it has dropped', async () => {
  const { fabric, list, trace } = await shop({ settings: () => ({ logDebugScopes: [] }) })
  const call = (item: string) => failure(fabric.node(1).call('reserve', item, 0))
  const [rare, first] = await fabric.settle(Promise.all([call('yam'), call('fig')]))
  for (let round = 0; round < 30; round++) {
    await fabric.settle(Promise.all(Array.from({ length: 200 }, () => call('fig'))))
    await fabric.advance(100)
  }
  expect((await trace(0, rare.traceId ?? '')).spans).toMatchObject([{ stack: STACK }])
  const dropped = [{ node: 'n1', what: 'traces', reason: 'dropped' }]
  expect(await trace(0, first.traceId ?? '')).toEqual({
    missing: dropped.map((one) => expect.objectContaining(one)),
  })
  const all = await list(0, { outcomes: ['failed'] })
  expect(all.missing).toMatchObject(dropped)
  expect(all.traces.length + all.omitted).toBeLessThan(5_000)
})

it('says which nodes were passed over, and where the view ends', async () => {
  const { client, fabric, trace } = await shop({
    settings: (index) => (index === 2 ? { monitoringEnabled: false } : {}),
  })
  fabric.register(1, 'price', () => 1, { version: '1.0.0' })
  fabric.register(2, 'price', () => Promise.reject(new Error('no list')), { version: '2.0.0' })
  await fabric.advance(5_000)
  const error = await fabric.settle(
    failure(client(0).callWith({ versionConstraint: '>=2' }, 'price')),
  )
  expect((await trace(1, error.traceId ?? '')).spans).toMatchObject([
    {
      name: 'price',
      end_of_view: 'no_reports',
      passed_over: [{ node: 'n1', why: expect.stringContaining('1.0.0') }],
    },
  ])
})

it('keeps two requests apart that have submitted a job with one id', async () => {
  const { client, fabric, trace } = await shop({ settings: () => ({ enableDefaultQueue: true }) })
  const host = fabric.node(0)
  await fabric.settle(client(0).declareQueue('mails', { maxRetries: 0 }))
  const failed: MpregError[] = []
  const onFailed = ({ error }: { error: Error }) => void failed.push(error as MpregError)
  host.consume('mails', () => Promise.reject(new Error('bounced')), { onError() {}, onFailed })
  fabric.register(0, 'checkout', async () => {
    await host.submit('mails', 1, { messageId: 'receipt-7' })
    throw new Error('declined')
  })
  const first = await fabric.settle(failure(client(0).call('checkout')))
  const second = await fabric.settle(failure(client(0).call('checkout')))
  await fabric.advance(10_000)
  const names = async ({ traceId = '' }: MpregError) =>
    (await trace(1, traceId)).spans.map(({ name }) => name)
  expect(await names(first)).toEqual(['checkout', 'send to queue mails', 'handle mails'])
  expect(await names(second)).toEqual(['checkout', 'send to queue mails'])
  expect((await trace(1, failed[0]?.traceId ?? '')).trace_id).toBe(first.traceId)
})

it('keeps no text as a frame that a library has appended to a stack', async () => {
  const { fabric, trace } = await shop()
  fabric.register(1, 'book', () => {
    const error = new Error('no slot')
    error.stack += '\nCaused by: no slot for ada at 10:35:30'
    throw error
  })
  const { traceId = '' } = await fabric.settle(failure(fabric.node(1).call('book')))
  const { spans } = await trace(1, traceId)
  expect(spans).toMatchObject([{ stack: STACK }])
  expect(JSON.stringify(spans)).not.toContain('10:35:30')
})

it('refuses a malformed tap, and goes on serving calls', async () => {
  const { fabric, reserve, tap } = await shop()
  await expect(tap(1, { names: [1 as never], nodes: ['n1'] })).rejects.toThrow(TypeError)
  expect(await fabric.settle(reserve('pear'))).toBeNull()
})

it('taps each call once, also a fast one, and counts what a watcher has missed', async () => {
  const { fabric, reserve, tap } = await shop({ settings: () => ({ logDebugScopes: [] }) })
  const filter = { names: ['reserve'] }
  const first = await tap(2, filter)
  expect(first.traces).toEqual([])
  for (let n = 0; n < 100; n++) await fabric.settle(reserve(n === 99 ? 'fig' : 'pear'))
  const second = await tap(2, filter, first.cursors)
  expect(second.traces.map(({ outcome }) => outcome)).toEqual([...Array(99).fill('ok'), 'failed'])
  expect(second.lost).toEqual({})

  const calls = Array.from({ length: 3_000 }, (_, n) => n)
  for (const n of calls)
    await fabric.settle(failure(fabric.node(1).call('reserve', n % 2 ? 'fig' : 'pear', 0)))
  const third = await tap(2, filter, second.cursors)
  expect(third.traces.length).toBeLessThanOrEqual(1_000)
  expect(third.traces.length + (third.lost.n1 ?? 0)).toBe(calls.length)

  // The watch of a watcher that has stopped reading ends by itself.
  await fabric.advance(11_000)
  await fabric.settle(reserve('fig'))
  expect((await tap(2, filter, third.cursors)).traces).toEqual([])
})

it('follows a call into its job and its run', async () => {
  const { client, fabric, trace } = await shop({
    settings: (index) => ({ enableDefaultQueue: index === 0 }),
  })
  const [host, worker] = [fabric.node(0), fabric.node(2)]
  await fabric.settle(client(0).declareQueue('mails', { maxRetries: 0 }))
  worker.consume('mails', (message) => worker.call('reserve', message.payload, 20), {
    onError() {},
  })
  host.workflow(
    'order',
    (run, item: string) => run.step('pack', () => host.call('reserve', item, 20), { retries: 0 }),
    { onError() {} },
  )
  const ended: Promise<MpregError>[] = []
  fabric.register(0, 'checkout', async (item: string) => {
    const started = [await host.submit('mails', item), await host.workflows.start('order', item)]
    fabric.env(0).timers.after(0, () => ended.push(...started.map((one) => failure(one.result()))))
    throw new Error('declined')
  })
  await fabric.advance(5_000)
  const [error] = await fabric.settle(
    Promise.all(['fig', 'pear'].map((item) => failure(client(1).call('checkout', item)))),
  )
  await fabric.advance(5_000)
  const whole = await trace(1, error?.traceId ?? '')
  expect(whole.spans.map(({ depth, name }) => `${depth} ${name}`)).toEqual([
    '0 checkout',
    '1 send to queue mails',
    '2 handle mails',
    '3 reserve',
    '1 send to queue workflow.order',
    '2 handle workflow.order',
    '3 order/pack',
    '3 reserve',
  ])
  const errors = (await fabric.settle(Promise.all(ended))).filter((one) => one instanceof Error)
  expect(errors).toHaveLength(2)
  for (const { traceId = '' } of errors) {
    expect(traceId).toBe(error?.traceId)
    expect((await trace(2, traceId)).spans).toEqual(whole.spans)
  }
})

it("gives a batch its sender's id, or else one of its own", async () => {
  const { client, fabric, trace } = await shop({
    settings: (index) => ({ enableDefaultQueue: index === 0 }),
  })
  const host = fabric.node(0)
  await fabric.settle(client(0).declareQueue('mails'))
  const batches: (LogFields & { failed: string | undefined })[] = []
  const handle = async () => {
    const { traceId } = await failure(host.call('reserve', 'fig', 0))
    batches.push({ ...logFields(), failed: traceId })
  }
  host.consumeBatch('mails', handle, { size: 2, waitMs: 60_000 })
  fabric.register(0, 'checkout', async (count: number) => {
    for (let mail = 0; mail < count; mail++) await host.submit('mails', mail)
    throw new Error('declined')
  })
  await fabric.advance(5_000)
  const senders: (string | undefined)[] = []
  for (const count of [2, 1, 1]) {
    senders.push((await fabric.settle(failure(client(0).call('checkout', count)))).traceId)
    await fabric.advance(1_000)
  }
  const [same, mixed] = batches
  expect(same).toEqual({ node: 'n0', trace_id: senders[0], failed: senders[0] })
  expect(mixed).toEqual({ node: 'n0', trace_id: expect.any(String), failed: mixed?.trace_id })
  expect(senders).not.toContain(mixed?.trace_id)
  expect((await trace(2, mixed?.trace_id ?? '')).spans).toMatchObject([{ name: 'reserve' }])
})

it('does not silently leave out a node that has only just joined', async () => {
  const { call, fabric, list } = await startTracedFabric({ nodes: 3 })
  await fabric.stop(2)
  await fabric.advance(10_000)
  await list(0, {})
  await fabric.start(2)
  const plan = { node: 2, waitMs: 0, fails: true, children: [] }
  while (!(await fabric.settle(call(0, plan, 'new')))?.message.includes('new failed')) {
    await list(0, {})
    await fabric.advance(10)
  }
  const { missing = [], traces } = await list(0, { outcomes: ['failed'] })
  expect([...traces, ...missing].map(({ node }) => node)).toContain('n2')
})

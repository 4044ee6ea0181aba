import { describe, expect, it } from 'vitest'
import { createTracer, type SpanRecorder } from '../../../src/core/telemetry/index.ts'
import { addQueue } from '../../support/add-queue.ts'
import { measuredFabric } from '../../support/measured-fabric.ts'

const withQueues = (index: number) => ({ enableDefaultQueue: index === 0 })

describe('messages', () => {
  it('are recorded by sender, consumer and key, with their wait and their handling', async () => {
    using world = await measuredFabric(2, withQueues)
    const { fabric } = world
    await addQueue(fabric.node(0), 'mails', { fairShare: true })
    const shop = await world.program('shop', 1)
    await fabric.advance(2_000)
    await fabric.settle(shop.send('mails', 'hello', { fairKey: 'acme' }))
    await fabric.node(0).queues?.sendAnywhere('mails', 'direct')
    await fabric.advance(3_000)
    const mailer = await world.program('mailer', 1, { release: '2.0' })
    mailer.consume('mails', () => world.sleep(1, 200))
    const rows = await world.rowsOf('mails', 'program', 'key', 'release')
    expect(rows.filter(({ operation }) => operation === 'send')).toMatchObject([
      { program: 'shop', count: 1, bytes: 7 },
      { count: 1 },
    ])
    const handled = rows.find(({ key }) => key === 'acme')
    expect(handled).toMatchObject({
      operation: 'handle',
      program: 'mailer',
      release: '2.0',
      count: 1,
    })
    expect(handled?.wait?.sum_ms).toBeCloseTo(3_000, -3)
    expect(handled?.total?.sum_ms).toBeCloseTo(200, -2)
  })

  it('that expire or are refused are losses, and a filling queue is a resource', async () => {
    using world = await measuredFabric(1, withQueues)
    const { fabric } = world
    await addQueue(fabric.node(0), 'codes', { maxSize: 2, messageTtlSeconds: 15 })
    const shop = await world.program('shop', 0)
    await fabric.settle(Promise.allSettled([1, 2, 3].map((code) => shop.send('codes', code))))
    await fabric.advance(20_000)
    expect(await world.rowsOf('codes')).toMatchObject([
      { operation: 'handle', losses: { expired: 2 } },
      { operation: 'open' },
      { operation: 'send', count: 2, losses: { refused: 1 } },
    ])
    expect(world.resources).toContainEqual(
      expect.objectContaining({ resource: 'queue_capacity', name: 'codes', used: 2, limit: 2 }),
    )
  })

  it('that take down their consumers are failures that name the message', async () => {
    using world = await measuredFabric(1, withQueues)
    const { fabric } = world
    await addQueue(fabric.node(0), 'images', { maxRetries: 15, defaultVisibilityTimeoutSeconds: 2 })
    await fabric.settle(fabric.node(0).send('images', 1, { messageId: 'image-666' }))
    for (let worker = 0; worker < 3; worker++) {
      // A consumer that takes a message and is never heard of again looks like one that died.
      const resizer = await world.program('resizer', 0)
      const kwargs = { queue_name: 'images', wait_seconds: 15, subscriber_id: `w${worker}` }
      await fabric.settle(resizer.callWith({ kwargs }, 'queue_receive'))
    }
    await fabric.advance(3_000)
    const [handled] = await world.rowsOf('images', 'program')
    expect(handled).toMatchObject({ operation: 'handle', program: 'resizer', failures: 3 })
    expect(Object.values(handled?.errors ?? {})).toEqual([
      {
        count: 3,
        example: 'nobody acknowledged it in time (message image-666)',
        owner: [expect.any(String)],
      },
    ])
  })
})

it('counts and reports what only a client sees: dropped messages and abandoned calls', async () => {
  using world = await measuredFabric(1)
  const { fabric } = world
  fabric.register(0, 'slow', () => world.sleep(0, 2_000))
  const indexer = await world.program('indexer', 0)
  const first = indexer.messages('stock.changed', { queueMax: 2 }).next()
  await fabric.advance(500)
  for (let count = 0; count < 10; count++) fabric.node(0).publish('stock.changed', count)
  await fabric.settle(Promise.allSettled([first, indexer.callWith({ timeoutMs: 100 }, 'slow')]))
  await fabric.advance(2_000)
  expect(indexer.stats()).toMatchObject({ messagesDropped: 7, callsAbandoned: 1 })
  expect((await world.rowsOf('stock.changed', 'program'))[0]).toMatchObject({
    operation: 'deliver',
    program: 'indexer',
    losses: { dropped: 7 },
  })
  expect((await world.rowsOf('slow', 'program'))[1]).toMatchObject({
    operation: 'request',
    program: 'indexer',
    losses: { abandoned: 1 },
  })
})

describe('the call graph', () => {
  it('links nested work across nodes and queues, and takes its union out of own time', async () => {
    using world = await measuredFabric(2, withQueues)
    const { fabric } = world
    const [front, back] = [fabric.node(0), fabric.node(1)]
    await addQueue(front, 'receipts')
    fabric.register(1, 'tax', () => world.sleep(1, 300))
    fabric.register(0, 'checkout', async () => {
      await world.sleep(0, 50)
      await Promise.all([front.call('tax'), front.call('tax')])
      await front.send('receipts', 1)
      front.publish('checked.out', 1)
    })
    await fabric.advance(2_000)
    const printer = await world.program('printer', 1)
    printer.consume('receipts', async () => {
      await world.sleep(1, 100)
      await Promise.all([printer.call('tax'), printer.publish('printed', 1)])
    })
    await fabric.settle(back.call('checkout'))
    await fabric.advance(1_000)

    const [checkout] = await world.rowsOf('checkout')
    expect(checkout?.own?.sum_ms).toBeCloseTo(50, 0)
    expect(checkout?.total?.sum_ms).toBeGreaterThan(350)
    expect(await world.rowsOf('tax', 'caller')).toMatchObject([
      { caller: 'call:checkout', count: 2 },
      { caller: 'message:receipts', count: 1 },
    ])
    const [handled, , sent] = await world.rowsOf('receipts', 'caller')
    expect(sent).toMatchObject({ caller: 'call:checkout', count: 1 })
    expect(handled?.own?.sum_ms).toBeCloseTo(100, -2)
    expect(handled?.total?.sum_ms).toBeGreaterThan(400)
    expect(await world.rowsOf('checked.out', 'caller')).toMatchObject([{ caller: 'call:checkout' }])
    expect(await world.rowsOf('printed', 'caller')).toMatchObject([{ caller: 'message:receipts' }])
  })

  it('links nothing to a function that has ended, or that only started a consumer', async () => {
    using world = await measuredFabric(1, withQueues)
    const { fabric } = world
    const node = fabric.node(0)
    await addQueue(node, 'jobs')
    fabric.register(0, 'leaf', () => 1)
    fabric.register(0, 'starter', async () => {
      void world.sleep(0, 3_000).then(() => node.call('leaf'))
      node.consume('jobs', () => world.sleep(0, 1).then(() => node.call('leaf')))
      await world.sleep(0, 2_000)
    })
    await fabric.settle(Promise.all([node.call('starter'), node.send('jobs', 1)]))
    await fabric.advance(2_000)
    const rows = await world.rowsOf('leaf', 'caller')
    expect(rows.map(({ caller }) => caller).sort()).toEqual(['message:jobs', undefined])
  })

  it('finds a function that makes its first nested call after thousands without one', async () => {
    using world = await measuredFabric(1)
    const { fabric } = world
    const node = fabric.node(0)
    fabric.register(0, 'leaf', () => 1)
    fabric.register(0, 'rare', async (nests: boolean) => {
      await undefined
      if (nests) await node.call('leaf')
    })
    const calls = (nests: boolean) =>
      Promise.all(Array.from({ length: 500 }, () => node.call('rare', nests)))
    for (let round = 0; round < 4; round++) await fabric.settle(calls(false))
    await fabric.advance(1_100)
    await fabric.settle(node.call('rare', true))
    await fabric.settle(calls(true))
    expect(await world.rowsOf('leaf', 'caller')).toMatchObject([
      { caller: 'call:rare', count: 501 },
    ])
  })
})

it("runs a handler in its sender's trace, without defeating deduplication", async () => {
  using world = await measuredFabric(1, withQueues)
  const { fabric } = world
  const spans: string[] = []
  let traces = 0
  const recorder: SpanRecorder = {
    samples: () => true,
    within: (_context, work) => work(),
    start(parent, name) {
      const trace = parent?.traceparent.slice(3, 35) ?? String(++traces).padStart(32, '0')
      spans.push(`${name} in trace ${Number(trace)}`)
      const traceparent = `00-${trace}-${'1'.repeat(16)}-01`
      return {
        traceparent,
        tracestate: undefined,
        isRecording: true,
        within: (work) => work(),
        set() {},
        end() {},
      }
    },
  }
  const tracer = createTracer({
    clock: fabric.env(0).clock,
    node: () => 'client',
    recorder: () => recorder,
  })
  await addQueue(fabric.node(0), 'mails', { enableDeduplication: true })
  const shop = await world.program('shop', 0, { tracer })
  await fabric.settle(shop.send('mails', 'hello'))
  await expect(fabric.settle(shop.send('mails', 'hello'))).rejects.toThrow('Duplicate')
  spans.length = 0
  shop.consume('mails', () => {})
  await fabric.advance(30_000)
  expect(spans).toEqual(['process mails in trace 1'])
})

it('gives the spans of messages the attributes that OpenTelemetry requires', async () => {
  using world = await measuredFabric(1, withQueues)
  const { fabric } = world
  const spans = new Map<string, object>()
  const recorder: SpanRecorder = {
    samples: () => true,
    within: (_context, work) => work(),
    start(_parent, name, init) {
      const attributes = { ...init.attributes }
      return {
        traceparent: `00-${'1'.repeat(32)}-${'1'.repeat(16)}-01`,
        tracestate: undefined,
        isRecording: true,
        within: (work) => work(),
        set: (more) => void Object.assign(attributes, more),
        end: () => void spans.set(name, attributes),
      }
    },
  }
  const { clock } = fabric.env(0)
  const tracer = createTracer({ clock, node: () => 'client', recorder: () => recorder })
  const shop = await world.program('shop', 0, { tracer })
  for (const queue of ['mails', 'rows']) {
    await addQueue(fabric.node(0), queue)
    await fabric.settle(Promise.all([shop.send(queue, 1), shop.send(queue, 2)]))
  }
  shop.consume('mails', () => Promise.reject(new RangeError('no such address')))
  shop.consumeBatch('rows', () => {})
  await fabric.settle(shop.subscribe('news', () => Promise.reject('not an error')))
  await fabric.settle(shop.publish('news', 1))
  await fabric.advance(5_000)

  const of = (name: string, type: string, destination: string, more = {}) => ({
    'messaging.system': 'mpreg',
    'messaging.operation.name': name,
    'messaging.operation.type': type,
    'messaging.destination.name': destination,
    ...more,
  })
  expect(Object.fromEntries(spans)).toMatchObject({
    'send mails': of('send', 'send', 'mails'),
    'process mails': of('process', 'process', 'mails', { 'error.type': 'RangeError' }),
    'process rows': of('process', 'process', 'rows', { 'messaging.batch.message_count': 2 }),
    publish: of('publish', 'send', 'news'),
    process: of('process', 'process', 'news', { 'error.type': '_OTHER' }),
  })
  expect(spans.get('process rows')).not.toHaveProperty(['error.type'])
})

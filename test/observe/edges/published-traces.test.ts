/** The id of a trace goes with a publication to its subscribers. */
import { expect, it, onTestFinished } from 'vitest'
import { TRACE_DEPTH_MAX } from '../../../src/core/base/index.ts'
import { connect, createNode, logFields } from '../../../src/index.ts'
import { startTracedFabric } from '../monitoring/traced-fabric.ts'

const FAILING = { node: 2, waitMs: 0, fails: true, children: [] }

it.each([
  ['node', 'node'],
  ['node', 'client'],
  ['client', 'node'],
  ['client', 'client'],
] as const)('reaches the calls of a subscriber: from a %s to a %s', async (from, to) => {
  const { client, fabric, trace } = await startTracedFabric({ nodes: 3 })
  const ends = { node: (index: number) => fabric.node(index), client }
  const ids: (string | undefined)[] = []
  const receive = async () => {
    await Promise.resolve()
    ids.push(logFields().trace_id)
    const failed =
      to === 'node' ? fabric.node(1).call('f2', FAILING, 't') : client(1).call('f2', FAILING, 't')
    await failed.catch((error) => ids.push(error.traceId))
  }
  if (to === 'node') fabric.node(1).subscribe('orders.*', receive)
  else await fabric.settle(client(1).subscribe('orders.*', receive))
  fabric.register(0, 'order', async () => {
    await ends[from](0).publish('orders.paid', 1)
    return logFields().trace_id
  })
  await fabric.advance(10_000)
  const id = (await fabric.settle(fabric.node(0).call('order'))) as string
  await fabric.advance(1_000)
  expect(id).toMatch(/^[\da-f]{32}$/)
  expect(ids).toEqual([id, id])
  expect((await trace(0, id)).spans.map(({ name }) => name)).toContain('f2')
})

it('adds nothing outside any work, and leaves the headers of the publisher', async () => {
  const { fabric } = await startTracedFabric({ nodes: 1 })
  const node = fabric.node(0)
  const own = { traceparent: `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01` }
  const seen: unknown[] = []
  node.subscribe('news', ({ headers }) => void seen.push(headers))
  node.register('tell', () => node.publish('news', 1, own))
  node.publish('news', 1)
  await fabric.settle(node.call('tell'))
  expect(seen).toEqual([{}, own])
})

it('ignores an invalid traceparent', async () => {
  const { fabric } = await startTracedFabric({ nodes: 1 })
  const [trace, span] = ['ab'.repeat(16), 'cd'.repeat(8)]
  const ids: (string | undefined)[] = []
  fabric.node(0).subscribe('news', () => void ids.push(logFields().trace_id))
  const valid = [`00-${trace}-${span}-01`, `01-${trace}-${span}-01-more`]
  const invalid = [
    ...[`00-${trace}-${'0'.repeat(16)}-01`, `00-${trace}-tooshort-01`],
    ...[`ff-${trace}-${span}-01`, `00-${trace}-${span}-01-more`],
  ]
  for (const traceparent of [...valid, ...invalid])
    fabric.node(0).publish('news', 1, { traceparent })
  expect(ids).toEqual([...valid.map(() => trace), ...invalid.map(() => undefined)])
})

it('does not tell the tracer of a subscriber to stop recording', async () => {
  const { client, fabric } = await startTracedFabric({ nodes: 1 })
  const node = fabric.node(0)
  const seen: unknown[] = []
  node.subscribe('news', ({ headers }) => void seen.push(headers.traceparent))
  node.register('tell', async () => {
    node.publish('news', 1)
    await client(0).publish('news', 2)
    return logFields().trace_id
  })
  const ids = [await fabric.settle(node.call('tell')), await fabric.settle(node.call('tell'))]
  const sampled = ids.map((id) => expect.stringMatching(`^00-${id}-[\\da-f]{16}-01$`))
  expect(seen).toEqual([sampled[0], sampled[0], sampled[1], sampled[1]])
})

it.each(['node', 'client'])('leaves a %s all the room for its payload', async (from) => {
  const { client, fabric } = await startTracedFabric({
    nodes: 2,
    settings: () => ({ peerMessageBytesMax: 65_536 }),
  })
  const sizes: number[] = []
  fabric.node(1).subscribe<string>('news', ({ payload }) => void sizes.push(payload.length))
  const publisher = from === 'node' ? fabric.node(0) : client(0)
  const publish = async (size: number) => void (await publisher.publish('news', 'x'.repeat(size)))
  fabric.register(0, 'tell', publish)
  await fabric.advance(5_000)
  let [fitting, refused] = [60_000, 65_536]
  while (refused - fitting > 1) {
    const size = (fitting + refused) >> 1
    const [outcome] = await fabric.settle(Promise.allSettled([publish(size)]))
    if (outcome.status === 'fulfilled') fitting = size
    else refused = size
  }
  await fabric.advance(1_000)
  sizes.length = 0
  // The length of a message's timestamp varies.
  await fabric.settle(fabric.node(0).call('tell', fitting - 10))
  await expect(fabric.settle(fabric.node(0).call('tell', fitting + 200))).rejects.toThrow(
    /too large/,
  )
  await fabric.advance(1_000)
  expect(sizes).toEqual([fitting - 10])
})

it.each(['ws', 'tcp'])('leaves a client all the room of its limit, over %s', async (scheme) => {
  const node = await createNode({
    ...{ monitoringPort: 0, logLevel: 'CRITICAL', listen: ['tcp://127.0.0.1:0'] },
    clientMessageBytesMax: 50_000,
  })
  await node.start()
  onTestFinished(() => node.stop())
  const client = await connect(node.endpoints[scheme === 'ws' ? 0 : 1] as string)
  onTestFinished(() => client.close())
  const seen: unknown[] = []
  node.subscribe('news', ({ headers }) => void seen.push(headers.traceparent))
  // Outside any work, the frame has about 320 bytes besides its payload.
  const publish = (size: number) => client.publish('news', 'x'.repeat(size))
  const name = 'tell'.repeat(25)
  node.register(name, publish)
  await publish(49_660)
  await node.call(name, 49_660)
  expect(seen).toEqual([undefined, expect.any(String)])
  await expect(publish(50_500)).rejects.toThrow()
})

it('gives no id to the subscriber of a client without the call graph', async () => {
  const { client, fabric } = await startTracedFabric({ nodes: 1, client: { callGraph: false } })
  const ids: (string | undefined)[] = []
  await fabric.settle(client(0).subscribe('news', () => void ids.push(logFields().trace_id)))
  fabric.register(0, 'tell', () => fabric.node(0).publish('news', 1))
  await fabric.settle(fabric.node(0).call('tell'))
  await fabric.advance(1_000)
  expect(ids).toEqual([undefined])
})

it('ends the trace of subscribers that publish in a circle', async () => {
  const { fabric } = await startTracedFabric({ nodes: 1 })
  const node = fabric.node(0)
  const ids: (string | undefined)[] = []
  node.subscribe<number>('ball', ({ headers, payload }) => {
    ids.push(logFields().trace_id)
    if (payload < 30) node.publish('ball', payload + 1, headers)
  })
  node.register('serve', () => node.publish('ball', 1))
  await fabric.settle(node.call('serve'))
  expect(ids).toHaveLength(30)
  expect(ids.filter((id) => id === ids[0])).toHaveLength(TRACE_DEPTH_MAX)
})

it('keeps the span that a subscriber names as the parent of its own publication', async () => {
  const { fabric } = await startTracedFabric({ nodes: 1 })
  const node = fabric.node(0)
  const parentOf = (span: number) => `00-${'a'.repeat(32)}-${String(span).padStart(16, '0')}-01`
  const publish = (span: number) =>
    node.publish('ball', span, { traceparent: parentOf(span), tracestate: 'vendor=1' })
  const seen: Readonly<Record<string, unknown>>[] = []
  node.subscribe<number>('ball', ({ headers, payload }) => {
    seen.push(headers)
    if (payload <= TRACE_DEPTH_MAX) publish(payload + 1)
  })
  publish(1)
  await fabric.advance(1_000)
  expect(seen[1]).toEqual({ traceparent: parentOf(2), tracestate: 'mpreg-depth=2,vendor=1' })
  expect(seen.map(({ traceparent }) => traceparent)).toEqual([
    ...Array.from({ length: TRACE_DEPTH_MAX }, (_, at) => parentOf(at + 1)),
    undefined,
  ])
})

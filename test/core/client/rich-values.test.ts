/** A contract with `richValues` delivers the same value on every path. */
import * as fc from 'fast-check'
import { describe, expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import {
  afterRoundTrip,
  fromTagged,
  toTagged,
} from '../../../src/core/client/contract/rich-values.ts'
import {
  connect,
  connectCluster,
  createNode,
  defineContract,
  EncodingError,
} from '../../../src/index.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { addQueue } from '../../support/add-queue.ts'
import { collect } from '../../support/collect.ts'

const VALUE = {
  due: new Date('2027-01-02T03:04:05.678Z'),
  byNumber: new Map<unknown, unknown>([[1, new Set([5n, 2n ** 100n])]]),
  buffer: Buffer.from([0, 255]),
  bytes: new Uint8Array([1, 2, 3]),
  absent: undefined,
  numbers: [2 ** 60, Number.NaN, -0, Number.POSITIVE_INFINITY, undefined],
  text: { $mpreg: ['Date', '2027-01-01'] },
}
const any = z.custom<typeof VALUE>()
const row = z.object({ at: z.date(), note: z.string().optional() })
const contract = defineContract({
  richValues: true,
  functions: {
    same: { params: [any], returns: any },
    twice: { params: [any] },
    rows: { params: [], returns: z.map(z.string(), row) },
    later: { params: [z.date()], returns: z.date() },
    size: { params: [z.map(z.number(), z.instanceof(Uint8Array))], returns: z.number() },
  },
  topics: { 'values.*': any },
  queues: { values: { payload: any, result: any } },
})
const settings = { enableDefaultQueue: true, enableDefaultCache: true } as const
const QUIET = { port: 0, monitoringEnabled: false, logLevel: 'CRITICAL' } as const

async function twoNodes() {
  const fabric = await createTestFabric({ nodes: 2, seed: 1, settings, contract })
  const received: unknown[] = []
  fabric.register(1, 'same', (value) => {
    received.push(value)
    return value
  })
  fabric.register(1, 'twice', function* (value) {
    yield value
    yield value
  })
  fabric.register(1, 'later', (date) => new Date(date.getTime() + 1))
  await fabric.until(() => fabric.converged(), 10_000)
  return { fabric, received, [Symbol.dispose]: () => fabric[Symbol.dispose]() }
}

describe('a contract with rich values', () => {
  it('passes arguments and results unchanged, on one node, over a hop and from a client', async () => {
    using made = await twoNodes()
    const { fabric, received } = made
    const client = await fabric.client(0)
    const results = await fabric.settle(
      Promise.all([
        fabric.node(1).call('same', VALUE),
        fabric.node(0).call('same', VALUE),
        client.call('same', VALUE),
        client.callWith({ kwargs: { value: VALUE } }, 'same'),
      ]),
    )
    expect(results).toStrictEqual([VALUE, VALUE, VALUE, VALUE])
    expect(received).toStrictEqual(results)
    expect(received[0]).not.toBe(VALUE)
  })

  it('passes the parts of a stream, and their list to a caller that does not stream', async () => {
    using made = await twoNodes()
    const client = await made.fabric.client(0)
    const parts = await made.fabric.settle(collect(client.stream('twice', VALUE)))
    expect(parts).toStrictEqual([VALUE, VALUE])
    const node = made.fabric.node(0)
    for (const own of [node.stream('twice', VALUE), node.streamWith({}, 'twice', VALUE)])
      expect(await made.fabric.settle(collect(own))).toStrictEqual(parts)
    expect(await made.fabric.settle(client.call('twice', VALUE))).toStrictEqual([VALUE, VALUE])
  })

  it('passes a field of one result to the next command of a request', async () => {
    using made = await twoNodes()
    const client = await made.fabric.client(0)
    const request = client.request([
      { name: 'first', fun: 'same', args: [VALUE] },
      { name: 'second', fun: 'later', args: ['first.due'] },
    ])
    expect(await made.fabric.settle(request)).toEqual({ second: new Date(VALUE.due.getTime() + 1) })
  })

  it('delivers events unchanged, live and from the backlog', async () => {
    using made = await twoNodes()
    const { fabric } = made
    const heard: unknown[] = []
    const hear = ({ payload }: { payload: unknown }) => void heard.push(payload)
    const client = await fabric.client(0)
    fabric.node(0).subscribe('values.*', hear)
    fabric.node(1).subscribe('values.*', hear)
    await fabric.advance(3_000)
    fabric.node(0).publish('values.node', VALUE)
    await fabric.settle(client.publish('values.client', VALUE))
    await fabric.settle(client.subscribe('values.*', hear, { backlogSeconds: 60 }))
    await fabric.advance(1_000)
    expect(heard).toStrictEqual(Array(6).fill(VALUE))
  })

  it('delivers queue messages and the results of jobs unchanged', async () => {
    using made = await twoNodes()
    const { fabric } = made
    const handled: unknown[] = []
    const client = await fabric.client(0)
    await fabric.settle(client.declareQueue('values'))
    fabric.node(1).consume('values', ({ payload }) => {
      handled.push(payload)
      return payload
    })
    await fabric.settle(fabric.node(0).send('values', VALUE))
    const job = await fabric.settle(client.submit('values', VALUE))
    const result = await fabric.settle(job.result())
    expect(handled).toStrictEqual([VALUE, VALUE])
    expect(result).toStrictEqual(VALUE)
    expect((await fabric.settle(job.status())).result).toStrictEqual(VALUE)
  })

  it('strips undeclared fields inside a Map', async () => {
    using fabric = await createTestFabric({ nodes: 1, seed: 1, contract })
    const stored = { at: VALUE.due, note: undefined, passwordHash: 'x' }
    fabric.register(0, 'rows', () => new Map([['ann', stored]]))
    expect(await fabric.call(0, 'rows')).toStrictEqual(
      new Map([['ann', { at: VALUE.due, note: undefined }]]),
    )
  })

  it('caches results by the rich arguments', async () => {
    using fabric = await createTestFabric({ nodes: 1, seed: 1, settings, contract })
    let calls = 0
    const size = (map: Map<number, Uint8Array>) => (map.get(1)?.length ?? 0) + 0 * calls++
    fabric.node(0).register('size', size, { cache: { ttlSeconds: 60 } })
    const sizes: unknown[] = []
    for (const length of [1, 2, 1])
      sizes.push(await fabric.call(0, 'size', new Map([[1, new Uint8Array(length)]])))
    expect([sizes, calls]).toEqual([[1, 2, 1], 2])
  })

  it('refuses on a single node what it could not send to another', async () => {
    using made = await twoNodes()
    const cycle: { self?: unknown } = {}
    cycle.self = cycle
    for (const value of [cycle, { run() {} }, new Float32Array(1)])
      await expect(made.fabric.node(1).call('same', value as never)).rejects.toThrow(EncodingError)
  })

  it('leaves names outside the contract as plain JSON, and works in a cluster client', async () => {
    const node = await createNode(QUIET, { contract })
    node.register('same', (value) => value)
    await node.start()
    onTestFinished(() => node.stop())
    await using cluster = await connectCluster({ seeds: [node.url], contract })
    expect(await cluster.call('same', VALUE)).toStrictEqual(VALUE)
    await using client = await connect({ url: node.url, contract })
    expect(await client.untyped.call('echo', VALUE.text)).toEqual(VALUE.text)
  })
})

describe('the JSON form of rich values', () => {
  it('restores any value', async () => {
    const values = fc.anything({
      key: fc.constantFrom('a', '$mpreg', '__proto__', '0'),
      withBigInt: true,
      withDate: true,
      withMap: true,
      withSet: true,
    })
    await fc.assert(
      fc.property(values, (value) => void expect(afterRoundTrip(value)).toEqual(value)),
    )
  })

  it('is ordinary JSON for ordinary values', () => {
    const value = { a: [1, 'b', null, true, 0.5] }
    expect(toTagged(value)).toEqual(value)
  })

  it('restores a bigint of up to 10,000 digits, and neither sends nor converts a longer one', () => {
    const limit = 10n ** 10_000n
    for (const sign of [1n, -1n]) {
      expect(afterRoundTrip(sign * (limit - 1n))).toBe(sign * (limit - 1n))
      expect(() => toTagged(sign * limit)).toThrow(/at most 10000 digits/)
      const tag = { $mpreg: ['bigint', String(sign * limit)] }
      expect(fromTagged(tag)).toBe(tag)
    }
  })

  it('keeps a malformed tag as data', () => {
    for (const tag of [['bigint', 'x'], ['Map', [1]], ['Uint8Array', '%'], ['Other', 1], 'text'])
      expect(fromTagged({ $mpreg: tag })).toEqual({ $mpreg: tag })
  })
})

describe('without rich values', () => {
  type Send = (node: Awaited<ReturnType<typeof createNode>>) => unknown
  const sites: [string, Send][] = [
    ['an argument of take contains a Date', (node) => node.call('take', { due: new Date() })],
    ['the result of give contains a Set', (node) => node.call('give')],
    ['an event on news contains a bigint', (node) => node.publish('news', [1n])],
    ['a message for queue mails contains a Buffer', (node) => node.send('mails', Buffer.of(1))],
    [
      'a job result of queue mails contains a Map',
      async (node) => (await node.submit('mails', 1)).result(),
    ],
  ]

  it.each(sites)('a single node warns once that %s', async (warning, send) => {
    using fabric = await createTestFabric({ nodes: 1, seed: 1, settings })
    const node = fabric.node(0)
    node.register('take', (_: unknown) => 1)
    node.register('give', async () => new Set())
    await addQueue(node, 'mails')
    node.consume('mails', ({ payload }) => (payload === 1 ? new Map() : undefined))
    const warnings = () =>
      fabric
        .records(0)
        .map(({ message }) => message)
        .filter((line) => line.includes('richValues'))
    await fabric.settle(node.call('take', { plain: [1, 'a', null], omitted: undefined }))
    expect(warnings()).toEqual([])
    for (const _ of [1, 2]) await fabric.settle(Promise.resolve(send(node as never)))
    expect(warnings()).toEqual([expect.stringContaining(warning)])
  })
})

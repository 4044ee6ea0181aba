/**
 * One interface types nodes and clients. The compiler checks this file: each `@ts-expect-error` is a mistake that it must find.
 */
import { type } from 'arktype'
import * as v from 'valibot'
import { describe, expect, expectTypeOf, it } from 'vitest'
import { z } from 'zod'
import type { ServerMethods } from '../../../src/client-node.ts'
import {
  type Client,
  connect,
  connectCluster,
  createNode,
  defineContract,
  forwardTopics,
  type Node,
  type TypedClient,
  type TypedNode,
} from '../../../src/index.ts'
import { createSocketFabric, createTestFabric, type TestFabric } from '../../../src/testing.ts'
import { addQueue } from '../../support/add-queue.ts'

interface Order {
  readonly id: number
  readonly item: string
}

interface Shop {
  functions: {
    'prices.quote'(item: string, count?: number): number
    sales(year: number): AsyncGenerator<string, void>
  }
  topics: {
    'orders.created': Order
    'orders.cancelled': { readonly why: string }
    'rooms.*.said': string
    'logs.#': readonly string[]
  }
  queues: { mails: string; invoices(order: Order): { readonly number: number } }
}

const order: Order = { id: 1, item: 'fig' }

describe('an interface of functions, topics and queues', () => {
  it('types the nodes and clients of a test fabric', async () => {
    const settings = { enableDefaultQueue: true } as const
    using fabric = await createTestFabric<Shop>({ nodes: 1, seed: 1, settings })
    const node = fabric.node(0)
    const client = await fabric.client(0)
    node.register('prices.quote', (item, count = 1) => item.length * count)
    await addQueue(node, 'invoices', { maxRetries: 2 })
    node.consume('invoices', ({ payload }) => {
      node.publish('orders.created', payload)
      return { number: payload.id }
    })
    const created = new Promise<Order>((resolve) => {
      node.subscribe('orders.*', (message) => {
        if (message.topic === 'orders.created') resolve(message.payload)
      })
    })
    const job = await fabric.settle(client.submit('invoices', order))
    expect((await fabric.settle(node.job('invoices', job.id).result())).number).toBe(1)
    expect(await fabric.settle(created)).toEqual(order)
    expect((await fabric.call(0, 'prices.quote', 'fig', 2)).toFixed(0)).toBe('6')
  })

  it('rejects invalid names and payloads', () => {
    expectTypeOf(async (url: string, room: string) => {
      const node = await createNode<Shop>({ enableDefaultQueue: true, port: 0 })
      const client = await connect<Shop>(url)
      const cluster = await connectCluster<Shop>({ seeds: url })
      expectTypeOf(await node.call('prices.quote', 'fig')).toEqualTypeOf<number>()
      expectTypeOf(await cluster.call('sales', 2026)).toEqualTypeOf<string[]>()
      node.register('prices.quote', async (call, item) => call.fun.length + item.length, {
        withCall: true,
      })
      node.register('prices.quote', (item) => item.length, { version: '2' })
      node.register('sales', async function* (year) {
        yield year.toFixed(0)
      })
      node.publish(`rooms.${room}.said`, 'hello')
      await client.publish('logs', [])
      await cluster.publish('logs.a.b', ['line'], {}, { idempotent: true })
      await client.subscribe(`rooms.${room}.#`, ({ payload }) => payload.toUpperCase())
      await client.subscribe(['*.cancelled', 'orders.created'], ({ payload }) => {
        expectTypeOf(payload).toEqualTypeOf<Order | { readonly why: string } | readonly string[]>()
      })
      cluster.consumeBatch('mails', ([first]) => first?.payload.toUpperCase())
      await node.queues.schedule('invoices', 'nightly', { cron: '0 2 * * *', payload: order })
      await node.untyped.call('anything', 1)

      // @ts-expect-error no such function
      await node.call('prices.qoute', 'fig')
      // @ts-expect-error the item is a text
      await client.callWith({}, 'prices.quote', 1)
      // @ts-expect-error the price is a number
      node.register('prices.quote', (item) => item)
      // @ts-expect-error no such topic
      node.publish('orders.crated', order)
      // @ts-expect-error the payload of another topic
      await client.publish('orders.cancelled', order)
      // @ts-expect-error * is one word
      await client.publish('rooms.a.b.said', 'hello')
      // @ts-expect-error it matches no topic
      await cluster.subscribe('order.#', () => {})
      // @ts-expect-error the second matches no topic
      node.subscribe(['orders.#', 'rooms.*'], () => {})
      // @ts-expect-error no such topic
      await client.presence('room.1')
      // @ts-expect-error no such queue
      await node.send('mail', 'hello')
      // @ts-expect-error the order lacks its item
      await cluster.send('invoices', { id: 1 })
      // @ts-expect-error the payload of another queue
      await node.submit('invoices', 'hello')
      // @ts-expect-error the job has a result
      client.consume('invoices', () => {})
      // @ts-expect-error no such queue
      await client.queues.pause('mail')
      // @ts-expect-error the cache is off
      await node.cache.invalidate('tag=a')
    }).toBeFunction()
  })

  it('does not affect other uses', () => {
    expectTypeOf(async (url: string, shop: TypedNode<Shop>, typed: TypedClient<Shop>) => {
      type Flat = { add(a: number, b: number): number; queues(): string[] }
      expectTypeOf(await connect<Flat>(url)).toEqualTypeOf<Client<Flat> & ServerMethods>()
      expectTypeOf(await connect(url)).toEqualTypeOf<Client & ServerMethods>()
      const partly = await createNode<Pick<Shop, 'queues'>>()
      partly.register('add', (a: number, b: number) => a + b)
      partly.publish('any.topic', await partly.call('add', 1, 2))
      partly.subscribe('any.#', ({ payload }) => void expectTypeOf(payload).toBeUnknown())
      const nodes: Node[] = [shop.untyped, await createNode()]
      await forwardTopics(typed, 'orders.#')
      return nodes
    }).toBeFunction()
  })

  it('is derived from a contract, with separate types for senders and receivers', () => {
    const contract = defineContract({
      functions: { add: { params: [z.number(), z.number().default(1)], returns: z.number() } },
      topics: { 'clock.*': z.iso.datetime().transform((text) => new Date(text)) },
      queues: { mails: type({ to: 'string' }), sums: { payload: v.number(), result: v.string() } },
    })
    expectTypeOf(async (url: string) => {
      const node = await createNode({ enableDefaultQueue: true }, { contract })
      const client: TypedClient<typeof contract> = await connect({ url, contract })
      node.register('add', (a, b) => a + b)
      expectTypeOf(await client.call('add', 1)).toEqualTypeOf<number>()
      node.publish('clock.tick', '2026-01-01T00:00:00Z')
      await client.subscribe('#', ({ payload }) => payload.getTime())
      node.consume('mails', ({ payload }) => payload.to.length)
      client.consume('sums', async ({ payload }) => payload.toFixed(0))
      expectTypeOf(await (await node.submit('sums', 1)).result()).toEqualTypeOf<string>()
      await createSocketFabric({
        nodes: 1,
        contract,
        settings: { enableDefaultQueue: true },
        prepare: (each) => each.consume('sums', ({ payload }) => payload.toFixed(0)),
      })
      // @ts-expect-error a is needed
      await client.call('add')
      // @ts-expect-error a date travels as a text
      node.publish('clock.tick', new Date())
      // @ts-expect-error the result is a text
      client.consume('sums', ({ payload }) => payload)
    }).toBeFunction()
  })
})

describe('the nodes of a test fabric', () => {
  it('have the systems that the settings enable', () => {
    expectTypeOf(async () => {
      const settings = { enableDefaultQueue: true, logLevel: 'ERROR' } as const
      const fabric = await createTestFabric({ nodes: 1, seed: 1, settings })
      const sockets = await createSocketFabric({
        nodes: 1,
        settings: (index) => ({ name: `n${index}`, enableDefaultCache: true, cacheCapacityMb: 8 }),
      })
      await addQueue(fabric.node(0), 'mails')
      await sockets.node(0).cache.invalidate('tag=a')
      // @ts-expect-error the cache is off
      await fabric.node(0).cache.invalidate('tag=a')
      return fabric satisfies TestFabric
    }).toBeFunction()
  })
})

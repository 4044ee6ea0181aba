/** Code that is written for a client also runs on a node, and the other way round. */
import { expect, expectTypeOf, it } from 'vitest'
import type { TypedClient, TypedNode } from '../../../src/index.ts'
import { createTestFabric } from '../../../src/testing.ts'

interface Shop {
  functions: { count(to: number): AsyncGenerator<number, string> }
  queues: { orders: { item: string } }
}

async function use(shop: TypedNode<Shop> | TypedClient<Shop>, item: string) {
  const parts: number[] = []
  const stream = shop.stream('count', 3)
  for await (const part of stream) parts.push(part)
  expectTypeOf(await stream.result).toEqualTypeOf<string>()
  await shop.declareQueue('orders')
  await shop.send('orders', { item })
  const waiting = await shop.anywhere.queues.peek('orders')
  await shop.anywhere.queues.purge('orders')
  return { parts, end: await stream.result, items: waiting.map(({ payload }) => payload.item) }
}

it('a node and a client stream results and manage queues under the same names', async () => {
  using fabric = await createTestFabric<Shop>({ seed: 1, nodes: 1 })
  const node = fabric.node(0)
  node.register('count', async function* (to) {
    for (let part = 0; part < to; part++) yield part
    return 'done'
  })
  const client = await fabric.client(0)
  const streamed = { parts: [0, 1, 2], end: 'done' }
  expect(await fabric.settle(use(node, 'fig'))).toEqual({ ...streamed, items: ['fig'] })
  expect(await fabric.settle(use(client, 'pear'))).toEqual({ ...streamed, items: ['pear'] })
  expect(client.anywhere.coordination).toBe(client.coordination)
})

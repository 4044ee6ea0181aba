import type { Redis } from 'ioredis'
import { type Context, ServiceBroker } from 'moleculer'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import {
  expectSameOutput,
  NODE_PORT,
  REDIS_PORT,
  startBridge,
  startNode,
  startRedis,
} from './migration.ts'
import { PageProject } from './page-project.ts'

const PAGES = ['docs/build/from-moleculer.md', 'docs/reference/bridges.md']
const project = await PageProject.open(PAGES, [NODE_PORT, REDIS_PORT])
await startRedis(project)
const options = { host: '127.0.0.1', port: project.port(REDIS_PORT) }
const broker = new ServiceBroker({ transporter: { type: 'Redis', options }, logger: false })
const node = await startNode(project)

afterAll(async () => {
  // Moleculer closes this connection without waiting for the replies to its last packets, which
  // causes unhandled rejections in ioredis.
  const { clientPub } = (broker.transit as unknown as { tx: { clientPub: Redis } }).tx
  vi.spyOn(clientPub, 'disconnect').mockReturnValueOnce()
  await broker.stop()
  await clientPub.quit()
  await project.close()
  await node.stop()
})

describe('migrating from Moleculer', () => {
  it('the sample prints the same output on both systems', () =>
    expectSameOutput(project, 'moleculer.mts'))
})

describe('the bridge to Moleculer', () => {
  const atBroker: unknown[] = []
  const atNode: unknown[] = []

  beforeAll(async () => {
    node.register('shop.price', ({ item }: { item: string }) => item.length * 25)
    node.subscribe('orders.#', ({ payload }) => void atNode.push(payload))
    broker.createService({
      name: 'stock',
      actions: { left: ({ params }: Context<{ item: string }>) => `12 of ${params.item}` },
      events: { 'orders.**': ({ params }: Context) => void atBroker.push(params) },
    })
    await broker.start()
    await startBridge(project, 'moleculer-bridge.mts')
    await broker.waitForServices(['shop', 'bridge'])
  })

  it('forwards calls and their failures in both directions', async () => {
    await expect.poll(() => node.call('stock.left', { item: 'fig' })).toBe('12 of fig')
    await expect.poll(() => broker.call('shop.price', { item: 'fig' })).toBe(75)
    await expect(broker.call('shop.price', {})).rejects.toThrow()
  })

  it('forwards each event once in both directions', async () => {
    const expected: unknown[] = []
    // A duplicate would arrive before the next event that takes the same route.
    for (const round of [1, 2]) {
      await broker.emit('orders.eu', { old: round })
      expected.push({ old: round })
      await expect.poll(() => atNode).toEqual(expected)
      node.publish('orders.eu', { new: round })
      expected.push({ new: round })
      await expect.poll(() => atBroker).toEqual(expected)
    }
  })
})

import { connect } from '@nats-io/transport-node'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import {
  expectSameOutput,
  NATS_PORT,
  NODE_PORT,
  startBridge,
  startNats,
  startNode,
} from './migration.ts'
import { PageProject } from './page-project.ts'

const PAGES = ['docs/build/from-nats.md', 'docs/reference/bridges.md']
const project = await PageProject.open(PAGES, [NODE_PORT, NATS_PORT])
const nats = await connect({ servers: await startNats(project) })
const node = await startNode(project)

afterAll(async () => {
  await nats.close()
  await project.close()
  await node.stop()
})

describe('migrating from NATS', () => {
  it('the sample prints the same output on both systems', () =>
    expectSameOutput(project, 'nats.mts'))
})

describe('the bridge to NATS', () => {
  const atNats: unknown[] = []
  const atNode: unknown[] = []

  beforeAll(async () => {
    node.register('shop.price', (item: string) => item.length * 25)
    node.subscribe('orders.#', ({ payload }) => void atNode.push(payload))
    nats.subscribe('orders.>', { callback: (_error, message) => void atNats.push(message.json()) })
    nats.subscribe('stock.left', { callback: (_error, message) => void message.respond('12') })
    await nats.flush()
    await startBridge(project, 'nats-bridge.mts')
  })

  it('forwards requests and their failures in both directions', async () => {
    const price = (item: string) => nats.request('shop.price', item, { timeout: 60_000 })
    await expect.poll(() => node.call('stock.left', 'fig')).toBe(12)
    await expect.poll(async () => (await price('"fig"')).json()).toBe(75)
    expect((await price('null')).headers?.code).toBe(500)
  })

  it('forwards each event once in both directions', async () => {
    const expected: unknown[] = []
    // A duplicate would arrive before the next event that takes the same route.
    for (const round of [1, 2]) {
      nats.publish('orders.eu', JSON.stringify(`old ${round}`))
      expected.push(`old ${round}`)
      await expect.poll(() => atNode).toEqual(expected)
      node.publish('orders.eu', `new ${round}`)
      expected.push(`new ${round}`)
      await expect.poll(() => atNats).toEqual(expected)
    }
  })
})

/** A publication that is confirmed is in each of its routed queues. In virtual time. */
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import type { SettingsInput } from '../../../src/index.ts'
import { TopicRoutes } from '../../../src/jobs/server/registry/topic-routes.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { createFederation } from '../../cluster/fabric/clusters.ts'

async function setUp(settings: (index: number) => SettingsInput = () => ({}), disks = false) {
  const fabric = await createTestFabric({ nodes: 2, seed: 1, disks, settings })
  onTestFinished(() => fabric.close())
  expect(await fabric.until(() => fabric.converged(), 60_000)).toBe(true)
  return fabric
}

async function withRoute(isStored: boolean) {
  const fabric = await setUp(
    () => (isStored ? { persistenceConfig: { mode: 'memory' } } : {}),
    isStored,
  )
  await fabric.settle(fabric.node(0).declareQueue('orders', { maxSize: 5 }))
  await fabric.settle(fabric.node(0).anywhere.queues.routeTopic('orders.#', 'orders'))
  const waiting = async () => {
    const messages = await fabric.settle(fabric.node(0).anywhere.queues.peek('orders'))
    return messages.map(({ payload }) => payload)
  }
  return { fabric, waiting }
}

describe.each([false, true])('with storage: %s', (isStored) => {
  it.each([
    ['client', 0],
    ['client', 1],
    ['node', 0],
    ['node', 1],
  ])('a %s at node %i learns which publications a full queue refuses', async (who, index) => {
    const { fabric, waiting } = await withRoute(isStored)
    const client = await fabric.client(index)
    const publish = (topic: string, payload: number): Promise<unknown> =>
      who === 'client'
        ? client.publish(topic, payload)
        : fabric.node(index).publishAndWait(topic, payload)
    // A client sends batches once the node has agreed to them.
    await fabric.settle(Promise.all([1, 2, 3].map((number) => publish('other', number))))
    const numbers = [0, 1, 2, 3, 4, 5, 6, 7]
    const outcomes = await fabric.settle(
      Promise.allSettled(numbers.map((number) => publish('orders.new', number))),
    )
    const confirmed = numbers.filter((number) => outcomes[number]?.status === 'fulfilled')
    expect(confirmed).toEqual([0, 1, 2, 3, 4])
    expect(await waiting()).toEqual(confirmed)
    expect(outcomes[7]).toMatchObject({
      reason: { code: 'operation_refused', message: expect.stringContaining('queue orders') },
    })
    await fabric.settle(fabric.node(0).anywhere.queues.unrouteTopic('orders.#', 'orders'))
    await fabric.settle(publish('orders.new', 8))
  })
})

it.each(['stop', 'crash'] as const)('is refused after a %s of the stored queue', async (end) => {
  const { fabric, waiting } = await withRoute(true)
  const client = await fabric.client(1)
  await (end === 'stop' ? fabric.stop(0) : fabric.crash(0, { silent: true }))
  for (const pauseMs of [0, 60_000, 600_000]) {
    await fabric.advance(pauseMs)
    await expect(fabric.settle(client.publish('orders.new', 'lost'))).rejects.toThrow('orders')
    await fabric.settle(client.publish('other', 1))
  }
  await fabric.start(0)
  await fabric.advance(30_000)
  await fabric.settle(client.publish('orders.new', 'kept'))
  expect(await waiting()).toEqual(['kept'])
})

it('answers the other publications of a batch although a local queue hangs', async () => {
  const { fabric } = await withRoute(false)
  const client = await fabric.client(0)
  await fabric.settle(Promise.all([1, 2, 3].map((number) => client.publish('other', number))))
  using _ = vi
    .spyOn(TopicRoutes.prototype, 'outcomesOf')
    .mockImplementation(({ topic }) =>
      topic === 'other' ? undefined : [{ queue: 'orders', result: new Promise<never>(() => {}) }],
    )
  const topics = ['other', 'other', 'orders.new', 'other']
  const outcomes = Promise.allSettled(topics.map((topic) => client.publish(topic, 1)))
  expect(await fabric.settle(outcomes)).toMatchObject([
    { status: 'fulfilled' },
    { status: 'fulfilled' },
    { reason: { code: 'operation_refused' } },
    { status: 'fulfilled' },
  ])
})

it.each([{ priority: 9 }, { weight: 2 }])(
  'refuses a route that would ignore %o',
  async (option) => {
    const { fabric } = await withRoute(false)
    const routing = fabric.node(0).anywhere.queues.routeTopic('bills.#', 'orders', option)
    await expect(fabric.settle(routing)).rejects.toThrow('strategy')
  },
)

it('learns of a refusal in a cluster beyond the next one', async () => {
  const { fabric, routed } = await createFederation({
    nodes: { east: 1, middle: 1, west: 1 },
    bridges: [
      ['east', 'middle'],
      ['middle', 'west'],
    ],
  })
  onTestFinished(() => fabric.close())
  expect(await fabric.until(() => routed() && fabric.converged(), 60_000)).toBe(true)
  await fabric.settle(fabric.node(2).declareQueue('orders', { maxSize: 1 }))
  await fabric.settle(fabric.node(2).anywhere.queues.routeTopic('orders.#', 'orders'))
  await fabric.advance(5_000)
  const publish = () => fabric.settle(fabric.node(0).publishAndWait('orders.new', 1))
  await publish()
  await expect(publish()).rejects.toMatchObject({ errorCode: 'queue_full' })
})

describe('an oversized publication', () => {
  const TOO_LARGE = { code: 'MESSAGE_TOO_LARGE' }

  it('fails if the node of a subscriber cannot receive it, and then reaches no subscriber', async () => {
    const fabric = await setUp((index) => (index === 1 ? { peerMessageBytesMax: 100_000 } : {}))
    const received: number[] = []
    for (const index of [0, 1]) fabric.node(index).subscribe('far', () => void received.push(index))
    await fabric.advance(2_000)
    const [node, client] = [fabric.node(0), await fabric.client(0)]
    const large = 'ä'.repeat(50_000)
    expect(() => node.publish('far', large)).toThrow(expect.objectContaining(TOO_LARGE))
    await expect(node.publishAndWait('far', large)).rejects.toMatchObject(TOO_LARGE)
    await expect(fabric.settle(client.publish('far', large))).rejects.toThrow(
      'peer_message_bytes_max',
    )
    await fabric.settle(client.publish('near', large))
    node.publish('far', large.slice(5_000))
    await fabric.advance(1_000)
    expect(received).toEqual([0, 1])
  })

  it("fails if a subscribed client could not receive it, whatever the node's limits", async () => {
    const limits = { clientMessageBytesMax: 50_000_000, peerMessageBytesMax: 50_000_000 }
    const fabric = await setUp(() => limits)
    const [node, client] = [fabric.node(0), await fabric.client(0)]
    const large = 'x'.repeat(21 * 2 ** 20)
    node.subscribe('big', () => {})
    expect(node.publish('big', large)).toBe(1)
    await fabric.settle(client.subscribe('big', () => {}))
    expect(() => node.publish('big', large)).toThrow(expect.objectContaining(TOO_LARGE))
  })

  it('fails if no connection of its node could carry it', async () => {
    const limits = { clientMessageBytesMax: 100_000, peerMessageBytesMax: 100_000 }
    const node = (await setUp(() => limits)).node(0)
    expect(() => node.publish('any', 'x'.repeat(100_000))).toThrow(
      expect.objectContaining(TOO_LARGE),
    )
  })
})

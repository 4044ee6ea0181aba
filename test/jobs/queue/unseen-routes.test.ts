/** Reports about routes must not harm a node that starts, or that never sees their queue. */
import { describe, expect, it, onTestFinished } from 'vitest'
import type { SettingsInput } from '../../../src/index.ts'
import { createTestFabric, type TestFabric } from '../../../src/testing.ts'

const STORED = { persistenceConfig: { mode: 'memory' } } as const
const url = (index: number) => `ws://n${index}:7000`
const REFUSED = { code: 'operation_refused' }

async function started(nodes: readonly SettingsInput[]) {
  const fabric = await createTestFabric({
    nodes: nodes.length,
    seed: 1,
    disks: true,
    settings: (index) => ({
      peers: [],
      federationConfig: { federationMode: 'permissive_bridging' },
      ...nodes[index],
    }),
  })
  onTestFinished(() => fabric.close())
  await fabric.advance(10_000)
  return fabric
}

async function route(fabric: TestFabric, index: number) {
  await fabric.settle(fabric.node(index).declareQueue('orders'))
  await fabric.settle(fabric.node(index).anywhere.queues.routeTopic('orders.#', 'orders'))
  await fabric.advance(2_000)
}

function publish(fabric: TestFabric, index: number, payload: unknown = 1) {
  return fabric.settle(fabric.node(index).publishAndWait('orders.new', payload))
}

async function waiting(fabric: TestFabric, index: number) {
  const { queues } = fabric.node(index).anywhere
  const messages = await fabric.settle(queues.peek('orders', { limit: 100 }))
  return messages.map(({ payload }) => payload)
}

async function interrupt(fabric: TestFabric, index: number) {
  await fabric.stop(index)
  await fabric.advance(5_000)
  await fabric.start(index)
  await fabric.advance(60_000)
}

describe('a node that has just started', () => {
  const fabricHubs = [url(2)]
  it.each<[string, SettingsInput[]]>([
    ['a peer', [{}, { peers: [url(0)] }]],
    ['a hub', ['bonn', 'oslo', 'core'].map((clusterId) => ({ clusterId, fabricHubs }))],
  ])('keeps the order of its publications through %s', async (_, nodes) => {
    const fabric = await started(nodes)
    await route(fabric, 0)
    await fabric.stop(1)
    await fabric.start(1)
    const numbers = Array.from({ length: 60 }, (_, number) => number)
    const published: Promise<void>[] = []
    for (const number of numbers) {
      published.push(fabric.node(1).publishAndWait('orders.new', number))
      await fabric.advance(1)
    }
    await fabric.settle(Promise.all(published))
    expect(await waiting(fabric, 0)).toEqual(numbers)
  })

  it('does not confirm a publication if it stops before it knows the routes', async () => {
    const fabric = await started([{}, { peers: [url(0)] }])
    await route(fabric, 0)
    await fabric.stop(1)
    await fabric.crash(0, { silent: true })
    await fabric.start(1)
    const outcome = fabric
      .node(1)
      .publishAndWait('orders.new', 1)
      .then(
        () => 'confirmed',
        (e) => e.code,
      )
    await fabric.stop(1)
    expect(await fabric.settle(outcome)).toBe('operation_refused')
  })
})

describe('a node that does not see a queue', () => {
  const fabricHubs = [url(0)]
  const HUB = { clusterId: 'core', fabricHubs }
  const BONN = { clusterId: 'bonn', fabricHubs, ...STORED }
  const LISTED = {
    federationConfig: {
      federationMode: 'explicit_bridging',
      allowedForeignClusterIds: ['oslo', 'bonn'],
    },
  } as const
  const rule = (more: object) => ({
    discoveryPolicyEnabled: true,
    discoveryPolicyRules: [{ namespace: 'orders', ...more }],
  })

  it('ignores its route if the cluster may not announce in that namespace', async () => {
    const fabric = await started([
      { clusterId: 'bonn', ...STORED },
      { clusterId: 'bonn', peers: [url(0)] },
      { clusterId: 'oslo', peers: [url(1)], ...rule({ owners: ['oslo'] }) },
    ])
    await route(fabric, 0)
    await fabric.stop(0)
    await fabric.advance(5_000)
    await expect(publish(fabric, 1)).rejects.toMatchObject(REFUSED)
    await publish(fabric, 2)
  })

  it.each(['branch', 'oslo'])('in cluster %s publishes beside a leaf', async (clusterId) => {
    const fabric = await started([
      HUB,
      BONN,
      { clusterId: 'oslo', fabricHubs },
      { clusterId, peers: [url(2)], ...LISTED },
    ])
    await route(fabric, 1)
    await publish(fabric, 3)
    await interrupt(fabric, 1)
    await publish(fabric, 2)
    await publish(fabric, 3)
  })

  it('publishes if the queue is in a cluster that is linked only to another leaf', async () => {
    const fabric = await started([
      HUB,
      BONN,
      { clusterId: 'oslo', fabricHubs },
      { clusterId: 'branch', peers: [url(2)], ...STORED, ...LISTED },
    ])
    await route(fabric, 3)
    await publish(fabric, 1)
    await interrupt(fabric, 3)
    for (const index of [2, 0, 1]) await publish(fabric, index)
  })
})

it('a hub learns of a route that has ended while it was cut off', async () => {
  const fabricHubs = [url(0)]
  const fabric = await started([
    { clusterId: 'core', fabricHubs },
    { clusterId: 'oslo', fabricHubs },
    { clusterId: 'bonn', fabricHubs },
    { clusterId: 'bonn', fabricHubs, peers: [url(2)], ...STORED },
  ])
  await route(fabric, 3)
  fabric.partition([0, 1], [2, 3])
  await fabric.advance(30_000)
  await fabric.settle(fabric.node(3).anywhere.queues.unrouteTopic('orders.#', 'orders'))
  await fabric.advance(2_000)
  await fabric.stop(3)
  await expect(publish(fabric, 1)).rejects.toMatchObject(REFUSED)
  fabric.heal()
  await fabric.advance(90_000)
  await publish(fabric, 1)
})

it.each([30_000, 800_000])('a route is awaited again after a partition of %i ms', async (ms) => {
  const fabric = await started([{}, { peers: [url(0)] }])
  await fabric.settle(fabric.node(0).declareQueue('orders', { maxSize: 1 }))
  await fabric.settle(fabric.node(0).anywhere.queues.routeTopic('orders.#', 'orders'))
  await fabric.advance(1_000)
  await publish(fabric, 1)
  fabric.partition([0], [1])
  await fabric.advance(ms)
  await publish(fabric, 1).catch(() => {})
  fabric.heal()
  await fabric.advance(90_000)
  await expect(publish(fabric, 1)).rejects.toMatchObject({ errorCode: 'queue_full' })
})

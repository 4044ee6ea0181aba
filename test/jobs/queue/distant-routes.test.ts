/** Publications whose queue or subscriber the publishing node does not see. In virtual time. */
import { describe, expect, it, onTestFinished } from 'vitest'
import type { SettingsInput } from '../../../src/index.ts'
import { createTestFabric, type TestFabric } from '../../../src/testing.ts'
import { createFederation } from '../../cluster/fabric/clusters.ts'

const STORED = { persistenceConfig: { mode: 'memory' } } as const
const CLUSTERS = ['h0', 'h1', 'h2', 'oslo', 'oslo', 'bonn']
const HUBS = [0, 1, 2]
const [OSLO, SECOND_OSLO, BONN] = [3, 4, 5]
const url = (index: number) => `ws://n${index}:7000`
const REFUSED = { code: 'operation_refused', message: expect.stringContaining('queue orders') }

async function withHubs(settings: (index: number) => SettingsInput = () => ({})) {
  const fabric = await createTestFabric({
    nodes: CLUSTERS.length,
    seed: 1,
    disks: true,
    settings: (index) => ({
      clusterId: CLUSTERS[index] as string,
      peers: index === SECOND_OSLO ? [url(OSLO)] : [],
      federationConfig: { federationMode: 'permissive_bridging' },
      fabricHubs: HUBS.map(url),
      ...settings(index),
    }),
  })
  onTestFinished(() => fabric.close())
  await fabric.advance(10_000)
  return fabric
}

/** Returns a chain of three clusters, with one node each. */
async function inChain(settingsOf: (cluster: string) => SettingsInput) {
  const { fabric, routed } = await createFederation({
    nodes: { east: 1, middle: 1, west: 1 },
    bridges: [
      ['east', 'middle'],
      ['middle', 'west'],
    ],
    settingsOf,
  })
  onTestFinished(() => fabric.close())
  expect(await fabric.until(() => routed() && fabric.converged(), 60_000)).toBe(true)
  return fabric
}

async function route(fabric: TestFabric, index: number, maxSize = 100) {
  await fabric.settle(fabric.node(index).declareQueue('orders', { maxSize }))
  await fabric.settle(fabric.node(index).anywhere.queues.routeTopic('orders.#', 'orders'))
  await fabric.advance(300)
}

function publish(fabric: TestFabric, index: number, payload: unknown = 1, topic = 'orders.new') {
  return fabric.settle(fabric.node(index).publishAndWait(topic, payload))
}

async function waiting(fabric: TestFabric, index: number) {
  const messages = await fabric.settle(fabric.node(index).anywhere.queues.peek('orders'))
  return messages.map(({ payload }) => payload)
}

describe('a queue behind a hub', () => {
  const stored = (index: number) => (index === BONN ? STORED : {})

  it.each([...HUBS, BONN])('at node %i has exactly the confirmed publications', async (index) => {
    const fabric = await withHubs()
    // The hub answers that no cluster wants the topic, which the leaf then believes for a second.
    await publish(fabric, OSLO, 'early')
    await fabric.advance(100)
    await route(fabric, index, 2)
    const client = await fabric.client(OSLO)
    await publish(fabric, OSLO, 1)
    await fabric.settle(client.publish('orders.new', 2))
    await expect(publish(fabric, OSLO)).rejects.toMatchObject({ errorCode: 'queue_full' })
    await expect(fabric.settle(client.publish('orders.new', 4))).rejects.toMatchObject(REFUSED)
    expect(await waiting(fabric, index)).toEqual([1, 2])
    await fabric.settle(fabric.node(index).anywhere.queues.unrouteTopic('orders.#', 'orders'))
    await fabric.advance(2_000)
    await publish(fabric, OSLO)
  })

  it.each(['stop', 'crash'] as const)('refuses publications after a %s', async (end) => {
    const fabric = await withHubs(stored)
    await route(fabric, BONN)
    await (end === 'stop' ? fabric.stop(BONN) : fabric.crash(BONN, { silent: true }))
    for (const pauseMs of [0, 60_000, 700_000]) {
      await fabric.advance(pauseMs)
      await expect(publish(fabric, OSLO)).rejects.toMatchObject(REFUSED)
      await publish(fabric, OSLO, 1, 'other')
    }
    for (const index of [...HUBS, OSLO]) {
      await fabric.stop(index)
      await fabric.start(index)
      await fabric.advance(5_000)
    }
    await expect(publish(fabric, OSLO)).rejects.toMatchObject(REFUSED)
    await fabric.start(BONN)
    await fabric.advance(30_000)
    await publish(fabric, OSLO, 'kept')
    expect(await waiting(fabric, BONN)).toEqual(['kept'])
  })

  it('refuses publications while no hub runs, and is forgotten if it was deleted then', async () => {
    const fabric = await withHubs(stored)
    await route(fabric, BONN)
    for (const hub of HUBS) await fabric.stop(hub)
    await fabric.stop(SECOND_OSLO)
    await fabric.start(SECOND_OSLO)
    await fabric.advance(1_000)
    for (const index of [OSLO, SECOND_OSLO])
      await expect(publish(fabric, index)).rejects.toMatchObject(REFUSED)
    await fabric.call(BONN, 'queue_delete', 'orders')
    for (const hub of HUBS) await fabric.start(hub)
    await fabric.advance(60_000)
    for (const index of [0, OSLO, SECOND_OSLO]) await publish(fabric, index)
  })

  it('is awaited by a node that has only just started', async () => {
    const fabric = await withHubs()
    await route(fabric, BONN, 1)
    await publish(fabric, OSLO)
    await fabric.stop(OSLO)
    await fabric.start(OSLO)
    await expect(publish(fabric, OSLO)).rejects.toMatchObject({ errorCode: 'queue_full' })
  })

  it('is awaited by a node that starts while one of its hubs hangs', async () => {
    const fabric = await withHubs()
    await route(fabric, BONN)
    await fabric.crash(0, { silent: true })
    await fabric.stop(OSLO)
    await fabric.advance(20_000)
    await fabric.start(OSLO)
    await fabric.advance(500)
    await publish(fabric, OSLO)
    expect(await waiting(fabric, BONN)).toEqual([1])
  })

  it('is not awaited by a cluster that does not accept its cluster', async () => {
    const federationConfig = {
      federationMode: 'explicit_bridging',
      allowedForeignClusterIds: ['h0', 'h1', 'h2'],
    } as const
    const fabric = await withHubs((index) => (HUBS.includes(index) ? {} : { federationConfig }))
    await route(fabric, BONN)
    await publish(fabric, OSLO)
    expect(await waiting(fabric, BONN)).toEqual([])
  })

  it('ends with its node if it is in memory', async () => {
    const fabric = await withHubs()
    await route(fabric, BONN)
    await fabric.stop(BONN)
    await fabric.advance(1_000)
    await publish(fabric, OSLO)
    await fabric.start(BONN)
    await fabric.advance(5_000)
    await route(fabric, BONN)
    await fabric.crash(BONN, { silent: true })
    await fabric.advance(300_000)
    await expect(publish(fabric, OSLO)).rejects.toMatchObject(REFUSED)
    await fabric.advance(600_000)
    await publish(fabric, OSLO)
  })
})

describe('a stored queue whose node is down', () => {
  it('refuses the publications of a node without queues that starts later', async () => {
    const fabric = await createTestFabric({
      nodes: 3,
      seed: 1,
      disks: true,
      settings: (index) => ({
        peers: index === 0 ? [] : [url(0)],
        ...(index === 1 ? STORED : { enableDefaultQueue: false }),
      }),
    })
    onTestFinished(() => fabric.close())
    expect(await fabric.until(() => fabric.converged(), 60_000)).toBe(true)
    await route(fabric, 1)
    for (const index of [2, 1]) await fabric.stop(index)
    await fabric.advance(700_000)
    await fabric.start(2)
    await expect(publish(fabric, 2)).rejects.toMatchObject(REFUSED)
    await fabric.start(1)
    await fabric.advance(5_000)
    await publish(fabric, 2, 'kept')
    expect(await waiting(fabric, 1)).toEqual(['kept'])
  })
})

describe('a publication that is too large for a link beyond the first', () => {
  const NARROW = { peerMessageBytesMax: 100_000 }
  const large = 'x'.repeat(100_000)

  async function expectRefusal(fabric: TestFabric, from: number, to: number, narrow: number) {
    const received: unknown[] = []
    fabric.node(to).subscribe('far', ({ payload }) => void received.push(String(payload).length))
    await fabric.advance(3_000)
    const client = await fabric.client(from)
    // The simulator takes the size of the first publication for that of most others.
    await publish(fabric, from, 'small', 'far')
    await fabric.advance(100)
    const advice = `raise peer_message_bytes_max on ${url(narrow)}`
    await expect(publish(fabric, from, large, 'far')).rejects.toMatchObject({
      code: 'MESSAGE_TOO_LARGE',
      message: expect.stringContaining(advice),
    })
    await expect(fabric.settle(client.publish('far', large))).rejects.toThrow(advice)
    await publish(fabric, from, large, 'near')
    await publish(fabric, from, large.slice(10_000), 'far')
    await fabric.advance(1_000)
    expect(received).toEqual([5, 90_000])
  }

  it('fails in a chain of clusters', async () => {
    const fabric = await inChain((cluster) => (cluster === 'west' ? NARROW : {}))
    await expectRefusal(fabric, 0, 2, 2)
  })

  it('fails behind a hub, and other subscribers still get large messages', async () => {
    const fabric = await withHubs((index) => (index === BONN ? NARROW : {}))
    await expectRefusal(fabric, OSLO, BONN, BONN)
    const received: number[] = []
    for (const index of HUBS) fabric.node(index).subscribe('wide', () => void received.push(index))
    await fabric.advance(3_000)
    await publish(fabric, OSLO, large, 'wide')
    await fabric.advance(1_000)
    expect(received.toSorted()).toEqual(HUBS)
  })

  it('fails if the link to the hub is the narrow one', async () => {
    const fabric = await withHubs((index) => (HUBS.includes(index) ? NARROW : {}))
    await expectRefusal(fabric, OSLO, BONN, 0)
  })

  it('succeeds if its subscribers are not behind that link', async () => {
    const fabric = await withHubs((index) => (HUBS.includes(index) ? NARROW : {}))
    const received: unknown[] = []
    fabric.node(SECOND_OSLO).subscribe('near', ({ payload }) => void received.push(payload))
    await fabric.advance(3_000)
    await publish(fabric, OSLO, large, 'near')
    await fabric.advance(1_000)
    expect(received).toHaveLength(1)
  })

  it('fails for a routed queue without waiting for its receipt', async () => {
    const fabric = await withHubs((index) => (index === BONN ? NARROW : {}))
    await route(fabric, BONN)
    await expect(publish(fabric, OSLO, large)).rejects.toMatchObject({ code: 'MESSAGE_TOO_LARGE' })
  })
})

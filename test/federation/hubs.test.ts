/**
 * Tests clusters that reach one another through hubs, in virtual time: calls, messages, queues,
 * discovery queries and hub failures.
 */
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { hubsInOrder } from '../../src/federation/hubs/hub-role.ts'
import { systemDoctors } from '../../src/node/host/systems/definitions.ts'
import { diagnose } from '../../src/observe/diagnosis/doctor/diagnose.ts'
import { createTestFabric, type TestFabric } from '../../src/testing.ts'

/** The cluster of each node. Three are hubs, and `rome` has two nodes. */
const CLUSTERS = ['h0', 'h1', 'h2', 'oslo', 'rome', 'rome', 'bonn', 'kiel']
const url = (index: number) => `ws://n${index}:7000`
const HUBS = [0, 1, 2].map(url)
const OSLO = 3
const ROME = 4
const BONN = 6
/** Returns the indices of the hubs that a cluster uses, in order of preference. */
const hubsOf = (cluster: string) => hubsInOrder(cluster, HUBS).map((hub) => HUBS.indexOf(hub))

describe('clusters that use hubs', () => {
  let fabric: TestFabric

  beforeEach(async () => {
    fabric = await createTestFabric({
      nodes: CLUSTERS.length,
      seed: 1,
      settings: (index) => ({
        clusterId: CLUSTERS[index] as string,
        // Nodes of the same cluster find each other in the usual way.
        peers: index === 5 ? [url(4)] : [],
        federationConfig: { federationMode: 'permissive_bridging' },
        fabricHubs: HUBS,
        enableDefaultQueue: index === OSLO || index === BONN,
      }),
    })
    for (const [index, cluster] of CLUSTERS.entries())
      if (index !== 5) fabric.register(index, `at.${cluster}`, () => cluster)
    fabric.register(5, 'second.rome', () => 'second')
    await fabric.until(() => [3, 4, 5, 6, 7].every((index) => linksToHubs(index) === 2), 30_000)
    await fabric.advance(3_000)
  })
  afterEach(() => fabric.close())

  const linksToHubs = (index: number) =>
    (fabric.node(index).snapshot().fabric?.peers.links.peers ?? 0) -
    (CLUSTERS[index] === 'rome' ? 1 : 0)
  const outcome = (index: number, fun: string, ...args: unknown[]) =>
    fabric
      .call(index, fun, ...args)
      .catch((error: Error & { readonly details?: unknown }) => error.details ?? error.message)

  it('call the functions of all other clusters with default settings, without knowing their nodes', async () => {
    for (const cluster of CLUSTERS)
      for (const index of [0, OSLO, ROME, BONN])
        expect(await outcome(index, `at.${cluster}`)).toBe(cluster)
    expect(await outcome(OSLO, 'second.rome')).toBe('second')
    expect(fabric.view(OSLO)?.catalog.has(url(ROME))).toBe(false)
  })

  it('get a clear error if no cluster has a function', async () => {
    expect(await fabric.call(OSLO, 'at.nowhere').catch((error: Error) => error.message)).toMatch(
      /Command not found/,
    )
  })

  it('receive the publications of all other clusters once, whichever hubs they use', async () => {
    const received: string[] = []
    for (const index of [0, OSLO, ROME, 5, BONN]) {
      const client = await fabric.client(index)
      await fabric.settle(
        client.subscribe(
          'news.*',
          ({ payload }) => void received.push(`${index} ${String(payload)}`),
        ),
      )
    }
    await fabric.advance(2_000)
    for (const from of [OSLO, 7, 1]) {
      const client = await fabric.client(from)
      await fabric.settle(client.publish('news.today', `of ${from}`))
    }
    await fabric.advance(2_000)
    expect(received.toSorted()).toEqual(
      [0, OSLO, ROME, 5, BONN]
        .flatMap((to) => [1, OSLO, 7].map((from) => `${to} of ${from}`))
        .toSorted(),
    )
  })

  it('do not forward publications until another cluster subscribes to them', async () => {
    const [hub = 0] = hubsOf('oslo')
    const heard = () =>
      Object.values(fabric.node(hub).snapshot().reach?.pubsub.received ?? {}).reduce(
        (sum, count) => sum + count,
        0,
      )
    const client = await fabric.client(OSLO)
    const before = heard()
    for (let i = 0; i < 100; i++) {
      await fabric.settle(client.publish('hall.17', i))
      await fabric.advance(10)
    }
    expect(heard() - before).toBeLessThanOrEqual(3)
    const received: unknown[] = []
    const other = await fabric.client(BONN)
    await fabric.settle(other.subscribe('hall.*', ({ payload }) => void received.push(payload)))
    await fabric.advance(1_000)
    await fabric.settle(client.publish('hall.17', 'wanted'))
    await fabric.advance(100)
    expect(received).toEqual(['wanted'])
  })

  it('send messages to queues of other clusters, and receive from them', async () => {
    expect(await outcome(BONN, 'queue_create', 'orders')).toMatchObject({ created: true })
    await fabric.advance(1_000)
    expect(await outcome(OSLO, 'queue_send', 'orders', { id: 7 })).toMatchObject({ success: true })
    expect(await outcome(BONN, 'queue_info', 'orders')).toMatchObject({
      name: 'orders',
      statistics: { current_queue_size: 1 },
    })
    expect(await outcome(OSLO, 'queue_receive', 'orders')).toMatchObject([{ payload: { id: 7 } }])
  })

  it('list what all clusters offer', async () => {
    const { items } = (await fabric.call(OSLO, 'rpc_list', { namespace: 'at' })) as {
      items: { identity: { name: string } }[]
    }
    expect(items.map(({ identity }) => identity.name)).toEqual(
      [...new Set(CLUSTERS)].map((cluster) => `at.${cluster}`).toSorted(),
    )
    const own = (await fabric.call(OSLO, 'rpc_list', { namespace: 'at', scope: 'zone' })) as {
      items: unknown[]
    }
    expect(own.items).toHaveLength(1)
  })

  it('fail over to the other hub at once when one crashes, and explain why', async () => {
    const [first = 0, second = 0] = hubsOf('oslo')
    expect(fabric.node(OSLO).explain.route('bonn')).toMatchObject({ verdict: 'routed' })
    fabric.crash(first)
    await fabric.advance(100)
    for (const cluster of ['rome', 'bonn', 'kiel'])
      expect(await outcome(OSLO, `at.${cluster}`)).toBe(cluster)
    const { candidates, reason } = fabric.node(OSLO).explain.route('bonn')
    expect(reason).toContain(`next to ${url(second)} (hub)`)
    expect(candidates.map(({ reasons }) => reasons[0]?.code)).toEqual(
      expect.arrayContaining(['chosen', 'hub_lost']),
    )
  })

  it('recover within ten seconds when a hub freezes', async () => {
    const [first = 0] = hubsOf('oslo')
    fabric.stall(first, 60_000)
    await fabric.advance(6_000)
    for (const cluster of ['rome', 'bonn', 'kiel'])
      expect(await outcome(OSLO, `at.${cluster}`)).toBe(cluster)
  })

  it('switch to the third hub when both of theirs are dead', async () => {
    const [first = 0, second = 0] = hubsOf('oslo')
    fabric.crash(first)
    fabric.crash(second)
    await fabric.advance(10_000)
    for (const cluster of ['rome', 'bonn', 'kiel'])
      expect(await outcome(OSLO, `at.${cluster}`)).toBe(cluster)
  })

  it('reach each other while the hubs are partitioned, as long as one of their hubs has a route', async () => {
    const [first = 0, second = 0, third = 0] = hubsOf('oslo')
    for (const other of [second, third]) {
      fabric.cut(first, other)
      fabric.cut(other, first)
    }
    await fabric.advance(30_000)
    for (const cluster of ['rome', 'bonn', 'kiel'])
      expect(await outcome(OSLO, `at.${cluster}`)).toBe(cluster)
    const received: unknown[] = []
    for (const index of [ROME, BONN, 7]) {
      const client = await fabric.client(index)
      await fabric.settle(client.subscribe('news.*', () => void received.push(index)))
    }
    await fabric.advance(2_000)
    const client = await fabric.client(OSLO)
    await fabric.settle(client.publish('news.today', 1))
    await fabric.advance(1_000)
    expect(received.toSorted()).toEqual([ROME, BONN, 7])
  })

  it('are reported as healthy by the doctor until a hub is missing', async () => {
    const findings = () =>
      diagnose(
        fabric.live.map((index) => fabric.node(index).diagnosis()),
        [],
        {},
        systemDoctors,
      )
    await fabric.advance(15_000)
    expect(findings()).toEqual([])
    const [first = 0, second = 0] = hubsOf('oslo')
    fabric.crash(first)
    fabric.crash(second)
    await fabric.advance(15_000)
    const found = findings()
    // There is one finding for each hub, which includes its consequences.
    expect(found.map(({ subject }) => subject).toSorted()).toEqual(
      [url(first), url(second)].toSorted(),
    )
    expect(found.flatMap(({ evidence }) => evidence).join('\n')).toContain('has one hub left')
  })

  it('are reachable from nodes that link to a hub without the hub setting, and those nodes still get the full catalog', async () => {
    using mixed = await createTestFabric({
      nodes: 4,
      seed: 1,
      settings: (index) =>
        index === 3
          ? {
              clusterId: 'old',
              peers: [url(0)],
              federationConfig: {
                federationMode: 'explicit_bridging',
                explicitBridges: [{ remoteClusterId: 'h0' }],
                allowedForeignClusterIds: ['*'],
              },
            }
          : {
              clusterId: ['h0', 'h1', 'oslo'][index] as string,
              peers: [],
              federationConfig: { federationMode: 'permissive_bridging' },
              fabricHubs: HUBS.slice(0, 2),
            },
    })
    mixed.register(2, 'at.oslo', () => 'oslo')
    mixed.register(3, 'at.old', () => 'old')
    await mixed.advance(5_000)
    expect(mixed.view(3)?.catalog.has(url(2))).toBe(true)
    expect(await mixed.call(3, 'at.oslo')).toBe('oslo')
    expect(await mixed.call(2, 'at.old')).toBe('old')
  })

  it("are reported as healthy by the doctor even if the hubs' cluster contains a node that is not a hub", async () => {
    using core = await createTestFabric({
      nodes: 5,
      seed: 1,
      settings: (index) => ({
        clusterId: index === 4 ? 'oslo' : 'core',
        peers: index === 3 ? [url(0)] : [],
        federationConfig: { federationMode: 'permissive_bridging' },
        fabricHubs: HUBS,
      }),
    })
    core.register(4, 'at.oslo', () => 'oslo')
    await core.advance(20_000)
    expect(await core.call(3, 'at.oslo')).toBe('oslo')
    const reports = core.live.map((index) => core.node(index).diagnosis())
    expect(diagnose(reports, [], {}, systemDoctors)).toEqual([])
  })

  it('still reach their own cluster when every hub is dead', async () => {
    for (const hub of [0, 1, 2]) fabric.crash(hub)
    await fabric.advance(5_000)
    expect(await outcome(ROME, 'second.rome')).toBe('second')
    expect(await fabric.call(ROME, 'at.oslo').catch((error: Error) => error.message)).toMatch(
      /Command not found/,
    )
  })
})

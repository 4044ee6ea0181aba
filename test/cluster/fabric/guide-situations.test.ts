/** The situations of the troubleshooting guide each get a true headline. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { diagnose } from '../../../src/observe/diagnosis/doctor/diagnose.ts'
import { createTestFabric, type TestFabric } from '../../../src/testing.ts'
import { type ClusterPlan, createFederation } from './clusters.ts'

function headlines(fabric: TestFabric, asked: readonly number[] = fabric.live): string[] {
  return diagnose(asked.map((index) => fabric.node(index).diagnosis())).map((one) => one.summary)
}

async function chain(settingsOf: NonNullable<ClusterPlan['settingsOf']>) {
  const bridges = [
    ['a', 'b'],
    ['b', 'c'],
    ['c', 'd'],
  ] as const
  const federation = await createFederation({
    nodes: { a: 1, b: 1, c: 1, d: 1 },
    bridges,
    settingsOf,
  })
  onTestFinished(() => federation.fabric.close())
  await federation.fabric.advance(30_000)
  return federation
}

async function restartThrice(fabric: TestFabric, index: number): Promise<void> {
  for (let time = 0; time < 3; time++) {
    await fabric.stop(index)
    await fabric.advance(1_000)
    await fabric.start(index)
    await fabric.advance(6_000)
  }
}

describe('the doctor', () => {
  it('says that a node with a mistyped cluster id refuses its link, and never that it is down', async () => {
    using fabric = await createTestFabric({
      nodes: 3,
      seed: 1,
      monitored: true,
      settings: (index) => ({
        peers: index === 0 ? [] : ['ws://n0:7000'],
        clusterId: index < 2 ? 'alpha' : 'alhpa',
        ...(index < 2 && { federationConfig: { federationMode: 'permissive_bridging' } }),
      }),
    })
    for (const ms of [30_000, 120_000]) {
      await fabric.advance(ms)
      expect(headlines(fabric, [0, 1])).toEqual([
        'Node ws://n2:7000 of cluster alhpa dials ws://n0:7000 of cluster alpha, and then refuses the link itself.',
      ])
      expect(headlines(fabric, [1])).toEqual([])
      expect(fabric.problems(1).map(({ code }) => code)).toEqual(['policy_blocks_peer'])
      expect(fabric.live.flatMap((index) => fabric.node(index).diagnosis().alerts)).toEqual([])
      expect(diagnose([fabric.node(2).diagnosis()])).toMatchObject([
        { subject: 'clusters alhpa and alpha' },
      ])
    }
    await fabric.stop(2)
    await fabric.advance(400_000)
    expect(headlines(fabric)).toEqual([])
  })

  it.each([
    [1, '<2', ' A deploy has replaced 1.2.0 by 2.0.0 on ws://n1:7000.'],
    [2, '<2', ' Version 1.2.0 has gone from ws://n1:7000, and ws://n2:7000 offers 2.0.0 instead.'],
    [1, '>=3', ''],
  ])('names a deploy to node %i only if it has broken calls for %s', async (to, wanted, cause) => {
    using fabric = await createTestFabric({ nodes: 3, seed: 1 })
    fabric.node(1).register('price', () => 1, { version: '1.2.0' })
    await fabric.advance(5_000)
    await fabric.stop(1)
    if (to === 1) await fabric.start(1)
    fabric.node(to).register('price', () => 2, { version: '2.0.0' })
    await fabric.advance(10_000)
    const call = () => fabric.node(0).callWith({ versionConstraint: wanted }, 'price')
    await fabric.settle(Promise.allSettled([call(), call(), call()]))
    expect(headlines(fabric)).toEqual([
      `Node ws://n0:7000 is asked for 'price' in a version that no node has.${cause}`,
    ])
  })

  it('reports three restarts in 22 seconds', async () => {
    const { fabric } = await chain(() => ({}))
    await restartThrice(fabric, 3)
    expect(headlines(fabric)).toEqual([
      expect.stringMatching(/n3:7000 is restarted again.* 3 times/),
    ])
  })

  it('names the node whose hop limit is low, and not the one that drops the call', async () => {
    const federation = await chain((name) => (name === 'a' ? { fabricRoutingMaxHops: 2 } : {}))
    await federation.callFrom(0, 'd')
    expect(headlines(federation.fabric)).toEqual([
      'Messages run out of hops: fabric_routing_max_hops is 2 on ws://n0:7000, but a route takes 3.',
    ])
  })

  it('reports neighbours whose areas differ, once', async () => {
    const { fabric } = await chain((name) => ({
      fabricLinkStateMode: 'prefer',
      fabricLinkStateArea: name === 'd' ? 'west' : 'east',
    }))
    expect(headlines(fabric)).toEqual([
      'Node ws://n2:7000 ignores the link-state updates of its neighbour d: they are for area west, and it accepts only east.',
    ])
  })

  it('reports a suppressed route until it is used again', async () => {
    const fabricRouteStability = { flapThreshold: 2, suppressionWindowSeconds: 400 }
    const { fabric } = await chain((name) => (name === 'a' ? { fabricRouteStability } : {}))
    await restartThrice(fabric, 3)
    expect(headlines(fabric, [0])).toEqual([
      'Node ws://n0:7000 suppresses the route to cluster d through b, because that route is unstable.',
    ])
    await fabric.advance(450_000)
    expect(headlines(fabric)).toEqual([])
  })

  it('does not warn of the questions that nodes ask each other', async () => {
    using fabric = await createTestFabric({
      nodes: 2,
      seed: 1,
      monitored: true,
      settings: (index) => ({
        peers: index === 0 ? [] : ['ws://n0:7000'],
        clusterId: `c${index}`,
        federationConfig: {
          federationMode: 'permissive_bridging',
          securityPolicy: { blockedFunctionsCrossFederation: ['node_problems', 'node_report'] },
        },
      }),
    })
    await fabric.advance(60_000)
    expect(headlines(fabric)).toEqual([])
  })
})

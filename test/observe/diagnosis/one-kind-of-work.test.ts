/** The traffic of `one-change` has all kinds of work, so one of them could speak for the others. */
import { expect, it } from 'vitest'
import { createTestFabric } from '../../../src/testing.ts'

const CLUSTERS = ['c0', 'c1', 'c2', 'c3']

/** Returns four clusters in a row, whose third has other settings. */
function rowOfClusters(ofThird: object) {
  return createTestFabric({
    nodes: CLUSTERS.length,
    seed: 1,
    monitored: true,
    settings: (at) => ({
      clusterId: `c${at}`,
      peers: at === 0 ? [] : [`ws://n${at - 1}:7000`],
      fabricRouteFallbackNeighbor: false,
      federationConfig: {
        federationMode: 'explicit_bridging',
        explicitBridges: [CLUSTERS[at - 1], CLUSTERS[at + 1]].flatMap((id) =>
          id ? { remoteClusterId: id } : [],
        ),
        allowedForeignClusterIds: CLUSTERS.toSpliced(at, 1),
      },
      ...(at === 2 && ofThird),
    }),
  })
}

it('only warns of a filtered route back while the calls across it succeed', async () => {
  using fabric = await rowOfClusters({ fabricRoutePolicy: { allowedDestinations: ['c1', 'c3'] } })
  fabric.register(3, 'stock', () => 7)
  await fabric.advance(15_000)
  for (let second = 0; second < 90; second++) {
    expect(await fabric.call(0, 'stock')).toBe(7)
    // The other nodes try in vain to ask this one about its own problem.
    await fabric.call(0, 'misspelled').catch(() => {})
    await fabric.advance(1_000)
  }
  const problem = fabric.problems(0).find(({ code }) => code === 'policy_blocks_route')
  expect(problem?.severity).toBe('warning')
})

it('names the node that relays no publications', async () => {
  using fabric = await rowOfClusters({ fabricRoutingEnabled: false })
  let received = 0
  fabric.node(3).subscribe(['orders.#'], () => void received++)
  await fabric.advance(15_000)
  for (let second = 0; second < 30; second++) {
    fabric.node(1).publish('orders.new', {})
    await fabric.advance(1_000)
  }
  expect(received).toBe(0)
  expect(fabric.problems(1)[0]?.remedy).toContain(`fabric_routing_enabled of ${fabric.url(2)}`)
})

/** Tests what `mpreg/testing` promises about topologies and about fabrics on real sockets. */
import { describe, expect, it } from 'vitest'
import {
  clusters,
  createSocketFabric,
  createTestFabric,
  line,
  ring,
  star,
  type Topology,
  waitUntil,
} from '../../../src/testing.ts'

const offer = {
  prepare: (node: { register(name: string, run: () => number): void }, index: number) =>
    node.register(`at.${index}`, () => index),
}

describe('a fabric on real sockets', () => {
  it('converges, notices a crashed node, and readmits it at the same address', async () => {
    await using fabric = await createSocketFabric({ nodes: 3, ...offer })
    await fabric.agreement()
    expect(await fabric.node(0).call('at.2')).toBe(2)

    const url = fabric.url(2)
    await fabric.crash(2)
    expect(fabric.live).toEqual([0, 1])
    expect(() => fabric.node(2)).toThrow('node 2 is down')
    await waitUntil('the others have noticed', () =>
      fabric.nodes.every((node) => node.listPeers().length === 1),
    )
    await expect(fabric.node(0).call('at.2')).rejects.toThrow()

    await fabric.start(2)
    expect(fabric.url(2)).toBe(url)
    await fabric.agreement()
    expect(await fabric.node(0).call('at.2')).toBe(2)
  })

  it('splits when it is partitioned, and reunites when it is healed', async () => {
    await using fabric = await createSocketFabric({ nodes: 2, ...offer })
    await fabric.agreement()
    fabric.partition([0], [1])
    await waitUntil('nobody lists the other', () =>
      fabric.live.every((index) => fabric.node(index).listPeers().length === 0),
    )
    fabric.heal()
    await fabric.agreement()
    expect(await fabric.node(0).call('at.1')).toBe(1)
  })

  it('has methods that can be passed as callbacks', async () => {
    await using fabric = await createSocketFabric({ nodes: 2, ...offer })
    const { converged, stop } = fabric
    await waitUntil('both agree', converged)
    expect(fabric.live.map(fabric.url)).toEqual(fabric.nodes.map(({ url }) => url))
    await stop(1)
    expect(fabric.live).toEqual([0])
  })

  it('says what it was waiting for when it times out', async () => {
    await expect(waitUntil('the moon is square', () => false, 20)).rejects.toThrow(
      'not within 0.02 s: the moon is square',
    )
  })
})

/** The topologies under test, each with the expected number of links per node. */
const topologies: readonly {
  readonly shape: string
  readonly topology: Topology
  readonly links: readonly number[]
}[] = [
  { shape: 'line', topology: line(3), links: [1, 2, 1] },
  { shape: 'ring', topology: ring(4), links: [2, 2, 2, 2] },
  { shape: 'star', topology: star(4), links: [3, 1, 1, 1] },
  { shape: 'federation', topology: clusters({ oak: 2, elm: 1 }), links: [2, 2, 2] },
]

describe.each(topologies)('a $shape', ({ links, topology }) => {
  it('links its nodes in that shape on real sockets, and a call gets through', async () => {
    await using fabric = await createSocketFabric({ nodes: topology, ...offer })
    await waitUntil('node 0 can call the last', () =>
      callable(fabric.node(0).call(`at.${links.length - 1}`)),
    )
    for (const index of fabric.live)
      expect(fabric.node(index).snapshot().fabric?.peers.links.peers).toBeLessThanOrEqual(
        links[index] as number,
      )
  })

  it('links its nodes in that shape in virtual time, also after the network is healed', async () => {
    using fabric = await createTestFabric({
      nodes: topology,
      seed: 1,
      settings: { gossipInterval: 0.5 },
    })
    const last = fabric.size - 1
    fabric.register(last, 'last', () => last)
    fabric.partition([0])
    await fabric.advance(1_000)
    fabric.heal()
    expect(await fabric.until(() => fabric.converged(), 60_000)).toBe(true)
    await fabric.advance(5_000)
    expect(await fabric.call(0, 'last')).toBe(last)
    for (const index of fabric.live)
      expect(fabric.node(index).snapshot().fabric?.peers.links.peers).toBeLessThanOrEqual(
        links[index] as number,
      )
  })
})

function callable(call: Promise<unknown>): Promise<boolean> {
  return call.then(
    () => true,
    () => false,
  )
}

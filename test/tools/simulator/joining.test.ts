/**
 * Tests how nodes find each other with a gossip interval of one hour, so that nothing can rely on
 * the next gossip round.
 */
import { describe, expect, it } from 'vitest'
import { connectWith } from '../../../src/client.ts'
import {
  createFabric,
  type Fabric,
  type FabricOptions,
  simUrl,
} from '../../../src/tools/sim/index.ts'

const HOUR_SECONDS = 3_600

/** Every node gets the first node as its peer. */
function fabricOf(nodes: number, options: Partial<FabricOptions> = {}): Promise<Fabric> {
  return createFabric(
    { connect: connectWith },
    {
      nodes,
      seed: 1,
      settings: (index) => ({
        gossipInterval: HOUR_SECONDS,
        peers: index === 0 ? [] : [simUrl(0)],
      }),
      ...options,
    },
  )
}

const lists = (fabric: Fabric, index: number, url: string) =>
  fabric.view(index, () => false)?.peers.includes(url) === true

describe('nodes that start together', () => {
  it.for([10, 30])('%d of them list each other at once', async (nodes) => {
    using fabric = await fabricOf(nodes)
    expect(await fabric.until(() => fabric.converged(), 2_000), fabric.disagreements()[0]).toBe(
      true,
    )
  })
})

describe('an idle fabric', () => {
  it('learns of every node that joins or leaves without waiting for gossip', async () => {
    using fabric = await fabricOf(14, { start: false })
    for (let index = 0; index < 12; index++) await fabric.start(index)
    await fabric.until(() => fabric.converged(), 2_000)
    await fabric.advance(20_000)
    for (const index of [12, 13]) {
      await fabric.start(index)
      expect(await fabric.until(() => fabric.converged(), 1_000), fabric.disagreements()[0]).toBe(
        true,
      )
      await fabric.advance(5_000)
    }
    const url = fabric.url(13)
    void fabric.stopping(13)
    expect(
      await fabric.until(() => fabric.live.every((index) => !lists(fabric, index, url)), 1_000),
    ).toBe(true)
  })
})

describe('a configured peer', () => {
  it.for([400, 7_000, 100_000])(
    'that starts %d ms late is linked within a second, although it knows no other node',
    async (lateMs) => {
      using fabric = await fabricOf(2, { start: false })
      const started = fabric.starting(1)
      await fabric.advance(lateMs)
      await started
      await fabric.start(0)
      expect(
        await fabric.until(() => fabric.node(0).snapshot().fabric?.peers.links.peers === 1, 1_000),
      ).toBe(true)
    },
  )

  it('that crashed is linked within a second of its return', async () => {
    using fabric = await fabricOf(2)
    await fabric.advance(30_000)
    fabric.crash(0)
    await fabric.advance(60_000)
    await fabric.start(0)
    expect(
      await fabric.until(() => fabric.node(0).snapshot().fabric?.peers.links.peers === 1, 1_000),
    ).toBe(true)
  })
})

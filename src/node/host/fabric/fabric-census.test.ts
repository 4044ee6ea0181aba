import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { labelsOf } from '../../../core/telemetry/index.ts'
import { createFabricCensus } from './fabric-census.ts'

type FabricParts = Parameters<typeof createFabricCensus>[2]

interface Known {
  readonly name: string
  readonly version?: string
  /** Seconds since the node started. */
  readonly up?: number
  readonly isGone?: boolean
  /**
   * Seconds since the last sign of life from a node that has no link. If omitted, the node is
   * linked.
   */
  readonly silent?: number
}

async function censusOf(nodeId: string, nodes: Readonly<Record<string, Known>>, upSeconds = 0) {
  const env = createVirtualEnv({ seed: 1 })
  const { clock } = env
  const fabric = {
    catalog: {
      functionsNamed: () =>
        Object.entries(nodes).map(([node_id, { name, version = '1.3.0' }]) => ({
          node_id,
          tags: labelsOf(name, version),
        })),
      reportOf: (id: string) => ({ epoch: (clock.wall() - (nodes[id]?.up ?? 0)) * 1000 }),
      isVersioned: () => true,
      beatAgeMs: (id: string) => (nodes[id]?.silent ?? 0) * 1_000,
    },
    membership: { stateOf: (id: string) => (nodes[id]?.isGone === true ? 'failed' : 'alive') },
    peers: {
      departures: { isDeparted: () => false },
      sender: { isConnected: (id: string) => nodes[id]?.silent === undefined },
      statusOf: () => undefined,
    },
  } as unknown as FabricParts
  const census = createFabricCensus({ clock }, nodeId, fabric)
  await env.advance(upSeconds * 1_000)
  return { now: clock.wall(), ...census() }
}

describe('a census of the fabric', () => {
  it("lists the nodes that share this node's name, unless they are down or were not named explicitly", async () => {
    const nodes = {
      a: { name: 'shop' },
      b: { name: 'shop' },
      c: { name: 'shop', isGone: true },
      d: { name: 'depot' },
      e: { name: '' },
      f: { name: '' },
    }
    expect((await censusOf('a', nodes)).namesakes).toMatchObject({ name: 'shop', nodes: ['b'] })
    expect(await censusOf('d', nodes)).not.toHaveProperty('namesakes')
    expect(await censusOf('e', nodes)).not.toHaveProperty('namesakes')
  })

  it('distinguishes a node of the same name that was alive after this one started from the one that it replaced', async () => {
    const name = 'shop'
    const beside = await censusOf('a', { a: { name }, b: { name } }, 5)
    expect(beside.namesakes).toMatchObject({ since: beside.now - 5, answered_at: beside.now })
    const after = await censusOf('a', { a: { name }, b: { name, silent: 6 } }, 5)
    expect(after.namesakes).not.toHaveProperty('answered_at')
  })

  it('lists the releases on one node only, with the time since the newest release appeared', async () => {
    const nodes = {
      a: { name: 'a', version: '1.2.0', up: 900 },
      b: { name: 'b', version: '1.3.0', up: 60 },
      c: { name: 'c', version: '1.3.0', up: 300 },
    }
    const { now, releases } = await censusOf('a', nodes)
    expect(releases?.nodes).toEqual({ '1.2.0': ['a'], '1.3.0': ['b', 'c'] })
    expect(releases?.since).toBeCloseTo(now - 300)
    expect(await censusOf('b', nodes)).not.toHaveProperty('releases')
    expect(await censusOf('a', { ...nodes, a: { name: 'a' } })).not.toHaveProperty('releases')
  })
})

/** Tests cache events across complete nodes, in virtual time. */
import { describe, expect, it } from 'vitest'
import { createTestFabric } from '../../src/testing.ts'

const settings = { gossipInterval: 0.5, enableDefaultCache: true, cacheCapacityMb: 8 }

describe('cache events in a fabric', () => {
  it('reach the subscribers on all nodes once, whichever node decides on the entry', async () => {
    const cacheMembers = [0, 1, 2].map((index) => `ws://n${index}:7000`)
    using fabric = await createTestFabric({
      nodes: 3,
      seed: 1,
      settings: { ...settings, cacheMembers },
    })
    const received: string[] = []
    fabric.node(2).subscribe(['shop.changed'], ({ text }) => {
      const { payload } = JSON.parse(text)
      received.push(`${payload.event_type} ${payload.cache_key.identifier} ${payload.new_value}`)
    })
    for (const index of [0, 1, 2])
      fabric.node(index).cache?.notify('shop', { topic: 'shop.changed' })
    await fabric.until(() => fabric.converged(), 10_000)
    await fabric.advance(2_000)
    const { cache } = fabric.node(0)
    const client = await fabric.client(1)
    for (const identifier of ['a', 'b', 'c', 'd']) {
      await fabric.settle(
        Promise.resolve(
          cache?.put({ namespace: 'shop', identifier }, 1, { consistency: 'strong' }),
        ),
      )
    }
    await fabric.settle(Promise.resolve(cache?.fetch('shop:e', () => 2)))
    await fabric.settle(client.cache.put('shop:f', 3))
    await fabric.settle(client.cache.put('shop:g', 4, { consistency: 'strong' }))
    await fabric.advance(1_000)
    expect(received.sort()).toEqual(
      ['a 1', 'b 1', 'c 1', 'd 1', 'e 2', 'f 3', 'g 4'].map((text) => `cache_put ${text}`),
    )
  })

  it('invalidate entries in other clusters if those clusters allow it', async () => {
    const inClusters = (index: number) => ({
      ...settings,
      clusterId: `c${index}`,
      federationConfig: { federationMode: 'permissive_bridging' } as const,
    })
    using fabric = await createTestFabric({ nodes: 2, seed: 1, settings: inClusters })
    await fabric.advance(5_000)
    const { cache } = fabric.node(0)
    const read = () => fabric.settle(Promise.resolve(cache?.get('shop:fig')))
    await fabric.settle(Promise.resolve(cache?.put('shop:fig', 1)))
    fabric.node(1).publish('cache.invalidation.key.shop', {
      source_cluster: 'c0',
      cache_key: { namespace: 'shop', identifier: 'fig' },
    })
    await fabric.advance(1_000)
    expect(await read()).toBe(1)
    fabric.node(1).publish('cache.invalidation.key.shop', {
      source_cluster: 'c1',
      cache_key: { namespace: 'shop', identifier: 'fig' },
    })
    await fabric.advance(1_000)
    expect(await read()).toBeUndefined()
  })
})

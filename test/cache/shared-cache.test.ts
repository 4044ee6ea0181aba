/** Tests the cache on complete nodes with their own links and catalog, in virtual time. */
import { describe, expect, it } from 'vitest'
import type { NodeCache } from '../../src/cache/server/index.ts'
import { createTestFabric } from '../../src/testing.ts'

const key = { namespace: 'quotes', identifier: 'eurusd' }
const settings = { gossipInterval: 0.5, enableDefaultCache: true, cacheCapacityMb: 8 }

describe('the caches of a fabric', () => {
  it('find one another, and all show a change that is made in one', async () => {
    using fabric = await createTestFabric({ nodes: 4, seed: 1, settings })
    await fabric.until(() => fabric.converged(), 10_000)
    const caches = [0, 1, 2, 3].map((index) => fabric.node(index).cache)
    const readAll = () => fabric.settle(Promise.all(caches.map((cache) => cache?.get(key))))
    await fabric.settle(Promise.resolve(caches[1]?.put(key, { bid: 1 })))
    await fabric.advance(100)
    expect(await readAll()).toEqual(Array(4).fill({ bid: 1 }))
    await fabric.settle(Promise.resolve(caches[3]?.put(key, { bid: 2 })))
    await fabric.advance(100)
    expect(await readAll()).toEqual(Array(4).fill({ bid: 2 }))
    await fabric.settle(Promise.resolve(caches[0]?.delete(key)))
    await fabric.advance(100)
    expect(await readAll()).toEqual(Array(4).fill(undefined))
  })

  it('have a single node decide each strong operation', async () => {
    const cacheMembers = [0, 1, 2].map((index) => `ws://n${index}:7000`)
    using fabric = await createTestFabric({
      nodes: 3,
      seed: 1,
      settings: { ...settings, cacheMembers },
    })
    await fabric.until(() => fabric.converged(), 10_000)
    const strong = { consistency: 'strong' } as const
    const identifiers = ['a', 'b', 'c', 'd', 'e', 'f']
    const onEach = <T>(work: (cache: NodeCache, identifier: string, index: number) => Promise<T>) =>
      fabric.settle(
        Promise.all(
          identifiers.map((identifier, i) =>
            work(fabric.node(i % 3).cache as NodeCache, identifier, i),
          ),
        ),
      )
    await onEach((cache, identifier, i) => cache.put({ ...key, identifier }, i, strong))
    await onEach((cache, identifier, i) => cache.put({ ...key, identifier }, i + 1, strong))
    expect(await onEach((cache, identifier) => cache.get({ ...key, identifier }, strong))).toEqual([
      1, 2, 3, 4, 5, 6,
    ])
    const client = await fabric.client(1)
    const read = client.cache.get({ ...key, identifier: 'a' }, { consistency: 'strong' })
    expect(await fabric.settle(read)).toBe(1)
  })

  it('share nothing with other clusters unless the settings say so', async () => {
    const inClusters = (enableCacheFederation: boolean) => (index: number) => ({
      ...settings,
      enableCacheFederation,
      clusterId: `c${index}`,
      federationConfig: { federationMode: 'permissive_bridging' } as const,
    })
    for (const isShared of [false, true]) {
      using fabric = await createTestFabric({ nodes: 2, seed: 1, settings: inClusters(isShared) })
      await fabric.advance(5_000)
      await fabric.settle(Promise.resolve(fabric.node(0).cache?.put(key, 1)))
      await fabric.advance(100)
      expect(await fabric.settle(Promise.resolve(fabric.node(1).cache?.get(key)))).toBe(
        isShared ? 1 : undefined,
      )
    }
  })
})

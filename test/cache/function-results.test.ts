/**
 * Tests `register(name, run, { cache })`, which caches the results of a function for all callers.
 */
import { describe, expect, it } from 'vitest'
import { type Call, createNode, type Node } from '../../src/index.ts'
import { createSocketFabric } from '../../src/testing.ts'

describe('a function with cached results', () => {
  it('runs once for equal arguments, however they are passed and whichever node runs it', async () => {
    const runs: string[] = []
    const price = (item: string, options: unknown = null) => {
      runs.push(item)
      return { item, options, run: runs.length }
    }
    const prepare = (node: Node) =>
      node.register('price', price, {
        cache: { ttlSeconds: 60, tags: (item: string) => [`item-${item}`] },
      })
    await using fabric = await createSocketFabric({
      nodes: 2,
      settings: { enableDefaultCache: true, cacheCapacityMb: 8 },
      prepare,
    })
    await fabric.agreement()
    const [one, other] = [fabric.node(0), fabric.node(1)]

    const first = await one.call('price', 'pear', { b: 1, a: 2 })
    expect(
      await one.callWith({ kwargs: { options: { a: 2, b: 1 }, item: 'pear' } }, 'price'),
    ).toEqual(first)
    expect(await other.call('price', 'pear', { a: 2, b: 1 })).toEqual(first)
    expect(await one.call('price', 'pear', { a: 2, b: 2 })).toMatchObject({ run: 2 })
    expect(await one.call('price', 'plum')).toMatchObject({ run: 3 })

    expect(await one.cache?.invalidate('tag=item-pear')).toBeGreaterThan(0)
    await one.call('price', 'plum')
    expect(runs).toEqual(['pear', 'pear', 'plum'])
  })

  it('authorizes the caller before the cache lookup, and requires a cache key if the result can depend on the caller', async () => {
    const node = await createNode({
      host: '127.0.0.1',
      port: 0,
      monitoringEnabled: false,
      logLevel: 'CRITICAL',
      enableDefaultCache: true,
      cacheCapacityMb: 8,
    })
    let isOpen = true
    let runs = 0
    node.register(
      'greeting',
      (call: Call, name: string) => `${++runs}: ${name} from ${call.caller.viewerCluster}`,
      {
        withCall: true,
        authorize: () => isOpen,
        cache: { key: (call: Call, name: string) => [call.caller.viewerCluster, name] },
      },
    )
    await node.start()
    try {
      expect([
        await node.call('greeting', 'Ada'),
        await node.call('greeting', 'Ada'),
        runs,
      ]).toEqual([
        `1: Ada from ${node.settings.clusterId}`,
        `1: Ada from ${node.settings.clusterId}`,
        1,
      ])
      isOpen = false
      await expect(node.call('greeting', 'Ada')).rejects.toMatchObject({ rpcCode: 403 })

      const seesCaller = () =>
        node.register('who', (call: Call) => call.caller.remote, { withCall: true, cache: {} })
      expect(seesCaller).toThrow('let cache.key(call, …) return what it depends on')
      const misspelt = () => node.register('what', () => 1, { cache: { ttl: 5 } as object })
      expect(misspelt).toThrow("the cache of function 'what' has no option 'ttl'")
    } finally {
      await node.stop()
    }
  })

  it('needs a node with a cache', async () => {
    const node = await createNode({
      host: '127.0.0.1',
      port: 0,
      monitoringEnabled: false,
      logLevel: 'CRITICAL',
    })
    expect(() => node.register('price', () => 1, { cache: { ttlSeconds: 5 } })).toThrow(
      'set enable_default_cache',
    )
    await node.stop()
  })
})

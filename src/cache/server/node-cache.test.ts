import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../core/base/index.ts'
import { MemoryCopies } from './copies/memory-copies.ts'
import { CacheInputError } from './errors.ts'
import { keyFromData, keyText } from './keys.ts'
import { CacheLevels } from './levels.ts'
import { Fetching } from './loading/fetch.ts'
import { createNodeCache } from './node-cache.ts'

function created() {
  const env = createVirtualEnv({ seed: 1 })
  const nodeId = () => 'ws://a:1'
  const copies = new MemoryCopies(env, 1_000)
  const levels = new CacheLevels({ env, nodeId, copies, others: () => undefined })
  return {
    env,
    cache: createNodeCache(
      levels,
      'oak',
      new Fetching({ env, clusterId: 'oak', nodeId, copies, levels, others: () => undefined }),
    ),
  }
}
const key = { namespace: 'quotes', identifier: 'eurusd' }

describe('the cache of a node', () => {
  it('has keys that are the same in every language', () => {
    expect(keyText(keyFromData('demo.ns', { item: 'x', n: 2 }))).toBe(
      'demo.ns:332dcdf9d94885d7de660de55e5f039e:v1.0.0',
    )
  })

  it('returns what was put, until it expires, is deleted or invalidated', async () => {
    const { cache, env } = created()
    expect(await cache.get(key)).toBeUndefined()
    await cache.put(key, { bid: 1.08 }, { ttlSeconds: 60 })
    expect(await cache.entry(key)).toMatchObject({
      value: { bid: 1.08 },
      level: 'L1',
      ttlSeconds: 60,
      accesses: 1,
    })
    await env.advance(61_000)
    expect(await cache.get(key)).toBeUndefined()

    await cache.put(key, 1)
    expect([await cache.delete(key), await cache.delete(key), await cache.get(key)]).toEqual([
      true,
      false,
      undefined,
    ])
    await cache.put(key, 2)
    expect([await cache.invalidate('quotes'), await cache.get(key)]).toEqual([1, undefined])
  })

  it('refuses invalid input, and says what to do', async () => {
    const { cache } = created()
    await expect(cache.put(key, null)).rejects.toThrow(CacheInputError)
    await expect(cache.put({ namespace: '', identifier: 'x' }, 1)).rejects.toThrow(
      'the namespace of a cache key must be',
    )
    await expect(cache.put(key, 1, { ttlSeconds: 0 })).rejects.toThrow(
      "'ttlSeconds' of the cache must be a number of seconds above 0",
    )
    await expect(cache.put(key, 1, { ttl: 60 } as object)).rejects.toThrow(
      "the cache has no option 'ttl'",
    )
    await expect(cache.put(key, 'x'.repeat(2_000))).rejects.toThrow('raise cache_capacity_mb')
    expect(await cache.get(key)).toBeUndefined()
  })
})

import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { MemoryCopies } from '../copies/memory-copies.ts'
import { CacheInputError, CacheTimeoutError } from '../errors.ts'
import { CacheLevels } from '../levels.ts'
import { createNodeCache } from '../node-cache.ts'
import { Fetching, type FetchOptions } from './fetch.ts'

const key = { namespace: 'users', identifier: '17', tags: ['user-17'] }

function created() {
  const env = createVirtualEnv({ seed: 1 })
  const nodeId = () => 'ws://a:1'
  const copies = new MemoryCopies(env, 100_000)
  const levels = new CacheLevels({ env, nodeId, copies, others: () => undefined })
  const fetching = new Fetching({
    env,
    clusterId: 'oak',
    nodeId,
    copies,
    levels,
    others: () => undefined,
  })
  const cache = createNodeCache(levels, 'oak', fetching)
  let runs = 0
  /** Each load returns its sequence number after a delay. */
  const fetch = (options?: FetchOptions, takesMs = 100) =>
    cache.fetch(
      key,
      async () => {
        runs++
        const run = runs
        await new Promise<void>((resolve) => env.timers.after(takesMs, resolve))
        return run
      },
      options,
    )
  return { env, cache, fetch, fetching, runs: () => runs }
}

describe('a fetched value', () => {
  it('is loaded once for all waiting callers, and again after it expires', async () => {
    const { env, fetch, runs } = created()
    const waiting = Promise.all(Array.from({ length: 100 }, () => fetch({ ttlSeconds: 60 })))
    await env.advance(100)
    expect(new Set(await waiting)).toEqual(new Set([1]))
    await env.advance(59_000)
    expect(await fetch({ ttlSeconds: 60 })).toBe(1)
    await env.advance(2_000)
    const again = fetch({ ttlSeconds: 60 })
    await env.advance(100)
    expect([await again, runs()]).toEqual([2, 2])
  })

  it('is still returned for a while when it is stale, and refreshed in the background', async () => {
    const { env, fetch, runs } = created()
    const options = { ttlSeconds: 60, staleSeconds: 30 }
    const first = fetch(options)
    await env.advance(100)
    await first
    await env.advance(61_000)
    expect([await fetch(options), await fetch(options)]).toEqual([1, 1])
    await env.advance(100)
    expect([await fetch(options), runs()]).toEqual([2, 2])
    await env.advance(91_000)
    const late = fetch(options)
    await env.advance(100)
    expect(await late).toBe(3)
  })

  it('that does not exist is cached as missing for a shorter time', async () => {
    const { cache, env } = created()
    let runs = 0
    const fetch = () =>
      cache.fetch(
        key,
        () => {
          runs++
        },
        { ttlSeconds: 60, missSeconds: 5 },
      )
    expect([await fetch(), await fetch(), await cache.get(key), runs]).toEqual([
      undefined,
      undefined,
      undefined,
      1,
    ])
    await env.advance(6_000)
    await fetch()
    expect(runs).toBe(2)
  })

  it('that cannot be loaded fails for all waiting callers, and the next caller tries again', async () => {
    const { cache } = created()
    let runs = 0
    const fetch = () =>
      cache.fetch(key, async () => {
        runs++
        if (runs === 1) throw new TypeError('the database is away')
        return runs
      })
    const failures = await Promise.allSettled([fetch(), fetch()])
    expect(failures.map((each) => each.status === 'rejected' && String(each.reason))).toEqual(
      Array(2).fill('TypeError: the database is away'),
    )
    expect(await fetch()).toBe(2)
  })

  it('is invalidated by its tag, even while it is loading', async () => {
    const { cache, env, fetch } = created()
    const first = fetch()
    await env.advance(100)
    await first
    expect(await cache.invalidate('tag=user-17')).toBe(1)
    const second = fetch()
    await env.advance(50)
    await cache.invalidate('tag=user-17')
    await env.advance(50)
    expect(await second).toBe(2)
    expect(await cache.get(key)).toBeUndefined()
  })

  it('is superseded by a write or deletion that happens while it is loading', async () => {
    const { cache, env, fetch } = created()
    const first = fetch()
    await env.advance(50)
    await cache.put(key, 'written')
    await env.advance(50)
    expect([await first, await cache.get(key)]).toEqual(['written', 'written'])
    await cache.delete(key)
    const second = fetch()
    await env.advance(50)
    await cache.delete(key)
    await env.advance(50)
    expect([await second, await cache.get(key)]).toEqual([2, undefined])
  })

  it.each<[string, (cache: ReturnType<typeof created>['cache']) => Promise<unknown>]>([
    ['deleted', (cache) => cache.delete(key)],
    ['invalidated', (cache) => cache.invalidate('users:*')],
    [
      'invalidated on this node only',
      (cache) => cache.invalidate('users', { consistency: 'weak' }),
    ],
  ])('is loaded again for a caller that arrives after it was %s', async (_how, remove) => {
    const { cache, env, fetch } = created()
    for (const [early, late] of [
      [1, 2],
      [3, 4],
    ]) {
      // In the second pass, a stale value is being refreshed.
      const options = { ttlSeconds: 60, staleSeconds: 600 }
      const before = fetch(options)
      await env.advance(50)
      await remove(cache)
      const after = fetch(options)
      await env.advance(50)
      expect(await before).toBe(early === 1 ? 1 : 2)
      const joined = fetch(options)
      await env.advance(50)
      expect([await after, await joined, await cache.get(key)]).toEqual([late, late, late])
      await env.advance(61_000)
    }
  })

  it('keeps no caller waiting beyond its deadline, and a hanging load is replaced by the next', async () => {
    const { env, fetch, runs } = created()
    const waiting = Promise.allSettled([fetch({ timeoutMs: 1_000 }, 3_600_000)])
    await env.advance(1_000)
    expect(await waiting).toMatchObject([{ reason: expect.any(CacheTimeoutError) }])
    await env.advance(60_000)
    const next = fetch({ timeoutMs: 1_000 })
    await env.advance(1_000)
    expect([await next, runs()]).toEqual([2, 2])
  })

  it('does not keep the process alive after the node has stopped', async () => {
    const { env, fetch, fetching } = created()
    const loaded = fetch()
    await env.advance(100)
    await loaded
    fetching.drain()
    fetching.stop()
    expect(env.pendingTimers).toBe(0)
  })

  it('requires valid options', async () => {
    const { fetch } = created()
    await expect(fetch({ ttlSeconds: 0 })).rejects.toThrow(CacheInputError)
    await expect(fetch({ ttlSecond: 5 } as FetchOptions)).rejects.toThrow(
      "fetch has no option 'ttlSecond'",
    )
  })
})

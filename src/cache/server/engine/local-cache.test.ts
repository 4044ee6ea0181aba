import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { sampled } from '../../../../test/support/sampled.ts'
import { LocalCache, type LocalCacheOptions } from './local-cache.ts'

let nowMs = 0
const clock = { monotonic: () => nowMs, wall: () => nowMs / 1000 }
const cacheOf = (options: Omit<LocalCacheOptions<unknown>, 'clock'>) =>
  new LocalCache<unknown>({ clock, ...options })
const keysOf = (cache: LocalCache<unknown>): string[] => Array.from(cache.entries(), ([key]) => key)

describe('local cache', () => {
  it('keeps the most recent entries, within its byte limit', () => {
    const cache = cacheOf({ policy: 'lru', entriesMax: 5 })
    for (let n = 0; n < 7; n++) cache.put(`k${n}`, n)
    expect(keysOf(cache).sort()).toEqual(['k2', 'k3', 'k4', 'k5', 'k6'])

    const small = cacheOf({ policy: 'lru', bytesMax: 700 })
    for (let n = 0; n < 10; n++) small.put(`k${n}`, n, { sizeBytes: 100 })
    expect([small.size, small.bytes]).toEqual([7, 700])
  })

  it('removes the direct and indirect dependents of an entry, and keeps the entry itself', () => {
    const cache = cacheOf({ entriesMax: 10 })
    cache.put('base', 1)
    cache.put('d1', 2, { dependencies: ['base'] })
    cache.put('d2', 3, { dependencies: ['d1'] })
    cache.put('other', 4, { dependencies: ['elsewhere'] })
    expect([cache.invalidateDependents('base'), keysOf(cache)]).toEqual([2, ['base', 'other']])
    expect([
      cache.invalidateDependents('base'),
      cache.invalidateDependents('elsewhere'),
      cache.size,
    ]).toEqual([0, 1, 1])
  })

  it.each([
    ['lru', ['a', 'c']],
    ['cost_based', ['b', 'c']],
  ] as const)('%s evicts the expected entry', (policy, left) => {
    const cache = cacheOf({ policy, entriesMax: 2 })
    // Entry a is used last, and others depend on it. Entry b is read most often, lives longest and
    // costs most.
    cache.put('a', 1, { ttlSeconds: 10, costMs: 1 })
    cache.put('b', 2, { costMs: 1000, dependencies: ['a'] })
    for (const key of ['b', 'b', 'a']) cache.get(key)
    cache.put('c', 3, { ttlSeconds: 20, costMs: 1 })
    expect(keysOf(cache).sort()).toEqual(left)
  })

  it('returns no expired entry, and removes a limited number of them at a time', () => {
    const removed: string[] = []
    const cache = cacheOf({
      entriesMax: 100,
      onRemoved: (key, reason) => removed.push(`${key} ${reason}`),
    })
    for (let n = 0; n < 10; n++) cache.put(`k${n}`, n, { ttlSeconds: 1 + n })
    nowMs += 5_500
    expect([cache.get('k0'), cache.peek('k1'), cache.get('k5')]).toEqual([undefined, undefined, 5])
    expect(keysOf(cache)).toEqual(['k5', 'k6', 'k7', 'k8', 'k9'])
    expect([cache.expire(3), cache.size, cache.expire(3)]).toEqual([3, 6, 1])
    expect(removed).toEqual(['k0 expired', 'k1 expired', 'k2 expired', 'k3 expired', 'k4 expired'])
  })

  it('refuses a value larger than its capacity, and evicts nothing for it', () => {
    const cache = cacheOf({ bytesMax: 100 })
    cache.put('a', 1, { sizeBytes: 60 })
    expect([
      cache.put('b', 2, { sizeBytes: 101 }),
      cache.put('a', 2, { sizeBytes: 101 }),
      cache.get('a'),
    ]).toEqual([false, false, 1])
    expect([cache.put('a', 3, { sizeBytes: 100 }), cache.get('a'), cache.bytes]).toEqual([
      true,
      3,
      100,
    ])
  })

  it.each(['lru', 'cost_based'] as const)(
    '%s: keeps its limits and its accounting correct under any operations',
    async (policy) => {
      const key = fc.integer({ min: 0, max: 12 }).map((n) => `k${n}`)
      const operation = fc.oneof(
        { weight: 5, arbitrary: fc.record({ what: fc.constant('get' as const), key }) },
        {
          weight: 5,
          arbitrary: fc.record({
            what: fc.constant('put' as const),
            key,
            sizeBytes: fc.nat(60),
            costMs: fc.nat(100),
            ttlSeconds: fc.option(fc.integer({ min: 1, max: 5 })),
            dependencies: fc.array(key, { maxLength: 2 }),
          }),
        },
        fc.record({ what: fc.constantFrom('delete' as const, 'invalidate' as const), key }),
        fc.record({ what: fc.constant('wait' as const), seconds: fc.nat(3) }),
      )
      await fc.assert(
        fc.property(fc.array(operation, { maxLength: 60 }), (operations) => {
          /** The entries that were put and that the cache has not reported as removed. */
          const model = new Map<string, { value: number; sizeBytes: number; until: number }>()
          const cache = cacheOf({
            policy,
            entriesMax: 6,
            bytesMax: 200,
            onRemoved: (left) => model.delete(left),
          })
          for (const [value, operation] of operations.entries()) {
            switch (operation.what) {
              case 'put': {
                const { ttlSeconds } = operation
                const until =
                  ttlSeconds === null ? Number.POSITIVE_INFINITY : nowMs + ttlSeconds * 1000
                model.set(operation.key, { value, sizeBytes: operation.sizeBytes, until })
                expect(cache.put(operation.key, value, operation)).toBe(true)
                expect(cache.peek(operation.key)).toBe(value)
                break
              }
              case 'wait':
                nowMs += operation.seconds * 1000
                break
              case 'get': {
                const known = model.get(operation.key)
                const isThere = known !== undefined && known.until >= nowMs
                expect(cache.get(operation.key)).toBe(isThere ? known.value : undefined)
                break
              }
              case 'delete':
                cache.delete(operation.key)
                break
              default:
                cache.invalidateDependents(operation.key)
            }
            expect(cache.size).toBe(model.size)
            expect(cache.size).toBeLessThanOrEqual(6)
            expect(cache.bytes).toBe(
              [...model.values()].reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
            )
            expect(cache.bytes).toBeLessThanOrEqual(200)
          }
        }),
        { numRuns: sampled(100) },
      )
    },
  )
})

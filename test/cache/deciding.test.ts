/**
 * Clients of several nodes change the same entries concurrently. Each entry has one node that
 * decides on its changes.
 */
import { describe, expect, it } from 'vitest'
import { createTestFabric } from '../../src/testing.ts'

const settings = { gossipInterval: 0.5, enableDefaultCache: true, cacheCapacityMb: 8 }
const cacheMembers = [0, 1, 2].map((index) => `ws://n${index}:7000`)
const identifiers = Array.from({ length: 12 }, (_, number) => number)

describe.each([
  ['with cache_members', { ...settings, cacheMembers }],
  ['without cache_members', settings],
])('an entry that clients of three nodes change, %s', (_name, given) => {
  it('has one winner, loses no update, and lets each client read its own writes', async () => {
    using fabric = await createTestFabric({ nodes: 3, seed: 1, settings: given })
    await fabric.until(() => fabric.converged(), 10_000)
    const caches = await Promise.all(
      [0, 1, 2].map((index) => fabric.client(index).then(({ cache }) => cache)),
    )
    const onEach = <T>(work: (cache: (typeof caches)[0], index: number) => Promise<T>) =>
      fabric.settle(Promise.all(caches.map(work)))

    for (const identifier of identifiers) {
      const won = await onEach((cache, index) => cache.putIfAbsent(`lock:${identifier}`, index))
      expect(won.filter(Boolean)).toHaveLength(1)
      const freed = await onEach((cache, index) => cache.replace(`lock:${identifier}`, index, null))
      expect(freed).toEqual(won)
    }

    const added = await onEach((cache) =>
      Promise.all(identifiers.map(() => cache.counter('visits:home').add())),
    )
    expect(new Set(added.flat()).size).toBe(caches.length * identifiers.length)
    expect(await onEach((cache) => cache.counter('visits:home').get())).toEqual([36, 36, 36])
    await onEach((cache, index) => cache.listOf('log:all').push(index))
    expect(await onEach((cache) => cache.listOf('log:all').size())).toEqual([3, 3, 3])

    // The same client makes ordinary reads and writes before and after the conditional change.
    const changed = await onEach(async (cache, index) => {
      const key = `session:${index}`
      await cache.put(key, 'old')
      await cache.get(key)
      return [await cache.replace(key, 'old', 'new'), await cache.get(key)]
    })
    expect(changed).toEqual(Array(3).fill([true, 'new']))
  })
})

describe('while the node that decides on an entry is unreachable', () => {
  const away = async (given: object) => {
    const fabric = await createTestFabric({ nodes: 3, seed: 1, settings: given })
    await fabric.until(() => fabric.converged(), 10_000)
    const { cache } = await fabric.client(0)
    const add = (identifier: number) =>
      cache
        .counter(`visits:${identifier}`)
        .add()
        .catch((error: Error) => error.message)
    const addToAll = () => fabric.settle(Promise.all(identifiers.map(add)))
    expect(await addToAll()).toEqual(identifiers.map(() => 1))
    await fabric.advance(1_000)
    fabric.crash(2)
    await fabric.advance(30_000)
    return { fabric, added: await addToAll() }
  }

  it('no other node changes the entry if cache_members lists the unreachable node', async () => {
    const { added, fabric } = await away({ ...settings, cacheMembers })
    using _ = fabric
    const refused = added.filter((one) => one !== 2)
    expect(refused).not.toHaveLength(0)
    for (const message of refused) expect(message).toContain('nothing was done')
    const { cache } = await fabric.client(1)
    const latest = `visits:${added.indexOf(2)}`
    expect(await fabric.settle(cache.get(latest, { consistency: 'strong' }))).toBe(2)
  })

  it('another node continues from the remaining copies if cache_members is not set', async () => {
    const { added, fabric } = await away(settings)
    using _ = fabric
    expect(new Set(added)).toEqual(new Set([2]))
  })
})

import { describe, expect, it } from 'vitest'
import { simulateCaches } from '../../../../test/support/simulated-caches.ts'
import { CacheHomeError } from '../errors.ts'
import { rendezvous } from './rendezvous.ts'

const key = { namespace: 'accounts', identifier: 'ada' }
const strong = { consistency: 'strong', timeoutMs: 1_000 } as const
const IDS = [0, 1, 2].map((index) => `ws://n${index}:1`)
const home = IDS.indexOf(rendezvous('accounts:ada:v1.0.0', IDS) as string)
const [other, third] = [0, 1, 2].filter((index) => index !== home) as [number, number]

/** Advances time and returns the outcome of the promise. */
async function settled<T>(
  time: { advance(ms: number): Promise<void> },
  promise: Promise<T>,
): Promise<T | Error> {
  const outcome = promise.catch((error: Error) => error)
  await time.advance(2_000)
  return outcome
}

describe('strong operations', () => {
  it("run on the key's home node, wherever they are called, and all other nodes see their writes", async () => {
    const { node, time } = simulateCaches({ nodes: 3 })
    await settled(time, node(other).cache.put(key, 1, strong))
    expect(await settled(time, node(third).cache.get(key, strong))).toBe(1)
    expect(await settled(time, node(third).cache.get(key))).toBe(1)
    expect(await settled(time, node(home).cache.delete(key, strong))).toBe(true)
    expect(await settled(time, node(other).cache.get(key, strong))).toBeUndefined()
    expect(await settled(time, node(other).cache.get(key))).toBeUndefined()
  })

  it('fail while the home node is unreachable', async () => {
    const { node, partition, time } = simulateCaches({ nodes: 3 })
    partition([home])
    const failure = await settled(time, node(other).cache.put(key, 1, strong))
    expect(failure).toBeInstanceOf(CacheHomeError)
    expect((failure as Error).message).toContain(
      `${IDS[home]}, which decides about accounts:ada:v1.0.0, did not answer`,
    )
  })

  it('find nothing after the home node restarts, instead of the copies that other nodes still have', async () => {
    const { crash, node, start, time } = simulateCaches({ nodes: 3 })
    await settled(time, node(other).cache.put(key, 'old', strong))
    crash(home)
    start(home)
    await time.advance(5_000)
    expect(await settled(time, node(home).cache.get(key))).toBe('old')
    expect(await settled(time, node(other).cache.get(key, strong))).toBeUndefined()
    await settled(time, node(other).cache.put(key, 'new', strong))
    expect(await settled(time, node(third).cache.get(key, strong))).toBe('new')
  })

  it('find nothing once the entry has been changed by another kind of operation', async () => {
    const { node, time } = simulateCaches({ nodes: 3 })
    await settled(time, node(other).cache.put(key, 1, strong))
    await settled(time, node(other).cache.put(key, 2))
    expect(await settled(time, node(third).cache.get(key, strong))).toBeUndefined()
    await settled(time, node(other).cache.put(key, 3, strong))
    await settled(time, node(third).cache.invalidate('accounts:*'))
    expect(await settled(time, node(third).cache.get(key, strong))).toBeUndefined()
  })

  it('are refused between nodes whose member lists differ, and if there is no member list', async () => {
    const differing = simulateCaches({
      nodes: 3,
      members: (index) => (index === home ? IDS.slice(0, 2) : IDS),
    })
    const refusal = await settled(differing.time, differing.node(other).cache.get(key, strong))
    expect((refusal as Error).message).toMatch(
      /^cache_members differ: .*Set the same list on all nodes$/,
    )
    const without = simulateCaches({ nodes: 1, members: () => [] })
    await expect(without.node(0).cache.get(key, strong)).rejects.toThrow(
      'strong operations need the setting cache_members',
    )
  })
})

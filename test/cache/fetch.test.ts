/** A missing value is loaded only once for the whole cluster. */
import { describe, expect, it } from 'vitest'
import type { NodeCache } from '../../src/cache/server/index.ts'
import { rendezvous } from '../../src/cache/server/strong/rendezvous.ts'
import { createSocketFabric, createTestFabric, waitUntil } from '../../src/testing.ts'

const NODES = 10
const CALLERS = 1_000

describe('a missing value that 1,000 callers on ten nodes ask for', () => {
  it('is loaded once, and once more when the node that loads it is killed', async () => {
    using fabric = await createTestFabric({
      nodes: NODES,
      seed: 1,
      settings: { enableDefaultCache: true, cacheCapacityMb: 8 },
    })
    expect(await fabric.until(() => fabric.converged(), 60_000)).toBe(true)
    const cache = (index: number) => fabric.node(index).cache as NodeCache

    /** Makes all callers fetch the value, starting with those on node `first`. */
    function asked(identifier: string, first: number) {
      const loaders: number[] = []
      const released = Promise.withResolvers<void>()
      const ask = async (index: number) => ({
        index,
        value: await cache(index)
          .fetch({ namespace: 'prices', identifier }, async () => {
            loaders.push(index)
            await released.promise
            return { from: index }
          })
          .catch((error: Error) => error.name),
      })
      const answers = [
        first,
        ...Array.from(
          { length: CALLERS - 1 },
          (_, caller) => fabric.live[caller % fabric.live.length] as number,
        ),
      ].map(ask)
      return { loaders, release: released.resolve, answers: Promise.all(answers) }
    }

    const all = asked('a', 0)
    expect(await fabric.until(() => all.loaders.length > 0, 60_000)).toBe(true)
    all.release()
    expect(
      new Set((await fabric.settle(all.answers)).map(({ value }) => JSON.stringify(value))),
    ).toEqual(new Set([`{"from":${all.loaders[0]}}`]))
    expect(all.loaders).toHaveLength(1)

    const home = (identifier: string) =>
      fabric.live.find((index) => fabric.url(index) === homeOf(identifier)) as number
    const homeOf = (identifier: string) =>
      rendezvous(
        `prices:${identifier}:v1.0.0`,
        fabric.live.map((index) => fabric.url(index)),
      )
    // First the node that coordinates the key is the loader, and then another node is.
    for (const [identifier, isFirst] of [
      ['b', (index: number) => index === home('b')],
      ['c', (index: number) => index !== home('c')],
    ] as const) {
      const again = asked(identifier, fabric.live.find(isFirst) as number)
      expect(await fabric.until(() => again.loaders.length > 0, 60_000)).toBe(true)
      const [killed] = again.loaders as [number]
      fabric.crash(killed)
      expect(await fabric.until(() => again.loaders.length > 1, 60_000)).toBe(true)
      again.release()
      const values = (await fabric.settle(again.answers))
        .filter(({ index }) => index !== killed)
        .map(({ value }) => JSON.stringify(value))
      expect(new Set(values)).toEqual(new Set([`{"from":${again.loaders[1]}}`]))
      expect(again.loaders).toHaveLength(2)
    }
  })

  it('is not cached if another node invalidates it while it is being loaded', async () => {
    await using fabric = await createSocketFabric({
      nodes: 2,
      settings: { enableDefaultCache: true, cacheCapacityMb: 8 },
    })
    await fabric.agreement()
    const [one, other] = [fabric.node(0).cache, fabric.node(1).cache] as [NodeCache, NodeCache]
    const key = { namespace: 'users', identifier: '17', tags: ['team'] }
    const released = Promise.withResolvers<string>()
    let isLoading = false
    const value = one.fetch(key, () => {
      isLoading = true
      return released.promise
    })
    await waitUntil('it is being loaded', () => isLoading)
    await one.put({ ...key, identifier: '18' }, 'a sign')
    const writtenMs = Date.now()
    await waitUntil('what comes now is later, also by the clock', () => Date.now() > writtenMs)
    await other.invalidate('tag=team')
    await waitUntil(
      'the first node has heard',
      async () => (await one.get('users:18', { consistency: 'weak' })) === undefined,
    )
    released.resolve('read before')
    expect(await value).toBe('read before')
    expect(await one.get(key)).toBeUndefined()
  })
})

describe('a value that changes at one node while another one loads it', () => {
  it('is loaded again for later callers, and the old value is never cached', async () => {
    using fabric = await createTestFabric({
      nodes: 3,
      seed: 1,
      settings: { gossipInterval: 0.5, enableDefaultCache: true, cacheCapacityMb: 8 },
    })
    await fabric.until(() => fabric.converged(), 10_000)
    const cache = (index: number) => fabric.node(index).cache as NodeCache
    const removals: readonly ((identifier: string) => Promise<unknown>)[] = [
      (identifier: string) => cache(1).delete({ namespace: 'users', identifier }),
      (identifier: string) => cache(1).invalidate(`users:${identifier}*`),
    ]
    for (const remove of removals) {
      for (const identifier of ['a', 'b', 'c', 'd']) {
        const key = { namespace: 'users', identifier: `${identifier}${removals.indexOf(remove)}` }
        let record = 'old'
        const ends: (() => void)[] = []
        const load = async () => {
          const read = record
          await new Promise<void>((end) => ends.push(end))
          return read
        }
        const early = cache(0).fetch(key, load)
        await fabric.advance(500)
        record = 'new'
        await fabric.settle(remove(key.identifier))
        const late = cache(1).fetch(key, load)
        // The first load finishes before its node learns of the change.
        ends[0]?.()
        expect(await fabric.settle(early)).toBe('old')
        await fabric.advance(200)
        expect(await fabric.settle(cache(0).get(key))).toBeUndefined()
        const other = cache(2).fetch(key, load)
        await fabric.advance(200)
        for (const end of ends) end()
        expect(await fabric.settle(Promise.all([late, other]))).toEqual(['new', 'new'])
        expect(ends).toHaveLength(2)
      }
    }
  })
})

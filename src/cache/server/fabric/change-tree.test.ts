import { describe, expect, it } from 'vitest'
import { simulateCaches } from '../../../../test/support/simulated-caches.ts'
import { cachePayloads } from '../../wire/index.ts'
import { partsQuestion } from './change-tree.ts'

const ENTRIES = 2_000
const keyOf = (number: number) => ({ namespace: 'users', identifier: `${number}` })

describe('nodes that compare their changes', () => {
  it('exchange one hash if nothing differs, and a few kilobytes for one differing entry among thousands', async () => {
    const { heal, node, partition, sent, time } = simulateCaches({ nodes: 2, bytesMax: 2 ** 23 })
    /** Returns the sizes of all comparisons since the last call. */
    const bytesOf = () => {
      const payloads = sent
        .splice(0)
        .flatMap(({ payload }) => (payload.kind.startsWith('cache_digest') ? [payload] : []))
      return payloads.map((payload) => cachePayloads.encode(payload).text.length)
    }
    for (let number = 0; number < ENTRIES; number++)
      await node(number % 2).cache.put(keyOf(number), number)
    await time.advance(5_000)
    bytesOf()
    await time.advance(180_000)
    expect(Math.max(...bytesOf())).toBeLessThan(300)
    partition([0], [1])
    await time.advance(6_000)
    await node(0).cache.put(keyOf(17), 'new')
    heal()
    await time.advance(70_000)
    expect(bytesOf().reduce((sum, bytes) => sum + bytes)).toBeLessThan(20_000)
    expect(node(1).replication.changedAt({ ...keyOf(17), version: 'v1.0.0', tags: [] })).toBe(
      node(0).copies.peek('users:17:v1.0.0')?.writtenAt,
    )
  })

  it.each([true, false])(
    'converge after each wrote thousands of entries while partitioned (roots are compared: %s)',
    async (comparesRoots) => {
      const { heal, node, partition, time } = simulateCaches({
        nodes: 2,
        bytesMax: 2 ** 23,
        comparesRoots,
      })
      partition([0], [1])
      await time.advance(6_000)
      for (let number = 0; number < ENTRIES; number++) {
        await node(number % 2).cache.put(keyOf(number), number)
        if (number % 3 === 0) await node((number + 1) % 2).cache.put(keyOf(number), 'other')
        if (number % 100 === 0) await time.advance(2_000)
      }
      heal()
      await time.advance(130_000)
      const changedAt = (index: number) =>
        Array.from({ length: ENTRIES }, (_, number) =>
          node(index).replication.changedAt({ ...keyOf(number), version: 'v1.0.0', tags: [] }),
        )
      expect(changedAt(0)).toEqual(changedAt(1))
      expect(changedAt(0)).not.toContain(undefined)
    },
  )

  it('ask for the newest changes first if the differences do not fit into one request', () => {
    const sums = { 1: 'a', 2: 'a', 3: 'a', 4: 'a' }
    const changes = {
      sums: () => ({ from_slot: 0, to_slot: 9, sums: { ...sums, 4: 'b', 3: 'b', 2: 'b' } }),
      parts: () => new Array<string>(1_500).fill(''),
    }
    const question = partsQuestion(changes, { from_slot: 0, to_slot: 9, sums })
    expect([Object.keys(question?.parts ?? {}), question?.rest]).toEqual([['3', '4'], 2])
    expect(partsQuestion(changes, changes.sums())).toBeUndefined()
  })
})

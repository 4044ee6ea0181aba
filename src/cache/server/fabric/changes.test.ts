import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { cacheKeyOf, keyText } from '../keys.ts'
import { Changes } from './changes.ts'

const ADA = 'ws://ada:1'
const SLOT_MS = 10_000

describe('recorded changes', () => {
  it('show other nodes that an entry was rewritten since their last comparison', () => {
    const { clock } = createVirtualEnv({ seed: 1 })
    const changes = new Changes(clock)
    const key = cacheKeyOf('n:a')
    changes.note({
      key,
      invalidation_pattern: '',
      deleted: false,
      timestamp: clock.wall(),
      source_node: ADA,
    })
    const compared = changes.sums()
    expect(changes.differences(compared).changes).toEqual([])
    const timestamp = changes.renew(keyText(key), ADA, clock.wall())
    expect(timestamp).toBeGreaterThan(clock.wall())
    expect(changes.differences(compared).changes).toMatchObject([{ key, timestamp }])
  })

  it('are evicted, oldest first, when their keys take too much memory', async () => {
    const { advance, clock } = createVirtualEnv({ seed: 1 })
    const changes = new Changes(clock)
    const names = Array.from({ length: 50 }, (_, number) => `${number}`.padEnd(2 ** 20, 'x'))
    for (const identifier of names) {
      const key = cacheKeyOf({ namespace: 'n', identifier })
      changes.note({
        key,
        invalidation_pattern: '',
        deleted: false,
        timestamp: clock.wall(),
        source_node: ADA,
      })
      await advance(SLOT_MS)
    }
    const isKnown = names.map(
      (identifier) => changes.changedAt(cacheKeyOf({ namespace: 'n', identifier })) !== undefined,
    )
    expect(isKnown.lastIndexOf(false)).toBe(names.length - changes.size - 1)
    expect(changes.size).toBeGreaterThan(20)
    expect(changes.size).toBeLessThan(40)
  })

  it('are limited in number however fast entries are written, and the latest are compared', async () => {
    const { advance, clock } = createVirtualEnv({ seed: 1 })
    const changes = new Changes(clock)
    const write = (number: number) => {
      const key = cacheKeyOf(`n:${number}`)
      changes.note({
        key,
        invalidation_pattern: '',
        deleted: false,
        timestamp: clock.wall(),
        source_node: ADA,
      })
    }
    for (let number = 0; number < 80_000; number++) write(number)
    expect(changes.size).toBeLessThanOrEqual(50_000)
    await advance(SLOT_MS)
    for (let number = 0; number < 40_000; number++) write(number)
    expect(changes.size).toBeLessThanOrEqual(50_000)
    expect(changes.coveredSeconds).toBe(SLOT_MS / 1000)
    const { from_slot, to_slot } = changes.sums()
    expect(changes.differences({ from_slot, to_slot, sums: {} }).changes).toHaveLength(40_000)
  })

  it('are discarded once they are too old to be compared', async () => {
    const { advance, clock } = createVirtualEnv({ seed: 1 })
    const changes = new Changes(clock)
    const key = cacheKeyOf('n:a')
    changes.note({
      key,
      invalidation_pattern: '',
      deleted: true,
      timestamp: clock.wall(),
      source_node: ADA,
    })
    await advance(1_700_000)
    changes.sums()
    expect(changes.latest(keyText(key))).toMatchObject({ deleted: true })
    await advance(200_000)
    changes.sums()
    expect([changes.latest(keyText(key)), changes.changedAt(key), changes.size]).toEqual([
      undefined,
      undefined,
      0,
    ])
  })

  it('give the same checksums on nodes that received them in a different order', () => {
    const { clock } = createVirtualEnv({ seed: 1 })
    const [here, there] = [new Changes(clock, 1), new Changes(clock, 2)]
    const at = clock.wall()
    const all = Array.from({ length: 300 }, (_, number) => ({
      key: cacheKeyOf({
        namespace: `n${number % 3}`,
        identifier: `${number % 100}`,
        tags: number % 7 === 0 ? ['t'] : [],
      }),
      invalidation_pattern: number % 10 === 0 ? `n${number}*` : '',
      deleted: number % 4 === 0,
      timestamp: at - number,
      source_node: number % 2 === 0 ? ADA : 'ws://eve:1',
    }))
    for (const change of all) here.note(change)
    for (const change of all.toReversed()) there.note(change)
    expect(here.sums()).toEqual(there.sums())
    expect(Object.keys(here.sums().sums).length).toBeGreaterThan(5)
    expect(here.differences(there.sums()).changes).toEqual([])
    const listed = here.differences({ ...there.sums(), sums: {} }).changes
    expect(listed).toContainEqual(all[0])
    expect(listed).toContainEqual(all[1])
  })
})

import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { sampled } from '../../../../test/support/sampled.ts'
import { SortedKeys } from './sorted-keys.ts'

const sorted = (keys: Iterable<string>) => [...keys].sort((a, b) => (a < b ? -1 : 1))

it('keys stay sorted after any additions and removals', async () => {
  const key = fc.integer({ min: 0, max: 2_000 }).map((number) => `key/${number}`)
  const step = fc.record({
    first: key,
    count: fc.integer({ min: 1, max: 900 }),
    isAdded: fc.boolean(),
  })
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 12 }), key, (steps, start) => {
      const keys = new SortedKeys()
      const known = new Set<string>()
      for (const { count, first, isAdded } of steps) {
        const from = Number(first.slice(4))
        for (let number = from; number < from + count; number++) {
          const next = `key/${number}`
          if (isAdded && !known.has(next)) keys.add(next)
          if (!isAdded) keys.remove(next)
          if (isAdded) known.add(next)
          else known.delete(next)
        }
      }
      expect([...keys.from('')]).toEqual(sorted(known))
      expect([...keys.from(start)]).toEqual(sorted(known).filter((each) => each >= start))
    }),
    { numRuns: sampled(60) },
  )
})

import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { SeenIds } from './seen-ids.ts'

describe('the ids that a subscription has seen', () => {
  it('are exactly the most recent ones, in whatever order they arrive', async () => {
    // The ids mostly ascend, with steps back to ids that are either still remembered or already
    // evicted.
    const steps = fc.array(fc.oneof(fc.constant(1), fc.integer({ min: -8, max: 8 })), {
      size: 'medium',
    })
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 6 }), steps, (capacity, moves) => {
        const seen = new SeenIds(capacity)
        const accepted: string[] = []
        let number = 5000
        for (const move of moves) {
          number += move
          const isNew = !accepted.slice(-capacity).includes(`${number}`)
          expect(seen.add(`${number}`)).toBe(isNew)
          if (isNew) accepted.push(`${number}`)
        }
      }),
    )
  })
})

import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { RecentIds } from './recent-ids.ts'

describe('recent ids', () => {
  it('remembers the latest ids, evicts the oldest, and stays within its capacity', () => {
    const ids = new RecentIds(10)
    const known = (to: number) =>
      Array.from({ length: to }, (_, n) => n).filter((n) => ids.has(`id${n}`))
    for (let n = 0; n < 1000; n++) {
      ids.add(`id${n}`)
      const kept = known(n + 1)
      expect(kept.length).toBeLessThanOrEqual(10)
      expect(kept.length).toBeGreaterThanOrEqual(Math.min(n + 1, 5))
      expect(kept.at(-1)).toBe(n)
    }
  })

  it('recognises exactly the ids that were added, however similar they are', async () => {
    const alike = fc.string({ unit: fc.constantFrom('\0', 'a', 'b', '\uffff'), maxLength: 4 })
    await fc.assert(
      fc.property(fc.array(alike, { maxLength: 60, size: 'max' }), (list) => {
        const ids = new RecentIds(200)
        const added = new Set()
        for (const id of list) {
          expect(ids.has(id)).toBe(added.has(id))
          ids.add(id)
          added.add(id)
        }
      }),
    )
  })
})

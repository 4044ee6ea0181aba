import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { ANSWERS_MAX } from './answers.ts'
import { mergeCells } from './cells.ts'
import { Tally } from './tally.ts'

it('keeps the number of answers exact, and the number of their kinds bounded', async () => {
  const kind = fc.oneof(fc.string(), fc.constantFrom('nil', '__proto__', '(other)'))
  await fc.assert(
    fc.property(fc.array(fc.array(kind, { maxLength: 150, size: 'max' })), (intervals) => {
      const tally = new Tally({})
      const cells = intervals.flatMap((kinds) => {
        for (const one of kinds) tally.answer(one).count++
        return tally.take() ?? []
      })
      const counts = Object.values(mergeCells(cells).answers ?? {})
      expect(counts.length).toBeLessThanOrEqual(ANSWERS_MAX + 1)
      expect(counts.reduce((sum, { count }) => sum + count, 0)).toBe(intervals.flat().length)
    }),
    { numRuns: 30 },
  )
})

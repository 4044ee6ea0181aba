import { expect, it } from 'vitest'
import { CollectionPauses } from './collection-pauses.ts'

function pausesAt(...times: number[]): CollectionPauses {
  const pauses = new CollectionPauses()
  for (const at of times) pauses.add({ at, ms: 500, isForced: at === 12 })
  return pauses
}

it('counts only the part of each pause that overlaps the work', () => {
  expect(pausesAt(10, 11, 12, 13, 14).within(11.25, 2_000)).toEqual({
    ...{ count: 3, total_ms: 1_000, longest_ms: 500, forced_ms: 500 },
    ...{ offset_ms: 0, end_ms: 2_000 },
  })
  expect(pausesAt(10, 11).within(10.5, 500)).toBeUndefined()
})

it('gives a span only the pauses that explain a tenth of it', () => {
  expect(pausesAt(10).ofSpan({ at: 10, ms: 5_000 })?.count).toBe(1)
  expect(pausesAt(10).ofSpan({ at: 10, ms: 5_001 })).toBeUndefined()
})

it('forgets the oldest pauses, and those of a clock that was ahead', () => {
  const many = pausesAt(...Array.from({ length: 10_001 }, (_, at) => at))
  expect(many.within(0, 1e8)?.count).toBe(5_001)
  expect(pausesAt(10, 90, 20).within(0, 1e8)?.count).toBe(2)
})

import { describe, expect, it } from 'vitest'
import { goodbyeBudget } from './goodbye-budget.ts'

describe('the goodbye budget', () => {
  it.each([
    // Columns: known, active and unconnected peers, then the expected dials and their concurrency.
    [0, 0, 0, 0, 2],
    [1, 0, 1, 1, 2],
    [8, 3, 5, 5, 3],
    [9, 0, 9, 3, 4],
    [9, 8, 1, 1, 4],
    [25, 16, 9, 3, 6],
    [25, 24, 1, 1, 6],
    [64, 64, 0, 0, 8],
    [400, 20, 380, 18, 8],
  ])(
    'with %d known, %d linked and %d unlinked peers is %d dials, %d at a time',
    (known, active, unconnected, temporaryDials, concurrency) => {
      expect(goodbyeBudget(known, active, unconnected)).toEqual({ temporaryDials, concurrency })
    },
  )
})

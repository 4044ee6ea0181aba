import { describe, expect, it } from 'vitest'
import { backoffMs } from './backoff.ts'

describe('backoff', () => {
  it.each([
    [0, 0],
    [1, 500],
    [2, 1000],
    [3, 2000],
    [5, 8000],
    [6, 15_000],
    [7, 15_000],
    [5000, 15_000],
  ])('after %i failures waits at least %i ms', (failures, expected) => {
    expect(backoffMs(failures, 0)).toBe(expected)
  })

  it.each([
    [0, 1000],
    [0.5, 1500],
    [0.999, 1999],
  ])(
    'jitters over the upper half of the delay: a random value of %f turns 2 s into %i ms',
    (chance, expected) => {
      expect(backoffMs(2, chance)).toBe(expected)
    },
  )
})

/** Samples of the two measures of the detectors. detectors.long.test.ts runs them at full size. */

import { expect, it } from 'vitest'
import { sampled, sampleOf } from '../../support/sampled.ts'
import { runDegradation } from './degradation-seed.ts'
import { isInTime } from './generated.ts'
import { falseProblems } from './silence.ts'

it.each(sampleOf([19, 1001, 1009, 1010, 1020]))(
  'lists a generated degradation first: seed %i',
  async (seed) => {
    const result = await runDegradation(seed)
    expect(isInTime(result)).toBe(true)
    expect(result).toMatchObject({ isScopeNamed: true, blamesUnrelatedChange: false, early: [] })
  },
)

it('reports nothing in hours of healthy traffic', () => {
  expect(falseProblems(103, sampled(5))).toEqual([])
})

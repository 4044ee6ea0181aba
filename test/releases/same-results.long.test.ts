/** Gives 5,000 generated programs to each baseline and to this release. */
import { describe, expect, it } from 'vitest'
import { seeds } from '../support/sweeps.ts'
import { BASELINES, differencesFrom } from './same-results/compare.ts'

const AT_ONCE = 100

describe.for(BASELINES)('generated programs of $version behave as they did', (baseline) => {
  it.for(seeds(5_000 / AT_ONCE))('in group %i', async (group) => {
    const numbers = Array.from({ length: AT_ONCE }, (_, at) => AT_ONCE * group + at)
    expect(await differencesFrom(baseline, numbers)).toEqual([])
  })
})

/** Generated programs and their faults, on workers whose hook awaits before and after the work. */
import { expect, it } from 'vitest'
import { sampled } from '../../support/sampled.ts'
import { seeds } from '../../support/sweeps.ts'
import { generateCase } from '../workflows/generated/cases.ts'
import { CASE_SIZE } from '../workflows/generated/explore.ts'
import { featuresOf } from '../workflows/generated/features.ts'
import { runCase } from '../workflows/generated/trial.ts'
import { simulated } from '../workflows/generated/worlds.ts'

it.for(seeds(sampled(6)))(
  'programs end as without a hook, which sees each attempt and only their errors: seed %i',
  async (seed) => {
    const given = generateCase(seed, CASE_SIZE, { features: featuresOf(seed) })
    const violations = await runCase(simulated, { ...given, hasHooks: true })
    expect(violations.map(({ message }) => message)).toEqual([])
  },
)

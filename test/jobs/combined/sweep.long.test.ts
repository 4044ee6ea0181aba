import { describe, it } from 'vitest'
import { seeds } from '../../support/sweeps.ts'
import { checkGroup, SEEDS_PER_GROUP } from './check.ts'
import { inMemory, REAL_SET_UPS } from './set-ups.ts'

describe('features that meet keep the four rules', () => {
  it.each(seeds(2_000 / SEEDS_PER_GROUP))('in memory in group %i', (group) =>
    checkGroup(inMemory, group),
  )

  for (const [name, setUp] of REAL_SET_UPS)
    it.each(seeds(200 / SEEDS_PER_GROUP))(`on ${name} in group %i`, (group) =>
      checkGroup(setUp, group),
    )
})

import { it } from 'vitest'
import { sampleOf } from '../../support/sampled.ts'
import { checkSeed } from '../workflows/generated/explore.ts'
import { simulated } from '../workflows/generated/worlds.ts'
import { encrypted } from './keys.ts'

it('encrypted programs end as the interpreter does', async () => {
  for (const seed of sampleOf([1, 2, 3, 4, 5, 6, 7, 8])) await checkSeed(encrypted(simulated), seed)
})

import { it } from 'vitest'
import { sampled } from '../../support/sampled.ts'
import { checkSeed } from '../workflows/generated/explore.ts'
import { simulated } from '../workflows/generated/worlds.ts'
import { encrypted } from './keys.ts'

it('encrypted programs end as the interpreter does', async () => {
  for (let seed = 1; seed <= sampled(8); seed++) await checkSeed(encrypted(simulated), seed)
})

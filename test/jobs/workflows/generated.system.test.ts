/** Runs the generated programs of the seeds that follow those in generated.test.ts. */
import { describe, it } from 'vitest'
import { checkSeed } from './generated/explore.ts'
import { simulated } from './generated/worlds.ts'

describe('generated programs', () => {
  it.each([1, 2, 3])('end as the interpreter does, in group %i of the seeds', async (group) => {
    for (let seed = 1; seed <= 6; seed++) await checkSeed(simulated, 6 * group + 2 + seed)
  })
})

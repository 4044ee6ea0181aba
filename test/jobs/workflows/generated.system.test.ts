/** Runs the generated programs of the seeds that follow those in generated.test.ts. */
import { describe, it } from 'vitest'
import { withBrowserWorkers } from './generated/browser-workers.ts'
import { checkSeed } from './generated/explore.ts'
import { FEATURES } from './generated/features.ts'
import { simulated } from './generated/worlds.ts'

describe('generated programs', () => {
  it.each([1, 2, 3])('end as the interpreter does, in group %i of the seeds', async (group) => {
    for (let seed = 1; seed <= 6; seed++) await checkSeed(simulated, 6 * group + 2 + seed)
  })

  it('do so on the bundle for browsers too', async () => {
    const open = await withBrowserWorkers(simulated)
    // These seeds have each feature once.
    for (let seed = 0; seed <= FEATURES.length; seed++) await checkSeed(open, seed)
    // A deploy removes `patched` while a step with an inner step waits for its retry.
    await checkSeed(open, 37_666)
  })
})

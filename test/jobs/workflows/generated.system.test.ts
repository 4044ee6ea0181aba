/** Runs the generated programs of the seeds that follow those in generated.test.ts. */
import { describe, it } from 'vitest'
import { sampleOf } from '../../support/sampled.ts'
import { withBrowserWorkers } from './generated/browser-workers.ts'
import { checkSeed } from './generated/explore.ts'
import { FEATURES } from './generated/features.ts'
import { simulated } from './generated/worlds.ts'

describe('generated programs', () => {
  const seeds = Array.from({ length: 18 }, (_, at) => 9 + at)
  it.each(sampleOf(seeds))('end as the interpreter does, with seed %i', (seed) =>
    checkSeed(simulated, seed),
  )

  it('do so on the bundle for browsers too', async () => {
    const open = await withBrowserWorkers(simulated)
    // These seeds have each feature once.
    for (const seed of sampleOf([...FEATURES.keys(), FEATURES.length])) await checkSeed(open, seed)
    // A deploy removes `patched` while a step with an inner step waits for its retry.
    await checkSeed(open, 37_666)
  })
})

import { expect, it } from 'vitest'
import { connectWith } from '../../../src/client.ts'
import { explore } from '../../../src/tools/sim/index.ts'

/**
 * This is only a sample. sweep.long.test.ts tries thousands of seeds and larger fabrics.
 * mutations.system.test.ts shows that such storms find a planted bug, and find nothing in the
 * unmodified sources.
 */
it('the explorer finds no fault with 6 nodes in 3 clusters in a storm', async () => {
  const { counters, violation } = await explore(
    { connect: (dial, options) => connectWith(dial, { ...options, raiseRemoteFailures: true }) },
    { seed: 1, stormMs: 10_000, nodes: 6, clusters: 3 },
  )
  expect(violation).toBeUndefined()
  // Finding no fault is meaningful only if the run did some work.
  expect(counters.values).toBeGreaterThan(10)
  expect(counters.delivered).toBeGreaterThan(0)
})

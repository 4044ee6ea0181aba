import { expect, it } from 'vitest'
import { sampleOf } from '../../../support/sampled.ts'
import { runChain } from './generated-chain.ts'

it.for(sampleOf([1, 2, 3, 4, 5, 6, 7, 9]))(
  'names the end of the generated chain of waits %i',
  { timeout: 120_000 },
  async (seed) => {
    const { kinds, problem, verdict } = await runChain(seed)
    expect(verdict, `${kinds}: ${problem?.summary}`).toBe('named')
  },
)

import { expect, it } from 'vitest'
import { seeds } from '../../../support/sweeps.ts'
import { runChain } from './generated-chain.ts'

it('names the end of 95 % of the generated chains, and a false end for at most 1 %', async () => {
  const all = seeds(100)
  const verdicts = { named: [] as number[], missed: [] as number[], false: [] as number[] }
  for (const seed of all) verdicts[(await runChain(seed)).verdict].push(seed)
  console.log(
    `named: ${verdicts.named.length}; missed: ${verdicts.missed}; false: ${verdicts.false}`,
  )
  expect(verdicts.named.length).toBeGreaterThanOrEqual(0.95 * all.length)
  expect(verdicts.false.length).toBeLessThanOrEqual(0.01 * all.length)
}, 3_600_000)

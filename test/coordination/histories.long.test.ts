import { expect, it } from 'vitest'
import { faultsOf } from './histories.ts'

const SEEDS = 500

it(`a group keeps its promises under the faults of ${SEEDS} seeds`, async () => {
  const found: object[] = []
  for (let seed = 0; seed < SEEDS; seed++) {
    const faults = await faultsOf(seed)
    if (faults.length > 0) found.push({ seed, faults })
  }
  expect(found).toEqual([])
})

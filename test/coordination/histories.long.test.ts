import { expect, it } from 'vitest'
import { seeds } from '../support/sweeps.ts'
import { faultsOf } from './histories.ts'

it('a group keeps its promises under the faults of many seeds', async () => {
  const found: object[] = []
  for (const seed of seeds(500)) {
    const faults = await faultsOf(seed)
    if (faults.length > 0) found.push({ seed, faults })
  }
  expect(found).toEqual([])
})

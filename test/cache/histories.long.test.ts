import { expect, it } from 'vitest'
import { seeds } from '../support/sweeps.ts'
import { faultsOf } from './histories.ts'

it('the histories of a cache cluster are linearizable and end with identical replicas', async () => {
  const faults: Record<number, string[]> = {}
  for (const seed of seeds(200)) {
    const found = await faultsOf({ seed })
    if (found.length > 0) faults[seed] = found
  }
  expect(faults).toEqual({})
})

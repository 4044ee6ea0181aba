import { expect, it } from 'vitest'
import { faultsOf } from './histories.ts'

it('200 histories of a cache cluster are linearizable and end with identical replicas', async () => {
  const faults: Record<number, string[]> = {}
  for (let seed = 1; seed <= 200; seed++) {
    const found = await faultsOf({ seed })
    if (found.length > 0) faults[seed] = found
  }
  expect(faults).toEqual({})
})

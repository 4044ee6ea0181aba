import { describe, expect, it } from 'vitest'
import { faultsOf } from './histories.ts'
import { SimulatedGroup } from './simulated-group.ts'

/** histories.long.test.ts runs more seeds. */
const SEEDS = 12

describe('a group under faults', () => {
  it('has one leader per term, loses nothing that was committed, is linearizable, and grants a lock to one holder at a time', async () => {
    const found: object[] = []
    for (let seed = 0; seed < SEEDS; seed++) {
      const faults = await faultsOf(seed)
      if (faults.length > 0) found.push({ seed, faults })
    }
    expect(found).toEqual([])
  })
})

describe('an idle leader', () => {
  it.each([0, 1])('wakes up only for heartbeats, with %i members down', async (away) => {
    const group = new SimulatedGroup({ seed: 1 })
    await group.advance(3_000)
    const leader = group.leader()
    for (const machine of group.up.filter((one) => one !== leader).slice(0, away)) machine.crash()
    await group.advance(2_000)
    const before = leader?.woken ?? 0
    await group.advance(10_000)
    // The limit allows for ten heartbeats a second and their replies.
    expect((leader?.woken ?? 0) - before).toBeLessThan(600)
  })
})

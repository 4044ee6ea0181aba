import { describe, expect, it } from 'vitest'
import { faultsOf } from './histories.ts'
import { SimulatedGroup } from './simulated-group.ts'

/** histories.long.test.ts runs more seeds. */
const SEEDS = 12

describe('a group under faults', () => {
  it('has one leader a term, loses nothing that was committed, answers as one register would, and gives a lock to one at a time', async () => {
    const found: object[] = []
    for (let seed = 0; seed < SEEDS; seed++) {
      const faults = await faultsOf(seed)
      if (faults.length > 0) found.push({ seed, faults })
    }
    expect(found).toEqual([])
  })
})

describe('a leader at rest', () => {
  it.each([0, 1])('wakes up for heartbeats only, with %i members away', async (away) => {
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

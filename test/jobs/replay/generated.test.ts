/** A sample of generated programs. generated.long.test.ts has many more. */
import { expect, it } from 'vitest'
import { sampled, sampleOf } from '../../support/sampled.ts'
import { deployEdit } from './deploys.ts'
import { replayPrefixes } from './prefixes.ts'
import { checkEdits } from './sweeps.ts'

it('a replay of each prefix of a history finds no difference, and runs no step', async () => {
  for (const seed of sampleOf([1, 4, 20]))
    expect((await replayPrefixes(seed)).prefixes).toBeGreaterThan(50)
})

it('the check finds the edits that harm an open run, and none of the safe ones', async () => {
  const count = sampled(60)
  const { harmful, safe } = await checkEdits(1, count)
  expect(harmful).toBeGreaterThan(count / 30)
  expect(safe).toBeGreaterThan(count / 6)
  // These have an inserted step that loses a race, and an error that passes a stored cleanup.
  for (const seed of [187, 773, 2691]) await checkEdits(seed, 1)
})

it.each([
  ['while other steps are open', 200_425_429],
  ['in a branch of a race, while another branch cleans up', 300_002_816],
  ['while a sibling starts a job to clean up', 3_759_410],
])('the check fails code that refuses a stored result %s', async (_, seed) => {
  expect(await checkEdits(seed, 1)).toEqual({ harmful: 1, safe: 0 })
})

it.each([
  ['ends a race sooner, after which the code throws on purpose', 200_425_273],
  ['is the last one that some stopped runs have stored', 200_425_886],
  ['ran beside a step that is still open', 310_002_550],
  ['comes before a wait and an error with which other runs have failed', 310_001_299],
  ['runs beside a job, after which other runs have failed in the same way', 300_003_737],
])('the check passes the removal of a step that %s', async (_, seed) => {
  expect(await checkEdits(seed, 1)).toEqual({ harmful: 0, safe: 1 })
})

it.each([
  ['step', 310_000_427],
  ['step', 340_001_858],
  ['error', 330_002_869],
] as const)(
  'the check fails a removal that leads open runs to a new %s (%i)',
  async (what, seed) => {
    const { check, novelties } = (await deployEdit(seed)) ?? {}
    expect([novelties?.has(what), check?.isSafe]).toEqual([true, false])
  },
)

/** A sample of generated programs. generated.long.test.ts has many more. */
import { expect, it } from 'vitest'
import { replayPrefixes } from './prefixes.ts'
import { checkEdits } from './sweeps.ts'

it('a replay of each prefix of a history finds no difference, and runs no step', async () => {
  for (const seed of [1, 4, 20]) expect((await replayPrefixes(seed)).prefixes).toBeGreaterThan(50)
})

it('the check finds the edits that harm an open run, and none of the safe ones', async () => {
  const { harmful, safe } = await checkEdits(1, 60)
  expect(harmful).toBeGreaterThan(2)
  expect(safe).toBeGreaterThan(10)
  // These have an inserted step that loses a race, and an error that passes a stored cleanup.
  for (const seed of [187, 773, 2691]) await checkEdits(seed, 1)
  // Here the code refuses a stored result while other steps are open.
  expect(await checkEdits(200_425_429, 1)).toEqual({ harmful: 1, safe: 0 })
  // Here a removed step ends a race sooner, and the code after that race throws on purpose.
  expect(await checkEdits(200_425_273, 1)).toEqual({ harmful: 0, safe: 1 })
})

/** Replays the prefixes of 5,000 generated programs, and deploys 3,000 edits. */

import { expect, it } from 'vitest'
import { seeds } from '../../support/sweeps.ts'
import { CASE_SIZE } from '../workflows/generated/explore.ts'
import { replayPrefixes } from './prefixes.ts'
import { checkEdits } from './sweeps.ts'

const EDITS_PER_TEST = 250

it.each(seeds(5_000 / CASE_SIZE))('no prefix differs in case %i', async (seed) => {
  expect((await replayPrefixes(seed)).runs).toBeGreaterThan(0)
})

it.each(seeds(3_000 / EDITS_PER_TEST))('the check is right about group %i', async (group) => {
  const { harmful, safe } = await checkEdits(1 + (group - 1) * EDITS_PER_TEST, EDITS_PER_TEST)
  expect(Math.min(harmful, safe)).toBeGreaterThan(10)
})

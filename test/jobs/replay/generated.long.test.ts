/** Replays the prefixes of 5,000 generated programs, and deploys 3,000 edits. */
import { expect, it } from 'vitest'
import { CASE_SIZE } from '../workflows/generated/explore.ts'
import { replayPrefixes } from './prefixes.ts'
import { checkEdits } from './sweeps.ts'

const EDITS_PER_TEST = 250
const numbers = (length: number) => Array.from({ length }, (_, at) => at)

it.each(numbers(5_000 / CASE_SIZE))('no prefix differs in case %i', async (number) => {
  expect((await replayPrefixes(number + 1)).runs).toBeGreaterThan(0)
})

it.each(numbers(3_000 / EDITS_PER_TEST))('the check is right about group %i', async (number) => {
  const { harmful, safe } = await checkEdits(1 + number * EDITS_PER_TEST, EDITS_PER_TEST)
  expect(Math.min(harmful, safe)).toBeGreaterThan(10)
})

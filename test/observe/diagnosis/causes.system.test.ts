/** A sample of the generated causes. detectors.long.test.ts runs them at full size. */
import { expect, it } from 'vitest'
import { mistakesIn, runCause } from './causes.ts'

it.each([2, 7, 8, 10, 14, 21])(
  'names the cause and the right change: seed %i',
  { timeout: 120_000 },
  async (seed) => {
    expect(mistakesIn(await runCause(seed))).toEqual([])
  },
)

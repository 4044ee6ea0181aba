/** One old and one unusual project. matrix.long.test.ts has all of them, with their builds. */
import { describe } from 'vitest'
import { skipBrowser } from '../../support/chromium.ts'
import { isWholeRun } from '../../support/sampled.ts'
import { COMBINATIONS } from './combinations.ts'
import { describeCombinations } from './tutorial-matrix.ts'

describe.skipIf(skipBrowser)('the tutorial', () => {
  const chosen = COMBINATIONS.filter(
    ({ tier }) => tier === 'ci' || (tier === 'release' && isWholeRun),
  )
  describeCombinations(chosen, { withBuilds: false })
})

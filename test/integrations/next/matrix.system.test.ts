/** One old and one unusual project. matrix.long.test.ts has all of them, with their builds. */
import { describe } from 'vitest'
import { skipBrowser } from '../../support/chromium.ts'
import { hasWholeMatrices } from '../../support/matrix.ts'
import { COMBINATIONS } from './combinations.ts'
import { describeCombinations } from './tutorial-matrix.ts'

describe.skipIf(skipBrowser)('the tutorial', () => {
  const chosen = COMBINATIONS.filter(
    ({ tier }) => tier === 'ci' || (tier === 'release' && hasWholeMatrices),
  )
  describeCombinations(chosen, { withBuilds: false })
})

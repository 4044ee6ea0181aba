/**
 * Runs a sample of the diagnosis benchmark. diagnosis.long.test.ts covers all kinds of faults, and
 * `node test/observe/diagnosis/measure.ts` prints the results.
 */

import { describe, expect, it } from 'vitest'
import { sampleOf } from '../../support/sampled.ts'
import { complaintsOf } from './report.ts'
import { runSeed } from './run-seed.ts'
import { scoreOf } from './score.ts'
import type { Kind } from './truth.ts'

/** Runs a small fabric with a single fault, and returns what was wrong with the diagnosis. */
async function complaintsAbout(seed: number, kind: Kind): Promise<readonly string[]> {
  return complaintsOf(scoreOf(await runSeed({ seed, kind, nodes: 6 })))
}

describe('a node of a fabric under load', () => {
  it.each(sampleOf(['node_killed', 'disk_full'] as const))(
    'ranks the cause first, and reports it as resolved after the repair: %s',
    async (kind) => {
      expect(await complaintsAbout(1, kind)).toEqual([])
    },
  )

  it('reports no problem during a rolling upgrade', async () => {
    expect(await complaintsAbout(2, 'rolling_upgrade')).toEqual([])
  })
})

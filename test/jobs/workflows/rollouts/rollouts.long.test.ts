/** With the variable RELEASE, the replicas use that earlier release. 0.5.0 fails this test. */
import { it } from 'vitest'
import { isPostgresNeeded } from '../../../node/storage/postgres-server.ts'
import { buildRelease } from '../../../releases/releases.ts'
import { billThroughRollouts } from './rollouts.ts'

const { RELEASE } = process.env

it.runIf(isPostgresNeeded)(
  'of 1,000 runs, none is charged twice or stranded by deploys and stalls of up to a minute',
  { timeout: 1_800_000 },
  async () => {
    const figures = await billThroughRollouts({
      runs: 1_000,
      stageMs: 15_000,
      longestStallMs: 60_000,
      patienceMs: 120_000,
      entry: RELEASE === undefined ? undefined : buildRelease(RELEASE).module('index.js'),
    })
    console.log(JSON.stringify(figures))
  },
)

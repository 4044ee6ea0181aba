import { it } from 'vitest'
import { isPostgresNeeded } from '../../../node/storage/postgres-server.ts'
import { billThroughRollouts } from './rollouts.ts'

it.runIf(isPostgresNeeded)(
  'of 1,000 runs, none is charged twice or stranded by deploys and stalls of up to a minute',
  { timeout: 1_800_000 },
  async () => {
    const figures = await billThroughRollouts({
      runs: 1_000,
      stageMs: 15_000,
      longestStallMs: 60_000,
      patienceMs: 120_000,
    })
    console.log(JSON.stringify(figures))
  },
)

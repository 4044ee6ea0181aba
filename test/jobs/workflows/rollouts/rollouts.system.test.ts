import { it } from 'vitest'
import { isPostgresNeeded } from '../../../node/storage/postgres-server.ts'
import { billThroughRollouts } from './rollouts.ts'

it.runIf(isPostgresNeeded)(
  'a deploy, a rollback and stalls charge no run twice, and lose no run and no tick',
  async () => {
    await billThroughRollouts({
      runs: 60,
      stageMs: 1_000,
      longestStallMs: 7_000,
      patienceMs: 120_000,
    })
  },
)

import { describe, it } from 'vitest'
import { checkSeed } from '../../jobs/workflows/generated/explore.ts'
import { sampleOf } from '../../support/sampled.ts'
import { isPostgresNeeded } from '../storage/postgres-server.ts'
import { rentPostgres } from '../storage/rented-postgres.ts'
import { onWorkers } from './worker-world.ts'

describe.runIf(isPostgresNeeded)(
  'generated programs on a worker that has only the database',
  () => {
    it.each(
      sampleOf([
        ['worker', 1],
        ['node', 2],
      ] as const),
    )('end as the interpreter does beside a %s', async (second, seed) => {
      await using database = await rentPostgres()
      await checkSeed(onWorkers(database.url, second), seed)
    })
  },
)

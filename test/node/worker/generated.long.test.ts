import { describe, it } from 'vitest'
import { CASE_SIZE, checkSeed } from '../../jobs/workflows/generated/explore.ts'
import { seeds } from '../../support/sweeps.ts'
import { isPostgresNeeded } from '../storage/postgres-server.ts'
import { rentPostgres } from '../storage/rented-postgres.ts'
import { onWorkers } from './worker-world.ts'

describe.runIf(isPostgresNeeded).each(['worker', 'node'] as const)(
  '500 generated programs end as the interpreter does, on a worker beside a %s',
  (second) => {
    it.each(seeds(500 / CASE_SIZE))('with seed %i', async (seed) => {
      await using database = await rentPostgres()
      await checkSeed(onWorkers(database.url, second), seed)
    })
  },
)

import { describe, it } from 'vitest'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { rentPostgres } from '../../node/storage/rented-postgres.ts'
import { seeds } from '../../support/sweeps.ts'
import { CASE_SIZE, checkSeed } from '../workflows/generated/explore.ts'
import { inPostgres, inSqlite, simulated } from '../workflows/generated/worlds.ts'
import { encrypted } from './keys.ts'

describe('encrypted programs end as the interpreter does, while their keys rotate', () => {
  it.each(seeds(2_000 / CASE_SIZE))('in the simulator, with seed %i', (seed) =>
    checkSeed(encrypted(simulated), seed),
  )

  it.each(seeds(200 / CASE_SIZE))('on SQLite, with seed %i', (seed) =>
    checkSeed(encrypted(inSqlite), seed),
  )

  describe.runIf(isPostgresNeeded)('on PostgreSQL', () => {
    it.each(seeds(200 / CASE_SIZE))('with seed %i', async (seed) => {
      await using database = await rentPostgres()
      await checkSeed(encrypted(inPostgres(database.url)), seed)
    })
  })
})

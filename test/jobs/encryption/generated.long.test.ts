import { describe, expect, it } from 'vitest'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { rentPostgres } from '../../node/storage/rented-postgres.ts'
import { seeds } from '../../support/sweeps.ts'
import { generateCase } from '../workflows/generated/cases.ts'
import { CASE_SIZE, checkSeed } from '../workflows/generated/explore.ts'
import { featuresOf } from '../workflows/generated/features.ts'
import { runCase } from '../workflows/generated/trial.ts'
import { inPostgres, inSqlite, simulated } from '../workflows/generated/worlds.ts'
import { encrypted } from './keys.ts'
import { upgrading } from './upgrading-world.ts'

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

    it.each(seeds(200 / CASE_SIZE))(
      'through a rolling deploy from 0.6.0, with seed %i',
      async (seed) => {
        await using database = await rentPostgres()
        const given = generateCase(seed, CASE_SIZE, {
          isReleased: false,
          features: featuresOf(seed),
        })
        // Release 0.6.0 completes a run that is cancelled just before its last write.
        const programs = given.programs.map((one) => ({ ...one, isCancelledLast: false }))
        expect(await runCase(upgrading(database.url), { ...given, programs })).toEqual([])
      },
    )
  })
})

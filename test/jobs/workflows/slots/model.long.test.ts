/** Compares the slots of runs with their model, with many seeds on each storage. */
import { afterAll, beforeAll, describe, it } from 'vitest'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../../../node/storage/postgres-server.ts'
import { inPostgres, inSqlite, simulated } from '../generated/worlds.ts'
import { checkSlots } from './compare.ts'

const OPERATIONS = 200
const seeds = (length: number) => Array.from({ length }, (_, at) => 10 + at)

describe('slots are given as the model does', () => {
  it.each(seeds(30))('in memory, with seed %i', (seed) => checkSlots(simulated, seed, OPERATIONS))

  it.each(seeds(6))('on SQLite, with seed %i', (seed) => checkSlots(inSqlite, seed, OPERATIONS))

  describe.runIf(isPostgresNeeded)('on PostgreSQL', () => {
    let server: PostgresServer
    beforeAll(async () => {
      server = await createPostgresServer()
      await server.start()
    })
    afterAll(() => server.dispose())
    it.each(seeds(6))('with seed %i', (seed) =>
      checkSlots(inPostgres(server.url), seed, OPERATIONS),
    )
  })
})

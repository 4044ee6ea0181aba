/** Compares the slots of runs with their model, with many seeds on each storage. */

import { afterAll, beforeAll, describe, it } from 'vitest'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../../../node/storage/postgres-server.ts'
import { seeds } from '../../../support/sweeps.ts'
import { inPostgres, inSqlite, simulated } from '../generated/worlds.ts'
import { checkSlots } from './compare.ts'

const OPERATIONS = 200
/** The shorter tests have the first nine seeds. */
const further = (count: number) => seeds(count).map((seed) => 9 + seed)

describe('slots are given as the model does', () => {
  it.each(further(30))('in memory, with seed %i', (seed) => checkSlots(simulated, seed, OPERATIONS))

  it.each(further(6))('on SQLite, with seed %i', (seed) => checkSlots(inSqlite, seed, OPERATIONS))

  describe.runIf(isPostgresNeeded)('on PostgreSQL', () => {
    let server: PostgresServer
    beforeAll(async () => {
      server = await createPostgresServer()
      await server.start()
    })
    afterAll(() => server.dispose())
    it.each(further(6))('with seed %i', (seed) =>
      checkSlots(inPostgres(server.url), seed, OPERATIONS),
    )
  })
})

import { afterAll, beforeAll, describe } from 'vitest'
import { isPostgresNeeded } from '../../../node/storage/postgres-server.ts'
import { startPostgres } from '../model/postgres-subject.ts'
import { keepsTheLifeCycle } from './pairs.ts'

describe.runIf(isPostgresNeeded)('a queue in PostgreSQL', () => {
  let postgres: Awaited<ReturnType<typeof startPostgres>>
  beforeAll(async () => {
    postgres = await startPostgres()
  })
  afterAll(() => postgres.stop())

  keepsTheLifeCycle((config) => postgres.open(config))
})

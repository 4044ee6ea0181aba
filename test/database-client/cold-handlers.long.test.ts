import { describe, it } from 'vitest'
import { isPgBouncerNeeded } from '../storage/pgbouncer.ts'
import { checkColdHandlers } from './cold-handlers.ts'
import { useDatabase } from './database.ts'

describe.runIf(isPgBouncerNeeded)('the database client', () => {
  const database = useDatabase()

  it('starts 200 runs from cold handlers in 20 processes, with one connection each', () =>
    checkColdHandlers(database, 20))
})

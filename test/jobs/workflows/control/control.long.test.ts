/** More seeds for forks and schedules, also on real storages. */
import { describe, it } from 'vitest'
import { isPostgresNeeded } from '../../../node/storage/postgres-server.ts'
import { useDatabase } from '../../database-client/database.ts'
import { inPostgres, inSqlite, type OpenWorld, simulated } from '../generated/worlds.ts'
import { checkForks } from './generated-forks.ts'
import { checkSchedule } from './schedule-model.ts'

function sweep(open: () => OpenWorld, seeds: number): void {
  const all = Array.from({ length: seeds }, (_, at) => at + 5)
  it.each(all)('forks, seed %i', async (seed) => void (await checkForks(open(), seed)))
  it.each(all)('a schedule, seed %i', (seed) => checkSchedule(open(), { seed, operations: 40 }))
}

describe('in the simulator', () => sweep(() => simulated, 100))
describe('in SQLite', () => sweep(() => inSqlite, 3))
describe.runIf(isPostgresNeeded)('in PostgreSQL', () => {
  const database = useDatabase()
  sweep(() => inPostgres(database.url), 3)
})

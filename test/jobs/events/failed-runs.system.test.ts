/** Failed runs and their events with real storages and encryption. */
import { beforeAll, describe, it } from 'vitest'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { useDatabase } from '../database-client/database.ts'
import { encrypted } from '../encryption/keys.ts'
import { inPostgres, inSqlite, type OpenWorld, type World } from '../workflows/generated/worlds.ts'
import { Outage, SCENARIOS } from './failed-runs.ts'

function playAll(open: OpenWorld): void {
  let world: World
  beforeAll(async () => {
    world = await encrypted(open)(1, false)
    return () => world.close()
  })
  it.each(Object.entries(SCENARIOS))('%s', (_, work) => work(new Outage(world)))
}

describe('in SQLite', () => playAll(inSqlite))

describe.runIf(isPostgresNeeded)('in PostgreSQL', () => {
  const database = useDatabase()
  playAll((...given) => inPostgres(database.url)(...given))
})

import { describe, it, onTestFinished } from 'vitest'
import { createPostgresServer, isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { inPostgres, inSqlite, simulated } from '../workflows/generated/worlds.ts'
import { checkStreams } from './generated-streams.ts'

const FIRST = Number(process.env.FIRST_SEED ?? 1)

describe('each reader gets the chunks that counted', () => {
  it('in the simulator', async () => console.log(await checkStreams(simulated, FIRST, FIRST + 199)))

  it('on SQLite', async () => console.log(await checkStreams(inSqlite, FIRST, FIRST + 14)))

  it.runIf(isPostgresNeeded)('on PostgreSQL', async () => {
    const server = await createPostgresServer()
    onTestFinished(() => server.dispose())
    await server.start()
    console.log(await checkStreams(inPostgres(server.url), FIRST, FIRST + 14))
  })
})

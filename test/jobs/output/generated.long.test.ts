import { describe, it, onTestFinished } from 'vitest'
import { createPostgresServer, isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { FIRST_SEED, share } from '../../support/sweeps.ts'
import { inPostgres, inSqlite, simulated } from '../workflows/generated/worlds.ts'
import { checkStreams } from './generated-streams.ts'

const range = (count: number) => [FIRST_SEED, FIRST_SEED + share(count) - 1] as const

describe('each reader gets the chunks that counted', () => {
  it('in the simulator', async () => console.log(await checkStreams(simulated, ...range(200))))

  it('on SQLite', async () => console.log(await checkStreams(inSqlite, ...range(15))))

  it.runIf(isPostgresNeeded)('on PostgreSQL', async () => {
    const server = await createPostgresServer()
    onTestFinished(() => server.dispose())
    await server.start()
    console.log(await checkStreams(inPostgres(server.url), ...range(15)))
  })
})

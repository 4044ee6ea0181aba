import { expect, it, onTestFinished } from 'vitest'
import { createPostgresServer, isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { seeds } from '../../support/sweeps.ts'
import { inPostgres, inSqlite, simulated } from '../workflows/generated/worlds.ts'
import { checkErasures } from './generated.ts'
import { dumpOf } from './stored.ts'

it.each(seeds(200))('nothing returns in the simulator with seed %i', (seed) =>
  checkErasures(simulated, seed),
)

// A case in real time takes 20 s, so a small sample has none.
const REAL = seeds(20).slice(1)

it.each(REAL)('nothing returns in SQLite with seed %i', (seed) => checkErasures(inSqlite, seed))

it.runIf(isPostgresNeeded).each(REAL)(
  'nothing returns in PostgreSQL with seed %i',
  async (seed) => {
    const server = await createPostgresServer()
    onTestFinished(() => server.dispose())
    await server.start()
    await checkErasures(inPostgres(server.url), seed)
    // Each input and each record of a step has this member.
    expect((await dumpOf(server)).match(/.{0,80}"(?:part|started_at)\\*":/)?.[0]).toBeUndefined()
  },
)

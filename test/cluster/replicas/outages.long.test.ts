/** Outages of many lengths. The test prints how soon after each one the work that was due ran. */
import { afterAll, beforeAll, describe, it } from 'vitest'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../../node/storage/postgres-server.ts'
import { type Outage, suffer } from './outage.ts'

/** The longer ones outlast a statement's wait for its answer, and a consumer's request. */
const OUTAGES = [1, 3, 7, 14, 32, 45, 60].flatMap((seconds) =>
  (['stall', 'cut'] as const).flatMap((kind) =>
    (['all', 'one'] as const).map((affects): Outage => ({ kind, affects, seconds })),
  ),
)

describe.runIf(isPostgresNeeded)('replicas that lose their database', () => {
  let server: PostgresServer
  const table: object[] = []
  beforeAll(async () => {
    server = await createPostgresServer({ settings: ['max_connections=200'] })
    await server.start()
  })
  afterAll(() => {
    console.log('Milliseconds from the return of the database until the work ran:')
    for (const row of table) console.log(JSON.stringify(row))
    return server.dispose()
  })

  it.concurrent.for(OUTAGES)(
    'do all their work exactly once after a $kind of $affects for $seconds s',
    { timeout: 300_000 },
    async (outage, { expect }) => {
      const { lateMs, wrong } = await suffer(server.url, outage)
      table.push({ ...outage, ...lateMs })
      expect(wrong).toEqual([])
    },
  )
})

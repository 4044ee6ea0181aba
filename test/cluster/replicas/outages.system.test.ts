import { afterAll, beforeAll, describe, it } from 'vitest'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../../node/storage/postgres-server.ts'
import { type Outage, suffer } from './outage.ts'

/** Each lasts long enough for a silent replica to be declared dead, and for a timeout. */
const OUTAGES: Outage[] = [
  { kind: 'cut', affects: 'one', seconds: 17 },
  { kind: 'stall', affects: 'one', seconds: 17 },
  { kind: 'stall', affects: 'all', seconds: 17 },
  { kind: 'cut', affects: 'all', seconds: 17 },
]

describe.runIf(isPostgresNeeded)('replicas that lose their database', () => {
  let server: PostgresServer
  beforeAll(async () => {
    server = await createPostgresServer()
    await server.start()
  })
  afterAll(() => server.dispose())

  it.concurrent.for(OUTAGES)(
    'do all their work exactly once after a $kind of $affects',
    { timeout: 180_000 },
    async (outage, { expect }) => {
      expect((await suffer(server.url, outage)).wrong).toEqual([])
    },
  )
})

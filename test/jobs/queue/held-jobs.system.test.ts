import { afterAll, beforeAll, describe } from 'vitest'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../../node/storage/postgres-server.ts'
import { sampleTests } from '../../support/sampled.ts'
import { heldJobPromises } from './held-jobs.ts'

describe.runIf(isPostgresNeeded)('a queue in PostgreSQL', { timeout: 300_000 }, () => {
  sampleTests()
  let server: PostgresServer
  beforeAll(async () => {
    server = await createPostgresServer()
    await server.start()
  })
  afterAll(() => server.dispose())
  heldJobPromises(() => ({ persistenceConfig: { mode: 'postgres', postgresUrl: server.url } }))
})

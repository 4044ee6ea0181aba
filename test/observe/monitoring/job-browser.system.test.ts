import { afterAll, beforeAll, describe } from 'vitest'
import { createPostgresServer, isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { jobBrowserTests } from './job-browser.ts'

describe.runIf(isPostgresNeeded)('the job browser with PostgreSQL', { shuffle: false }, () => {
  let server: Awaited<ReturnType<typeof createPostgresServer>>
  beforeAll(async () => {
    server = await createPostgresServer()
    await server.start()
  }, 120_000)
  afterAll(() => server?.dispose())
  jobBrowserTests(() => ({ persistenceConfig: { mode: 'postgres', postgresUrl: server.url } }))
})

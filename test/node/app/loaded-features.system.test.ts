/** What a node on PostgreSQL loads. loaded-features.test.ts checks the other storages. */
import { expect, it, onTestFinished } from 'vitest'
import { createPostgresServer, isPostgresNeeded } from '../storage/postgres-server.ts'
import { enginesIn, loadedFiles, runningCodeIn } from './loaded-features.ts'

/** The locks and shared settings in PostgreSQL, which every node with a database serves. */
const IN_DATABASE = [
  /^coordination\/server\/(database|functions)\//,
  /^coordination\/server\/(explain|locks\/(leases|lock-meters)|requests\/(check-request|waiters))\.ts$/,
]

it.runIf(isPostgresNeeded)(
  'a node that only runs jobs on PostgreSQL loads no cache, Raft, federation, extras or local engine',
  async () => {
    const server = await createPostgresServer()
    onTestFinished(() => server.dispose())
    await server.start()
    const files = await loadedFiles({ databaseUrl: server.url })
    const loaded = runningCodeIn(files)
    expect(loaded.filter((file) => !IN_DATABASE.some((pattern) => pattern.test(file)))).toEqual([])
    expect(enginesIn(files)).toEqual(['jobs/server/engines/postgres', 'jobs/storage/postgres'])
  },
)

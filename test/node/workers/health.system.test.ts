import { describe, expect, it, onTestFinished } from 'vitest'
import { connect, type DatabaseWorkerOptions, workHealth } from '../../../src/postgres.ts'
import { newName, useDatabase } from '../../jobs/database-client/database.ts'
import { isPostgresNeeded } from '../storage/postgres-server.ts'

const SCHEDULED = { forMs: 60_000, scheduled: true }

describe.runIf(isPostgresNeeded)('the health of a worker', () => {
  const database = useDatabase()

  async function workerOf(workflow: string, options: Omit<DatabaseWorkerOptions, 'databaseUrl'>) {
    const worker = await connect({ databaseUrl: database.url, ...options })
    onTestFinished(() => worker.close())
    worker.workflow(workflow, () => {})
    return worker
  }

  it("does not depend on another application's scheduler", async () => {
    const options = { clusterId: newName() } as const
    const [shop, blog] = [await workerOf('order', options), await workerOf('post', options)]
    await shop.work(SCHEDULED)
    await blog.work({ forMs: 60_000 })
    expect(await workHealth(shop)).toMatchObject({ isHealthy: true, problems: [] })
    await shop.work(SCHEDULED)
    expect(await workHealth(blog)).toMatchObject({ isHealthy: false, scheduledAt: null })
  })

  it('is an error while the database cannot be reached', async () => {
    await using worker = await connect('postgres://nobody@127.0.0.1:1/shop')
    await expect(workHealth(worker)).rejects.toMatchObject({ name: 'NotConnectedError' })
  })
})

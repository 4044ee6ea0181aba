import { describe, it, onTestFinished, vi } from 'vitest'
import type { PostgresQueue } from '../../../src/jobs/server/engines/postgres/postgres-queue.ts'
import { createNode } from '../../../src/node/app/index.ts'
import { openPostgresStorage } from '../../../src/node/storage/index.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { newName, useDatabase } from '../database-client/database.ts'
import { CASES, KEEPING } from './failure-retention.ts'

const AGE = `UPDATE mpreg.job SET ended = ended - $2::interval, submitted = submitted - $2::interval
  WHERE queue = $1`

describe.runIf(isPostgresNeeded)('a failed run in PostgreSQL', () => {
  const database = useDatabase()

  it.each(CASES)('%s', async (_, config, check) => {
    const [clusterId, logSink] = [newName(), vi.fn()]
    const settings = { host: '127.0.0.1', port: 0, monitoringEnabled: false, clusterId }
    const node = await createNode({ ...settings, databaseUrl: database.url }, { logSink })
    const storage = openPostgresStorage({ url: database.url, cluster: clusterId, node: 'counter' })
    onTestFinished(() => node.stop().then(() => storage.close()))
    await Promise.all([node.start(), storage.opened])
    await node.call('queue_create', 'q', { ...KEEPING, ...config })
    const queue = node.queues?.get('q') as unknown as PostgresQueue
    await check({
      queue,
      nowMs: Date.now,
      logged: () => JSON.stringify(logSink.mock.calls),
      async pass(days) {
        await database.sql(AGE, [queue.number, `${24 * days} hours`])
        for (const counts of await storage.shared.jobs.count()) await queue.jobs.prune(counts)
      },
    })
  })
})

import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { RawJson } from '../../../src/core/wire/index.ts'
import type { PostgresQueue } from '../../../src/jobs/server/engines/postgres/postgres-queue.ts'
import { letterNotes } from '../../../src/jobs/server/front/message-operations.ts'
import { PostgresJobTables } from '../../../src/jobs/storage/postgres/jobs.ts'
import type { QueueConfig } from '../../../src/jobs/wire/index.ts'
import { createNode } from '../../../src/node/app/index.ts'
import { openPostgresStorage } from '../../../src/node/storage/index.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { newName, useDatabase } from '../database-client/database.ts'
import { CASES, end, KEEPING, type Retention } from './failure-retention.ts'

const AGE = `UPDATE mpreg.job SET ended = ended - $2::interval, submitted = submitted - $2::interval
  WHERE queue = $1`

const COPY = `INSERT INTO mpreg.job
  SELECT copy.* FROM mpreg.job j, generate_series(1, 11000) n,
    jsonb_populate_record(j, jsonb_build_object('name', j.name || n)) copy
  WHERE j.queue = $1`
const PATIENT = { timeout: 30_000 }

describe.runIf(isPostgresNeeded)('a failed run in PostgreSQL', () => {
  const database = useDatabase()

  async function open(config: Partial<QueueConfig>): Promise<Retention> {
    const [clusterId, logSink] = [newName(), vi.fn()]
    const settings = { host: '127.0.0.1', port: 0, monitoringEnabled: false, clusterId }
    const node = await createNode({ ...settings, databaseUrl: database.url }, { logSink })
    const storage = openPostgresStorage({ url: database.url, cluster: clusterId, node: 'counter' })
    onTestFinished(() => node.stop().then(() => storage.close()))
    await Promise.all([node.start(), storage.opened])
    await node.call('queue_create', 'q', { ...KEEPING, ...config })
    const queue = node.queues?.get('q') as unknown as PostgresQueue
    return {
      queue,
      nowMs: Date.now,
      logged: () => JSON.stringify(logSink.mock.calls),
      async pass(days) {
        await database.sql(AGE, [queue.number, `${24 * days} hours`])
        for (const counts of await storage.shared.jobs.count()) await queue.jobs.prune(counts)
      },
    }
  }

  it.each(CASES)('%s', async (_, config, check) => check(await open(config)))

  it('is not deleted by a count that nobody has written, and neither is a result', async () => {
    const r = await open({})
    const { number } = r.queue as PostgresQueue
    await end(r, 'failed', 'a')
    await end(r, 'completed', 'b')
    await database.sql(COPY, [number])
    await r.pass(0)
    expect(await database.sql('SELECT FROM mpreg.job WHERE queue = $1', [number])).toHaveLength(
      22_002,
    )
  })

  it('does not keep results from being pruned if they are too many to count', async () => {
    const r = await open({})
    const { number } = r.queue as PostgresQueue
    await end(r, 'completed', 'b')
    await database.sql(COPY, [number])
    const { count } = PostgresJobTables.prototype
    using _count = vi.spyOn(PostgresJobTables.prototype, 'count').mockImplementation(function (
      this: PostgresJobTables,
      queue,
      keptMax,
    ) {
      return keptMax ? count.call(this, queue, keptMax) : Promise.reject(new Error('too slow'))
    })
    await database.sql(AGE, [number, '25 hours'])
    const left = () => database.sql('SELECT FROM mpreg.job WHERE queue = $1 LIMIT 1', [number])
    await expect.poll(left, PATIENT).toEqual([])
    expect(r.logged()).toContain('ended jobs could not be counted')
  })

  it('keeps its dead letter, however many messages fail', async () => {
    const { queue } = await open({ max_size: 600 })
    const payloads = Array.from({ length: 550 }, () => new RawJson('1'))
    for (const dead of [550, 1_100]) {
      await expect.poll(() => queue.statistics().current_queue_size, PATIENT).toBe(0)
      await queue.durably.sendAll(payloads)
      await expect
        .poll(async () => {
          const received = await queue.receive({ subscriberId: 'c', max: 1_000 })
          await Promise.all(received.map(({ message_id: id }) => queue.durably.reject(id, 'c', {})))
          const ids = await Array.fromAsync(letterNotes(queue.operations, {}), ({ id }) => id)
          return [ids.length, new Set(ids).size]
        }, PATIENT)
        .toEqual([dead, dead])
    }
  })
})

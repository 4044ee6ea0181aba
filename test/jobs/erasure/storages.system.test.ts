import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Pool } from 'pg'
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { RawJson } from '../../../src/core/wire/index.ts'
import { connect, createNode, type Node, type SettingsInput } from '../../../src/index.ts'
import { PLAIN_JOB } from '../../../src/jobs/server/front/jobs/job-store.ts'
import { queueSystem } from '../../../src/jobs/server/system.ts'
import { connect as connectToDatabase } from '../../../src/postgres.ts'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../../node/storage/postgres-server.ts'
import { OPERATOR, startManaged } from '../../observe/monitoring/job-browser.ts'
import { erasurePromises, type Site, stateOf, WAIT } from './promises.ts'
import { dumpOf, filesIn } from './stored.ts'

async function start(settings: SettingsInput): Promise<Node> {
  const node = await createNode({
    host: '127.0.0.1',
    port: 0,
    clusterId: 'shop',
    logLevel: 'CRITICAL',
    monitoringEnabled: false,
    enableDefaultQueue: true,
    ...settings,
  })
  await node.start()
  return node
}

let site: Site

describe('an erasure in memory', () => {
  beforeAll(async () => {
    const node = await start({})
    site = { node, eraser: node }
    return () => node.stop()
  })
  erasurePromises(() => site)
})

describe('an erasure in SQLite, by a client of another node', () => {
  beforeAll(async () => {
    const dataDir = mkdtempSync(join(tmpdir(), 'mpreg-erasure-'))
    const persistenceConfig = { mode: 'sqlite', dataDir } as const
    const node = await start({ name: 'ada', persistenceConfig })
    const other = await start({ name: 'bob', peers: [node.url] })
    const eraser = await connect(other.url)
    site = { node, eraser, stored: () => filesIn(dataDir) }
    return async () => {
      await Promise.all([eraser.close(), other.stop(), node.stop()])
      rmSync(dataDir, { recursive: true })
    }
  })
  erasurePromises(() => site)

  it('deletes more than a page of jobs, and the rows that were freed earlier', async () => {
    const { eraser, node, stored } = site
    const tags = { tenant: 'large' }
    for (const queue of ['many', 'purged']) await node.declareQueue(queue)
    await node.send('purged', 'a private text'.repeat(5_000))
    await node.call('queue_purge', 'purged')
    const add = () => [
      node.submit('many', 'a private text', { tags }),
      node.send('many', 'a private text', { tags }),
    ]
    await Promise.all(Array.from({ length: 1_100 }, add).flat())
    await node.send('many', 'stays')
    expect(await eraser.erase({ tags })).toMatchObject({ jobs: 1_100, messages: 1_100 })
    expect((await stored?.())?.includes('a private text')).toBe(false)
    expect(await node.call('queue_peek', 'many')).toMatchObject([{ payload: 'stays' }])
  })
})

describe.runIf(isPostgresNeeded)('an erasure in PostgreSQL, by mpreg/postgres', () => {
  let server: PostgresServer
  const connectClient = () => connectToDatabase({ databaseUrl: server.url, clusterId: 'shop' })
  beforeAll(async () => {
    server = await createPostgresServer()
    await server.start()
    const node = await start({ databaseUrl: server.url })
    const eraser = await connectClient()
    site = { node, eraser, stored: () => dumpOf(server) }
    return async () => {
      await Promise.all([eraser.close(), node.stop()])
      await server.dispose()
    }
  })
  erasurePromises(() => site)

  function openPool(): Pool {
    const pool = new Pool({ connectionString: server.url })
    onTestFinished(() => pool.end())
    return pool
  }

  it('refuses the late release of a blocked job', async () => {
    const { node } = site
    await node.declareQueue('blocked')
    const job = await node.submit('blocked', 0, { after: [await node.submit('blocked', 0)] })
    const queue = node.queues?.get('blocked')
    const { repeatKey } = (await queue?.jobs.blockedJob(job.id)) ?? {}
    await node.erase({ queue: 'blocked', id: job.id })
    await node
      .system(queueSystem)
      ?.get('blocked')
      ?.enqueue({
        topic: 'a',
        payload: new RawJson('0'),
        options: PLAIN_JOB,
        id: job.id,
        repeatKey,
        isRelease: true,
      })
    expect(repeatKey).toBeDefined()
    expect(await stateOf(job)).toBe('unknown')
  })

  it('deletes the signal of a transaction that commits meanwhile', async () => {
    const { node } = site
    await node.declareQueue('workflow.outbox')
    const run = await node.workflows.start('outbox', null)
    const transaction = await openPool().connect()
    await transaction.query('BEGIN')
    await run.signal('go', 'a private signal', { transaction })
    const erasing = node.erase({ workflow: 'outbox', id: run.id })
    await expect.poll(() => stateOf(run), WAIT).toBe('cancelled')
    await transaction.query('COMMIT')
    transaction.release()
    await erasing
    expect((await dumpOf(server)).includes('a private signal')).toBe(false)
  })

  it('is continued by a worker without a node, even if a cleanup never ends', async () => {
    const options = { databaseUrl: server.url, clusterId: 'serverless' }
    await using worker = await connectToDatabase(options)
    worker.workflow('left', (one) => one.waitFor('go').catch(() => one.waitFor('never')), {
      cancellation: 'unwind',
    })
    const run = await worker.workflows.start('left', null)
    await worker.work({ forMs: 60_000 })
    const request = {
      target: { queue_name: run.queue, job_id: run.id },
      cleanupMs: 1_500,
      actor: 'Ada',
      address: '',
    }
    await openPool().query(
      "INSERT INTO mpreg.pair VALUES ('serverless/@/queue.erasures', 'a', $1)",
      [{ request, savedMs: 0 }],
    )
    await worker.work({ forMs: 60_000 })
    expect(await stateOf(run)).toBe('unknown')
  })

  it('is continued by a later replica, which also has the records of processes that have ended', async () => {
    const earlier = await start({ databaseUrl: server.url })
    const worker = earlier.workflow('left', (run) => run.waitFor('go'), { cancellation: 'unwind' })
    const run = await earlier.workflows.start('left', null, { tags: { left: 'a' } })
    await expect.poll(() => stateOf(run), WAIT).toBe('suspended')
    await worker.stop()
    await site.eraser.erase({ tags: { left: 'b' } }, { by: 'Grace' })
    await earlier.erase({ tags: { left: 'c' } })
    earlier.erase({ tags: { left: 'a' } }, { cleanupMs: 60_000 }).catch(() => {})
    await expect.poll(() => stateOf(run), WAIT).toBe('waiting')
    await earlier.stop()
    // This stands for the time after which an order counts as abandoned.
    await openPool().query(
      `UPDATE mpreg.pair SET value = value::jsonb || '{"savedMs":0}' WHERE namespace LIKE '%erasures'`,
    )

    const later = await startManaged('', { databaseUrl: server.url, name: undefined })
    onTestFinished(() => later.stop())
    later.node.workflow('left', (one) => one.waitFor('go'), { cancellation: 'unwind' })
    const records = async () => {
      const { body } = await later.json('/mgmt/v1/audit', {
        headers: { Authorization: `Bearer ${OPERATOR}` },
      })
      return (body.records as Record<string, string>[]).filter(
        ({ outcome, text }) => outcome === 'done' && text?.includes('left='),
      )
    }
    await expect
      .poll(records, { ...WAIT, interval: 200 })
      .toMatchObject([
        { actor: 'this node', text: 'the data with the tags left=a was erased: 1 run' },
        { node_id: earlier.url },
        { actor: expect.stringMatching(/^database user \w+ \(Grace\)$/) },
      ])
  })
})

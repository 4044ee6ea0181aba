import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { Pool } from 'pg'
import { assert, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { RawJson } from '../../../src/core/wire/index.ts'
import { connect, createNode, type SettingsInput } from '../../../src/index.ts'
import { PLAIN_JOB } from '../../../src/jobs/server/front/jobs/job-store.ts'
import { queueSystem } from '../../../src/jobs/server/system.ts'
import { GroupCommit } from '../../../src/node/storage/sqlite/group-commit.ts'
import { connect as connectToDatabase } from '../../../src/postgres.ts'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../../node/storage/postgres-server.ts'
import { OPERATOR, startManaged } from '../../observe/monitoring/job-browser.ts'
import { sampleTests } from '../../support/sampled.ts'
import { eventErasurePromises, freeze, TRIGGERS } from './events.ts'
import { erasurePromises, type Site, stateOf, WAIT } from './promises.ts'
import { repetitionPromises } from './repetitions.ts'
import { dumpOf, filesIn } from './stored.ts'
import { successorPromises } from './successors.ts'

async function start(settings: SettingsInput) {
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

async function startForTest(settings: SettingsInput) {
  const node = await start(settings)
  onTestFinished(() => node.stop())
  return node
}

let site: Site

function commonPromises(): void {
  erasurePromises(() => site)
  successorPromises(() => site)
  repetitionPromises(() => site)
  eventErasurePromises(() => site)
}

describe('an erasure in memory', () => {
  beforeAll(async () => {
    const node = await start({})
    site = { node, eraser: node }
    return () => node.stop()
  })
  commonPromises()
})

describe('an erasure in SQLite, by a client of another node', () => {
  let dataDir: string
  beforeAll(async () => {
    dataDir = mkdtempSync(join(tmpdir(), 'mpreg-erasure-'))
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
  describe('keeps the promises of every storage', () => {
    sampleTests()
    commonPromises()
  })

  it('does not rewrite the file again while a backup reads it', async () => {
    const { node, stored } = site
    const tags = { tenant: 'backup' }
    await node.declareQueue('backup')
    await node.send('backup', 'x'.repeat(900_000))
    await node.send('backup', 'a text in the backup', { tags })
    const files = readdirSync(dataDir, { recursive: true, encoding: 'utf8' })
    const wal = join(dataDir, files.find((name) => name.endsWith('-wal')) as string)
    {
      using reader = new DatabaseSync(wal.slice(0, -'-wal'.length), { readOnly: true })
      reader.exec('BEGIN; SELECT count(*) FROM job')
      await expect(node.erase({ tags })).rejects.toThrow('wait for the backup')
      const { size } = statSync(wal)
      await expect(node.erase({ tags })).rejects.toThrow('wait for the backup')
      expect(statSync(wal).size - size).toBeLessThan(900_000)
    }
    await node.erase({ tags })
    expect((await stored?.())?.includes('a text in the backup')).toBe(false)
  })

  it('does not make the process wait for its storage when a job fails for good', async () => {
    const { node } = site
    await node.declareQueue('failing', { maxRetries: 0 })
    const job = await node.submit('failing', 0)
    // Each blocking call begins with this, and would last for the whole of a rewrite.
    using wait = vi.spyOn(Atomics, 'load')
    await using _ = node.consume('failing', () => Promise.reject(new Error('no')), { onError() {} })
    await expect.poll(() => stateOf(job), WAIT).toBe('failed')
    expect(wait).not.toHaveBeenCalled()
  })

  it('shares the rewrites of the file among erasures at the same time', async () => {
    const { node } = site
    await node.declareQueue('shared')
    using ask = vi.spyOn(GroupCommit.prototype, 'ask')
    await Promise.all([...'abcdefghij'].map((customer) => node.erase({ tags: { customer } })))
    // The last step of each pass over the file has this answer.
    const steps = ask.mock.settledResults.filter((_, at) => ask.mock.calls[at]?.[0] === 'scrub')
    const passes = steps.filter(({ value }) => value === 'done')
    // A pass that has failed or is still running would be missing from the count.
    expect(steps.filter(({ type }) => type !== 'fulfilled')).toEqual([])
    expect(steps.at(-1)?.value).toBe('done')
    expect(passes.length).toBeOneOf([1, 2, 3])
  })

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
    const freeErasedIds = () =>
      openPool().query("DELETE FROM mpreg.fingerprint WHERE ends < now() + interval '11 minutes'")
    site = { node, eraser, freeErasedIds, stored: () => dumpOf(server) }
    return async () => {
      await Promise.all([eraser.close(), node.stop()])
      await server.dispose()
    }
  })
  describe('keeps the promises of every storage', () => {
    sampleTests()
    commonPromises()
  })

  function openPool(): Pool {
    const pool = new Pool({ connectionString: server.url })
    onTestFinished(() => pool.end())
    return pool
  }

  it('keeps an erased event from the next run of its key', async () => {
    const { eraser, freeErasedIds, node } = site
    const tags = { customer: 'returning' }
    const triggers = TRIGGERS['start or signal']('changed')
    await node.workflow('cart', (run) => run.waitFor('never'), triggers).ready
    const send = () => node.events.send('changed', { id: 'c', text: 'an erased text' }, { tags })
    await (await send()).effects()
    const freezing = freeze(node, 'queue_job_signal')
    await send()
    const thaw = await freezing
    await eraser.erase({ tags })
    await freeErasedIds?.()
    await node.workflows.start('cart', null, { id: 'c' })
    await thaw()
    expect((await dumpOf(server)).includes('an erased text')).toBe(false)
  })

  it('gives a free id to a job with the forwarded headers of an old tick', async () => {
    const { eraser, freeErasedIds, node } = site
    await node.declareQueue('sync')
    const submit = () =>
      node.submit('sync', 0, { messageId: 'c', headers: { 'x-mpreg-scheduled': '1' } })
    await submit()
    await eraser.erase({ queue: 'sync', id: 'c' })
    await freeErasedIds?.()
    expect(await stateOf(await submit())).toBe('waiting')
  })

  it('refuses the late release of a blocked job', async () => {
    const { node } = site
    await node.declareQueue('blocked')
    const job = await node.submit('blocked', 0, { after: [await node.submit('blocked', 0)] })
    const queue = node.system(queueSystem)?.get('blocked')
    assert.isDefined(queue)
    const blocked = await queue.jobs.blockedJob(job.id)
    assert.isDefined(blocked)
    expect(blocked.repeatKey).toBeDefined()
    await node.erase({ queue: 'blocked', id: job.id })
    const answer = await queue.enqueue({
      topic: 'a',
      payload: new RawJson('0'),
      options: PLAIN_JOB,
      id: job.id,
      repeatKey: blocked.repeatKey,
      isRelease: true,
    })
    // The tombstone makes the release count as the repetition of a message that has no id.
    expect(answer).toMatchObject({ success: true, message_id: '' })
    const stored = await openPool().query('SELECT FROM mpreg.message WHERE name = $1', [job.id])
    expect(stored.rows).toEqual([])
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
    worker.workflow('left', (one) => one.waitFor('go').catch(() => one.waitFor('never')), {})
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
      [{ request, savedMs: 0, stage: { is: 'running' } }],
    )
    await worker.work({ forMs: 60_000 })
    expect(await stateOf(run)).toBe('unknown')
  })

  /** This stands for the time after which an order counts as abandoned. */
  const ageOrders = (pool: Pool, cluster: string) =>
    pool.query(
      `UPDATE mpreg.pair SET value = value::jsonb || '{"savedMs":0}' WHERE namespace = $1 RETURNING 1`,
      [`${cluster}/@/queue.erasures`],
    )

  it.each(['node', 'client'])(
    'leaves a queue outside the database to nodes, if a %s has begun',
    async (first) => {
      const options = { databaseUrl: server.url, clusterId: `mixed-${first}` }
      const pool = openPool()
      const token = 'the-token-of-both-nodes-of-this-test'
      const tokens = { peerAuthToken: token, peerAuthTokens: { nodes: token } }
      const node = await startForTest({ ...options, ...tokens })
      const dataDir = mkdtempSync(join(tmpdir(), 'mpreg-erasure-'))
      onTestFinished(() => rmSync(dataDir, { recursive: true }))
      const far = await startForTest({
        name: 'far',
        ...tokens,
        clusterId: options.clusterId,
        peers: [node.url],
        persistenceConfig: { mode: 'sqlite', dataDir },
      })
      await using worker = await connectToDatabase(options)
      await far.declareQueue('far')
      node.workflow('parent', (run) => run.job('job', 'far', 0))
      const run = await node.workflows.start('parent', null)
      await expect.poll(() => far.call('queue_peek', 'far'), WAIT).toHaveLength(1)
      await far.stop()
      const eraser = first === 'node' ? node : worker
      await expect(eraser.erase({ workflow: 'parent', id: run.id })).rejects.toThrow('queue far')
      await node.stop()
      await ageOrders(pool, options.clusterId)
      worker.workflow('other', () => 0)
      await worker.work({ forMs: 60_000 })
      expect(await stateOf(worker.workflows.get('parent', run.id))).toBe('cancelled')
      expect((await ageOrders(pool, options.clusterId)).rows.length).toBe(1)
    },
  )

  it('writes the audit record that a node could not store before it stopped', async () => {
    const options = { databaseUrl: server.url, clusterId: 'audited' }
    const pool = openPool()
    const isRecord = "(namespace = 'audited/@/audit.records' AND value LIKE '%erased%')"
    const node = await startForTest(options)
    await node.declareQueue('mails')
    const { id } = await node.submit('mails', 0)
    await pool.query(`ALTER TABLE mpreg.pair ADD CONSTRAINT fails CHECK (NOT ${isRecord})`)
    await node.erase({ queue: 'mails', id })
    await node.stop()
    await pool.query('ALTER TABLE mpreg.pair DROP CONSTRAINT fails')
    await ageOrders(pool, 'audited')
    await startForTest(options)
    await expect.poll(async () => (await ageOrders(pool, 'audited')).rows.length, WAIT).toBe(0)
    expect((await pool.query(`SELECT value FROM mpreg.pair WHERE ${isRecord}`)).rows).toEqual([
      { value: expect.stringContaining('was erased: 1 job') },
    ])
  })

  it('is continued by a later replica, which also has the records of processes that have ended', async () => {
    const earlier = await start({ databaseUrl: server.url })
    const worker = earlier.workflow('left', (run) => run.waitFor('go'))
    const run = await earlier.workflows.start('left', null, { tags: { left: 'a' } })
    await expect.poll(() => stateOf(run), WAIT).toBe('suspended')
    await worker.stop()
    await site.eraser.erase({ tags: { left: 'b' } }, { by: 'Grace' })
    await earlier.erase({ tags: { left: 'c' } })
    earlier.erase({ tags: { left: 'a' } }, { cleanupMs: 60_000 }).catch(() => {})
    await expect.poll(() => stateOf(run), WAIT).toBe('waiting')
    await earlier.stop()
    await ageOrders(openPool(), 'shop')

    const later = await startManaged('', { databaseUrl: server.url, name: undefined })
    onTestFinished(() => later.stop())
    later.node.workflow('left', (one) => one.waitFor('go'))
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

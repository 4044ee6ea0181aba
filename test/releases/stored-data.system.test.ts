/** This release opens what each release has stored, and finishes its open work. */
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { Client as PostgresClient } from 'pg'
import { expect, it, onTestFinished } from 'vitest'
import { type Client, connect, type ServerMethods, type SettingsInput } from '../../src/index.ts'
import { createPostgresServer, isPostgresNeeded } from '../node/storage/postgres-server.ts'
import { inPostgres, inSqlite, startNode } from '../support/nodes.ts'
import { sampleOf } from '../support/sampled.ts'
import { CACHE_KEY, defineWorkflows, holds, SETTINGS, TEXT } from './stored-work.ts'

const FOLDER = join(import.meta.dirname, 'stored')

const filesOf = (pattern: string) => globSync(pattern, { cwd: FOLDER }).sort()
const contentOf = (file: string) => gunzipSync(readFileSync(join(FOLDER, file)))

async function runSql(connectionString: string, sql: string): Promise<void> {
  const database = new PostgresClient({ connectionString })
  await database.connect()
  await database.query(sql).finally(() => database.end())
}

async function checkQueues(client: Client): Promise<void> {
  expect(await client.call('queue_info', 'mails')).toMatchObject({ paused: true })
  const sent = [0, 1, 2, 3, 4].map((no) => ({ payload: { no, text: TEXT } }))
  expect(await client.call('queue_dead_letters', 'mails', 10)).toMatchObject([{ message: sent[0] }])
  await client.queues.resume('mails')
  expect(await client.call('queue_receive', 'mails', 10)).toMatchObject(sent.slice(2))
  expect(await client.call('queue_info', 'reports')).toMatchObject({
    schedules: [{ name: 'daily', cron: '0 9 * * 1-5', time_zone: 'Europe/Berlin' }],
  })
}

async function checkJobs(client: Client): Promise<void> {
  expect((await client.job('squares', 'blocked').status()).state).toBe('blocked')
  client.consume<number>('squares', ({ payload }) => payload ** 2)
  expect(await client.job('squares', 'blocked').result()).toBe(16)
  expect(await client.job('squares', 'first').result()).toBe(9)
  const ordered: unknown[] = []
  client.consume('ordered', ({ payload }) => void ordered.push(payload), { concurrency: 5 })
  await expect.poll(() => ordered).toEqual([0, 1, 2, 3, 4])
}

async function checkRuns(client: Client & ServerMethods, file: string): Promise<void> {
  const steps = await defineWorkflows(client, file, true)
  const run = (workflow: string, id: string) => client.workflows.get(workflow, id)
  const cancelled = { state: 'cancelled' }
  await client.queues.resume('workflow.approval')
  for (const id of ['waiting', 'not-begun']) await run('approval', id).signal('go', id)
  expect(await run('approval', 'waiting').result()).toEqual(['stored', 'waiting', 'read'])
  expect(await run('approval', 'not-begun').result()).toEqual(['read', 'not-begun', 'read'])
  expect(await run('approval', 'unwanted').cancel()).toBe(true)
  await expect.poll(() => run('approval', 'unwanted').status()).toMatchObject(cancelled)
  expect(await run('broken', 'failed').retry()).toBe(true)
  expect(await run('broken', 'failed').result()).toEqual(['stored', 'mended'])
  if (holds(file, 'children')) {
    await run('approval', 'child').signal('go', 'on')
    expect(await run('parent', 'parent').result()).toEqual(['stored', 'on', 'read'])
  }
  if (holds(file, 'events')) {
    await client.events.send('paid', { order: 1 })
    expect(await run('order', 'placed~1').result()).toEqual({ order: 1 })
  }
  if (holds(file, 'match')) {
    await client.events.send('left', { user: 'user-2' })
    await expect.poll(() => run('order', 'placed~2').status()).toMatchObject(cancelled)
  }
  // Only the run that had not begun executes its first step here.
  expect(steps.filter((step) => step === 'before')).toHaveLength(1)
}

async function checkWork(file: string, storage: SettingsInput): Promise<Client> {
  const client = await connect((await startNode({ ...SETTINGS, ...storage })).url)
  onTestFinished(() => client.close())
  await checkQueues(client)
  if (holds(file, 'jobs')) await checkJobs(client)
  if (holds(file, 'runs')) await checkRuns(client, file)
  return client
}

it.for(filesOf('*.sqlite.gz'))('opens %s whole', async (file) => {
  const storage = await inSqlite()
  writeFileSync(join(`${storage.persistenceConfig?.dataDir}`, 'mpreg.sqlite'), contentOf(file))
  const client = await checkWork(file, storage)
  // Without its former addresses, a node on another port takes the entry for another node's copy.
  if (holds(file, 'addresses')) expect(await client.cache.get(CACHE_KEY)).toBe(TEXT)
})

it.runIf(isPostgresNeeded).for(sampleOf(filesOf('*.sql.gz')))('opens %s whole', async (file) => {
  const storage = await inPostgres()
  await runSql(`${storage.databaseUrl}`, contentOf(file).toString())
  await checkWork(file, storage)
})

it.runIf(isPostgresNeeded)(
  'gives a role the same rights on the new table of tags as on jobs',
  async () => {
    const server = await createPostgresServer()
    onTestFinished(() => server.dispose())
    await server.start()
    await runSql(server.url, contentOf('0.6.0.sql.gz').toString())
    await runSql(
      server.url,
      `CREATE ROLE "the app"; CREATE ROLE reader; GRANT USAGE ON SCHEMA mpreg TO PUBLIC;
    GRANT SELECT ON mpreg.job TO PUBLIC;
    GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA mpreg TO "the app"`,
    )
    const node = await startNode({ ...SETTINGS, databaseUrl: server.url })
    await node.submit('squares', 0, { tags: { tenant: 'acme' } })
    await runSql(server.url, 'SET ROLE "the app"; DELETE FROM mpreg.job_tag WHERE false')
    await runSql(server.url, 'SET ROLE reader; SELECT FROM mpreg.job_tag')
    await expect(runSql(server.url, 'SET ROLE reader; DELETE FROM mpreg.job_tag')).rejects.toThrow(
      'permission denied',
    )
  },
)

/**
 * `node test/releases/store.ts CHECKOUT NAME [SETTINGS]` lets the release in a checkout write its
 * files into `stored`. NAME begins with the version, and SETTINGS are further settings as JSON.
 */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { gzipSync } from 'node:zlib'
import type * as Mpreg from '../../src/index.ts'
import { createPostgresServer } from '../node/storage/postgres-server.ts'
import { CACHE_KEY, defineWorkflows, holds, KEPT_SECONDS, SETTINGS, TEXT } from './stored-work.ts'

const [checkout = '', name = '', more = '{}'] = process.argv.slice(2)
const entry = pathToFileURL(resolve(checkout, 'src', 'index.ts')).href
const { connect, createNode }: typeof Mpreg = await import(entry)
const given: Pick<Mpreg.SettingsInput, 'defaults'> = JSON.parse(more)

async function storeQueues(client: Mpreg.Client): Promise<void> {
  await client.call('queue_create', 'mails', { max_retries: 0 })
  for (let no = 0; no < 5; no++) await client.call('queue_send', 'mails', { no, text: TEXT })
  const taken = (await client.call('queue_receive', 'mails', 2)) as { message_id: string }[]
  await client.callWith({ kwargs: { requeue: false } }, 'queue_nack', 'mails', taken[0]?.message_id)
  await client.call('queue_ack', 'mails', taken[1]?.message_id)
  await client.call('queue_pause', 'mails')
  await client.call('queue_create', 'reports')
  const inBerlin = { kwargs: { time_zone: 'Europe/Berlin' } }
  await client.callWith(inBerlin, 'queue_schedule', 'reports', 'daily', '0 9 * * 1-5', 'report')
}

async function storeJobs(client: Mpreg.Client): Promise<void> {
  await client.call('queue_create', 'squares')
  const first = await client.submit('squares', 3, { messageId: 'first' })
  await client.submit('squares', 4, { messageId: 'blocked', after: [first] })
  await client.call('queue_create', 'ordered')
  for (let no = 0; no < 5; no++) await client.send('ordered', no, { orderKey: 'key' })
}

async function storeRuns(client: Mpreg.Client & Mpreg.ServerMethods): Promise<void> {
  async function until(state: string, workflow: string, id: string): Promise<void> {
    while ((await client.workflows.get(workflow, id).status()).state !== state) await sleep(50)
  }
  await defineWorkflows(client, name, false)
  for (const id of ['waiting', 'unwanted']) {
    await client.workflows.start('approval', null, { id })
    await until('suspended', 'approval', id)
  }
  await client.workflows.start('broken', null, { id: 'failed' })
  await until('failed', 'broken', 'failed')
  if (holds(name, 'children')) {
    await client.workflows.start('parent', null, { id: 'parent' })
    await until('suspended', 'approval', 'child')
    await until('suspended', 'parent', 'parent')
  }
  if (holds(name, 'events')) {
    for (const order of [1, 2]) {
      await client.events.send('placed', { order, user: `user-${order}` }, { id: `${order}` })
      await until('suspended', 'order', `placed~${order}`)
    }
  }
  await client.queues.pause('workflow.approval')
  await client.workflows.start('approval', null, { id: 'not-begun' })
}

async function store(storage: Mpreg.SettingsInput): Promise<void> {
  const node = await createNode({ ...SETTINGS, ...given, ...storage })
  await node.start()
  const client = await connect({
    url: node.url,
    ...(given.defaults && { defaults: given.defaults }),
  })
  await storeQueues(client)
  await client.cache.put(CACHE_KEY, TEXT, { ttlSeconds: KEPT_SECONDS })
  if (holds(name, 'jobs')) await storeJobs(client)
  if (holds(name, 'runs')) await storeRuns(client)
  await client.close()
  await node.stop()
}

function write(extension: string, content: Uint8Array | string): void {
  const file = new URL(`stored/${name}.${extension}.gz`, import.meta.url)
  writeFileSync(file, gzipSync(content, { level: 9 }), { flag: 'wx' })
}

const dataDir = mkdtempSync(join(tmpdir(), 'mpreg-stored-'))
try {
  await store({ persistenceConfig: { mode: 'sqlite', dataDir } })
  // Closing the last connection moves the write-ahead log into the file.
  const database = new DatabaseSync(join(dataDir, 'mpreg.sqlite'))
  database.exec('VACUUM')
  database.close()
  write('sqlite', readFileSync(join(dataDir, 'mpreg.sqlite')))
} finally {
  rmSync(dataDir, { recursive: true })
}

if (holds(name, 'jobs')) {
  const server = await createPostgresServer()
  try {
    await server.start()
    // The setting `databaseUrl` came with workflows.
    await store(
      holds(name, 'runs')
        ? { databaseUrl: server.url }
        : { persistenceConfig: { mode: 'postgres', postgresUrl: server.url } },
    )
    const options = ['--inserts', '--no-owner', '--no-privileges', server.url]
    const dump = execFileSync(join(server.programs, 'pg_dump'), options, { encoding: 'utf8' })
    // Only psql understands these commands.
    write('sql', dump.replaceAll(/^\\(?:un)?restrict .*\n/gm, ''))
  } finally {
    await server.dispose()
  }
}

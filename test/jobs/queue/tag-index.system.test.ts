/** The rows of the indexes of tags come and go with their jobs and messages. */

import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { Client } from 'pg'
import { expect, it } from 'vitest'
import * as mpreg from '../../../src/index.ts'
import { connect } from '../../../src/postgres.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { inPostgres, inSqlite, startNode } from '../../support/nodes.ts'

const tags = { customer: 'c-17', tenant: 'acme' }

it('SQLite finds a message that is only on the disk, and forgets the tags of what is gone', async () => {
  const storage = await inSqlite()
  const node = await startNode(storage)
  await using client = await mpreg.connect(node.url)
  await node.declareQueue('mails', { keepJobsMax: 1 })
  await client.queues.peek('mails', { tags })
  await Promise.all(Array.from({ length: 1_500 }, (_, at) => node.send('mails', at)))
  await node.send('mails', 'last', { tags })
  expect(await client.queues.peek('mails', { tags })).toMatchObject([{ payload: 'last' }])
  await client.queues.purge('mails')
  node.consume('mails', () => 0)
  for (const options of [{ tags }, {}, {}]) await (await node.submit('mails', 0, options)).result()
  await expect.poll(async () => (await node.jobs.list('mails', { tags })).jobs).toEqual([])
  await node.stop()
  const folder = storage.persistenceConfig?.dataDir as string
  const file = readdirSync(folder, { recursive: true }).find((name) =>
    `${name}`.endsWith('.sqlite'),
  )
  using db = new DatabaseSync(join(folder, `${file}`))
  const left =
    "SELECT term FROM message_tag UNION SELECT name FROM job_part WHERE name LIKE 'tag/%'"
  expect(db.prepare(left).all()).toEqual([])
})

it.runIf(isPostgresNeeded)('mpreg/postgres tags work in a transaction, and lists it', async () => {
  const databaseUrl = (await inPostgres()).databaseUrl as string
  await using worker = await connect(databaseUrl)
  await using client = await connect(databaseUrl)
  worker.workflow('order', (run) => run.tags)
  await worker.declareQueue('mails')
  await worker.workflows.start('order', 0)
  const transaction = new Client({ connectionString: databaseUrl })
  await transaction.connect()
  await using _ = { [Symbol.asyncDispose]: () => transaction.end() }
  for (const end of ['ROLLBACK', 'COMMIT']) {
    await transaction.query('BEGIN')
    await client.workflows.start('order', 0, { id: end, tags, transaction })
    await client.send('mails', 0, { tags, transaction })
    await transaction.query(end)
  }
  for (const { workflows } of [client, worker])
    expect((await workflows.list({ tags })).runs).toMatchObject([{ id: 'COMMIT', tags }])
  const count = async (rows: string) =>
    (await transaction.query(`SELECT FROM mpreg.${rows}`)).rows.length
  expect([await count('job_tag'), await count('message WHERE tags IS NOT NULL')]).toEqual([2, 2])
  // The connections of nodes have these settings, under which a plain query would not use the
  // index.
  await transaction.query(`BEGIN; SET LOCAL enable_bitmapscan = off; SET LOCAL enable_seqscan = off;
    SELECT FROM mpreg.tagged_messages(1, '{"customer": "c-17"}')`)
  const scans = "SELECT pg_stat_get_xact_numscans('mpreg.message_tags'::regclass)::integer AS count"
  const { rows } = await transaction.query<{ count: number }>(scans)
  expect(rows[0]?.count).toBeGreaterThan(0)
  await transaction.query('DELETE FROM mpreg.queue')
  expect(await count('job_tag')).toBe(0)
})

/** What the migration does with the replicas and the rows that it finds in an older database. */
import * as fc from 'fast-check'
import { Client } from 'pg'
import { describe, expect, it, type TestContext } from 'vitest'
import { JOB_WAITER_HEADER } from '../../../src/jobs/wire/index.ts'
import { MIGRATIONS } from '../../../src/node/storage/postgres/migrations/all.ts'
import { migrate } from '../../../src/node/storage/postgres/schema.ts'
import { startQueueNode } from '../../jobs/queue/start-queue-node.ts'
import { suspended } from '../../jobs/workflows/flows.ts'
import { sampled } from '../../support/sampled.ts'
import { isPostgresNeeded } from './postgres-server.ts'
import { createDatabase } from './shared-postgres.ts'

const PLACE = 'the database'
const LAST_MIGRATION_OF = { '0.3.0': 5, '0.5.0': 100, '0.7.0': 130, '0.8.0': 141 }
const REFUSAL = {
  code: 'storage_in_use',
  message: expect.stringMatching(/ws:\/\/ada.*older than 0\.8\.0.*Stop/),
}

const OWNER = "INSERT INTO mpreg.owner VALUES ('run', 'ws://ada', now())"
const REPLICA = `${OWNER}; INSERT INTO mpreg.replica VALUES ('id', 'run', 'shop', 'ada', '{}', '', false)`

async function databaseOf(
  { onTestFinished }: TestContext,
  release: keyof typeof LAST_MIGRATION_OF,
) {
  const { dispose, url } = await createDatabase()
  const [session, migrating] = [
    new Client({ connectionString: url }),
    new Client({ connectionString: url }),
  ]
  await Promise.all([session.connect(), migrating.connect()])
  let heartbeats: NodeJS.Timeout | undefined
  onTestFinished(async () => {
    clearInterval(heartbeats)
    // Statements run in order, so this waits for the heartbeats that are under way.
    await session.query('SELECT')
    await Promise.all([session.end(), migrating.end()])
    await dispose()
  })
  const migrateTo = (last: number) =>
    migrate(migrating, PLACE, { migrations: MIGRATIONS.filter(({ number }) => number <= last) })
  await migrateTo(LAST_MIGRATION_OF[release])
  const sql = async (text: string) => (await session.query(text)).rows
  return {
    url,
    sql,
    migrateTo,
    migrate: () => migrate(migrating, PLACE),
    beat() {
      heartbeats = setInterval(() => sql('UPDATE mpreg.owner SET seen = now()'), 200)
    },
  }
}

describe.runIf(isPostgresNeeded).concurrent('the migration of an older database', () => {
  it.for([
    ['0.3.0', OWNER],
    ['0.7.0', REPLICA],
  ] as const)('is refused while a node of %s runs', async ([release, registration], test) => {
    const database = await databaseOf(test, release)
    await database.sql(registration)
    database.beat()
    await test.expect(database.migrate()).rejects.toMatchObject(REFUSAL)
    const applied = await database.sql('SELECT max(number) FROM mpreg.migration')
    test.expect(applied).toEqual([{ max: LAST_MIGRATION_OF[release] }])
  })

  it('is refused while a replica runs that was there before release 0.8.0', async (test) => {
    const database = await databaseOf(test, '0.7.0')
    await database.sql(REPLICA)
    await database.migrateTo(LAST_MIGRATION_OF['0.8.0'])
    database.beat()
    await test.expect(database.migrate()).rejects.toMatchObject(REFUSAL)
  })

  it('runs beside a replica of 0.8.0, and keeps the format and the record that it needs', async (test) => {
    const database = await databaseOf(test, '0.8.0')
    await database.sql(REPLICA)
    database.beat()
    await database.migrate()
    const found = await database.sql(
      'SELECT format FROM mpreg.format, mpreg.migration WHERE number = 141',
    )
    test.expect(found).toEqual([{ format: 2 }])
  })

  it.for(['0 s', '1 year', '-1 year'])(
    'runs if an older replica was killed, and its last heartbeat is %s old',
    async (age, test) => {
      const database = await databaseOf(test, '0.7.0')
      await database.sql(`${REPLICA}; UPDATE mpreg.owner SET seen = seen - interval '${age}'`)
      await test.expect(database.migrate()).resolves.toBeUndefined()
    },
  )

  it('gives columns to what the rows have only as text, and refuses further rows without them', async (test) => {
    const database = await databaseOf(test, '0.5.0')
    const options = '{"priority":-3,"delay_seconds":1.5,"max_retries":7,"headers":{}}'
    const insert = `
      INSERT INTO mpreg.message (queue, name, body, died, reason, topic, rank, deliveries_max, pulled_for, pushed_for)
      SELECT 1, name, head || chr(10) || '{"priority":9}', died, reason, 't', 0, 1, 9, 9 FROM (VALUES
        ('job', '[ "job","t","g",1,${options}]', NULL, NULL),
        ('letter', '["letter","t","g",1,null]', now(), 'Max retries exceeded')) given (name, head, died, reason)`
    await database.sql(`
      INSERT INTO mpreg.queue (cluster, name, config) VALUES ('shop', 'mails', '{}');
      ${insert};
      INSERT INTO mpreg.job (queue, name, state, message, envelope)
      SELECT 1, name, 'suspended', '[ "run","t","g",1,${options}]', jsonb_build_object('wait', jsonb_build_object('reason', reason))
      FROM (VALUES ('parent', 'workflow ''child'''), ('sleeper', 'sleep')) given (name, reason)`)
    await database.migrate()

    const { expect } = test
    const columns = `SELECT json_build_array(is_job, reason_code, priority, max_retries, delay_seconds, job_facts) AS columns
      FROM mpreg.message ORDER BY name`
    expect(await database.sql(columns)).toEqual([
      { columns: [true, null, -3, 7, 1.5, { timeOffset: 16 }] },
      { columns: [false, 'exhausted', null, null, 0, null] },
    ])
    const envelope = { job_facts: { timeOffset: 16 }, priority: -3, max_retries: 7 }
    const envelopes = "SELECT envelope FROM mpreg.job WHERE state = 'suspended' ORDER BY name"
    expect(await database.sql(envelopes)).toEqual([
      { envelope: { ...envelope, wait: { reason: "workflow 'child'", isForJob: true } } },
      { envelope: { ...envelope, wait: { reason: 'sleep' } } },
    ])
    await expect(database.sql(insert.replace('1, name', "1, name || '2'"))).rejects.toMatchObject({
      column: 'is_job',
    })
  })

  it('finds the same facts in a message as a node states, and leaves stated ones alone', async (test) => {
    const database = await databaseOf(test, '0.8.0')
    const node = await startQueueNode('Ada', { databaseUrl: database.url })
    test.onTestFinished(() => node.stop())
    await node.workflow('nap', (run) => run.sleep('night', 3_600_000)).ready
    await suspended(await node.workflows.start('nap', null))
    await node.declareQueue('workflow.facts')
    const text = fc.string({ unit: 'grapheme', minLength: 1, maxLength: 3 })
    const headers = fc.record(
      {
        [JOB_WAITER_HEADER]: fc.string({ minLength: 1 }),
        traceparent: fc.constant(`00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`),
        other: fc.constant(`"${JOB_WAITER_HEADER}":"1"`),
      },
      { requiredKeys: [] },
    )
    const options = fc.record({ headers, replaceKey: text, user: text }, { requiredKeys: [] })
    for (const given of await fc.sample(options, { numRuns: sampled(100) }))
      await node.workflows.start('facts', { [JOB_WAITER_HEADER]: '1' }, given)
    await node.stop()

    const read = () =>
      database.sql(`
        SELECT name, job_facts FROM mpreg.message
        UNION ALL SELECT name, envelope->'job_facts' FROM mpreg.job WHERE state = 'suspended'
        ORDER BY name`)
    const migrateAgain = async () => {
      await database.sql('DELETE FROM mpreg.migration WHERE number > 141')
      await database.migrate()
    }
    const stated = await read()
    test.expect(stated.length).toBeGreaterThan(20)
    await migrateAgain()
    test.expect(await read()).toEqual(stated)
    await database.sql(`
      UPDATE mpreg.message SET job_facts = NULL;
      UPDATE mpreg.job SET envelope = envelope || '{"job_facts":null}'`)
    await migrateAgain()
    test.expect(await read()).toEqual(stated)
  })
})

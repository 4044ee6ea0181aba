/** The functions and constraints of the schema in PostgreSQL. */
import { createHash } from 'node:crypto'
import { Pool } from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import type { Node } from '../../../src/index.ts'
import { FUNCTIONS } from '../../../src/node/storage/postgres/functions/all.ts'
import { MIGRATIONS } from '../../../src/node/storage/postgres/migrations/all.ts'
import { startQueueNode } from '../../jobs/queue/start-queue-node.ts'
import { createPostgresServer, isPostgresNeeded, type PostgresServer } from './postgres-server.ts'

type Explained = { 'QUERY PLAN': [{ Plan: Record<string, number> }] }

it('defines the functions under a new number whenever they change after a release', () => {
  const { number, sql } = MIGRATIONS.at(-1) ?? {}
  const hash = createHash('sha256').update(FUNCTIONS).digest('hex').slice(0, 12)
  expect([number, sql === FUNCTIONS, hash]).toEqual([143, true, 'ba88ca18de99'])
})

describe.runIf(isPostgresNeeded)('the schema', () => {
  let server: PostgresServer
  let node: Node
  let pool: Pool
  beforeAll(async () => {
    server = await createPostgresServer()
    await server.start()
    node = await startQueueNode('Ada', { databaseUrl: server.url })
    await node.declareQueue('checked')
    pool = new Pool({ connectionString: server.url })
  })
  afterAll(async () => {
    await Promise.all([node.stop(), pool.end()])
    await server.dispose()
  })

  const names = async (sql: string) =>
    (await pool.query<{ name: string }>(sql)).rows.map(({ name }) => name).sort()
  const defined = (pattern: RegExp) =>
    [...FUNCTIONS.matchAll(pattern)].map(([, name]) => name).sort()

  it('has no function or trigger whose body is only in a migration', async () => {
    // Only migration 142 and the statements of release 0.8.0 use these two.
    expect(
      await names(`SELECT proname AS name FROM pg_proc WHERE pronamespace = 'mpreg'::regnamespace
        AND proname NOT IN ('facts_in_headers', 'message_option')`),
    ).toEqual(defined(/CREATE OR REPLACE FUNCTION mpreg\.(\w+)/g))
    expect(await names('SELECT tgname AS name FROM pg_trigger WHERE NOT tgisinternal')).toEqual(
      defined(/CREATE (?:CONSTRAINT )?TRIGGER (\w+)/g),
    )
  })

  it.each([
    ['job_state_is_known', "state = 'lost', ended = now()"],
    ['job_ended_has_time', "state = 'completed'"],
    ['job_ended_has_time', 'ended = now()'],
    ['job_wait_is_stored', "state = 'suspended'"],
    ['job_wait_is_stored', "state = 'blocked'"],
    ['job_parent_is_named', "parent = ''"],
    ['job_slot_is_whole', "slot_stage = 'waiting', slot_key = 'north'"],
    ['job_slot_is_whole', "slot_stage = 'begun', slot_key = 'north', slot_depth = 1"],
  ])('refuses a job that breaks %s with %s', async (constraint, change) => {
    const { id } = await node.submit('checked', null)
    const update = pool.query(`UPDATE mpreg.job SET ${change} WHERE name = $1`, [id])
    await expect(update).rejects.toMatchObject({ constraint })
  })

  it('acknowledges the rest of a batch in which the server rejects one id', async () => {
    await node.declareQueue('batch')
    const ids = await Promise.all([1, 2, 3].map((payload) => node.send('batch', payload)))
    const ask = (fun: string, more: object) =>
      node.callWith({ kwargs: { queue_name: 'batch', subscriber_id: 'w', ...more } }, fun)
    expect(await ask('queue_receive', { max_messages: 3 })).toHaveLength(3)
    const messages = [ids[0], '\0', ids[1]].map((id) => [id, 1])
    await expect(ask('queue_ack_many', { messages })).rejects.toThrow()
    const left = `SELECT m.name FROM mpreg.message m JOIN mpreg.queue q ON q.number = m.queue
      WHERE q.name = 'batch'`
    await expect.poll(() => names(left), { timeout: 20_000 }).toEqual([ids[2]])
  })

  it('does not queue a blocked job that another node purges during its release', async () => {
    for (const name of ['parts', 'books']) await node.declareQueue(name)
    const other = await startQueueNode('Bob', { databaseUrl: server.url })
    onTestFinished(() => other.stop())
    const part = await node.submit('parts', null)
    const { id } = await node.submit('books', null, { after: [part] })
    // The release has read the blocked job, and its message then waits for this lock.
    const session = await pool.connect()
    onTestFinished(() => session.release(true))
    await session.query('BEGIN')
    await session.query('SELECT pg_advisory_xact_lock(7)')
    await pool.query(`CREATE FUNCTION public.held() RETURNS trigger LANGUAGE plpgsql
        SET lock_timeout = 0 AS 'BEGIN PERFORM pg_advisory_xact_lock(7); RETURN NEW; END';
      CREATE TRIGGER held BEFORE INSERT ON mpreg.message FOR EACH ROW EXECUTE FUNCTION public.held()`)
    const consumer = node.consume('parts', () => 1)
    const isHeld = "SELECT FROM pg_locks WHERE locktype = 'advisory' AND objid = 7 AND NOT granted"
    await vi.waitUntil(async () => (await pool.query(isHeld)).rows.length, 60_000)
    expect(await other.call('queue_purge', 'books')).toMatchObject({ purged: 1 })
    await session.query('COMMIT')
    // This waits for the release to commit.
    await pool.query('DROP FUNCTION public.held CASCADE')
    await consumer.stop()
    const left = `SELECT state, m.id FROM mpreg.job LEFT JOIN mpreg.message m USING (queue, name)
      WHERE name = $1`
    expect((await pool.query(left, [id])).rows).toEqual([{ state: 'removed', id: null }])
  })

  it('gives a slot at a cost that does not grow with the number of keys that wait', async () => {
    /** Returns the number of pages that are read to give the slot of an ended run to the next. */
    async function pagesWith(keys: number): Promise<number> {
      const name = `keys-${keys}`
      await node.declareQueue(`workflow.${name}`, { maxOpenPerKey: 1 })
      for (const place of [1, 2])
        await Promise.all(
          Array.from({ length: keys }, (_, key) =>
            node.workflows.start(name, null, { id: `${key}-${place}`, fairKey: `${key}` }),
          ),
        )
      const queue = `(SELECT number FROM mpreg.queue WHERE name = 'workflow.${name}')`
      const isQuiet = `SELECT FROM mpreg.job WHERE queue = ${queue} AND state = 'queued'
        HAVING count(*) = ${keys} AND NOT EXISTS (SELECT FROM mpreg.slot_change)`
      await vi.waitUntil(async () => (await pool.query(isQuiet)).rows.length, 60_000)
      await pool.query('VACUUM ANALYZE')
      const client = await pool.connect()
      let pages = 0
      // The first round also reads the catalog.
      for (const key of [0, 1]) {
        await client.query(`BEGIN; UPDATE mpreg.job SET state = 'completed', ended = now()
          WHERE queue = ${queue} AND name = '${key}-1'`)
        const { rows } = await client.query<Explained>(
          `EXPLAIN (ANALYZE, BUFFERS, FORMAT JSON) SELECT * FROM mpreg.advance_slots(${queue}, 200)`,
        )
        const plan = rows[0]?.['QUERY PLAN'][0].Plan
        pages = Number(plan?.['Shared Hit Blocks']) + Number(plan?.['Shared Read Blocks'])
        const next = `SELECT slot_stage FROM mpreg.job WHERE queue = ${queue} AND name = '${key}-2'`
        expect((await client.query(next)).rows).toEqual([{ slot_stage: 'begun' }])
        await client.query('ROLLBACK')
      }
      client.release()
      return pages
    }
    const few = await pagesWith(20)
    expect(await pagesWith(1_000)).toBeLessThan(2 * few)
  })
})

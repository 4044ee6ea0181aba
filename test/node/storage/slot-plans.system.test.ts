/** Counts the pages and rows that the statements about slots read, which shows a bad plan. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { Database } from '../../../src/core/storage/postgres/database.ts'
import type { Query } from '../../../src/core/storage/postgres/query.ts'
import { PostgresQueueTables } from '../../../src/jobs/storage/postgres/queues.ts'
import { Wakes } from '../../../src/jobs/storage/postgres/wakes.ts'
import { openPostgresStorage } from '../../../src/node/storage/index.ts'
import { createPostgresServer, isPostgresNeeded, type PostgresServer } from './postgres-server.ts'

const KEYS = 200
const LINE = 10
/** Each of these runs has a key of its own, for which no run waits. */
const BYSTANDERS = 20_000

describe.runIf(isPostgresNeeded)('the slots of runs in PostgreSQL', () => {
  let server: PostgresServer
  let database: Database
  const query: Query = (sql, values = []) => database.query(sql, values)
  const wakes = new Wakes('c', query)
  const store = new PostgresQueueTables({ cluster: 'c', owner: 'o', node: () => 'n', query, wakes })
  const { slots } = store.jobs

  beforeAll(async () => {
    server = await createPostgresServer({ settings: ['autovacuum=off'] })
    await server.start()
    const { url } = server
    await openPostgresStorage({ url, cluster: '', node: '' }).close()
    // One connection listens, so all statements share the other.
    database = new Database({ url, node: '', connectionsMax: 2, onListening() {} })
    await database.open()
    await store.define('q', '{"max_open_per_key":1}')
    await query(`
      INSERT INTO mpreg.job
        (queue, name, state, message, envelope, slot_stage, slot_key, slot_order, slot_rivals)
      SELECT 1, k || '-' || place, 'suspended', '', '{}',
        CASE place WHEN 0 THEN 'begun' ELSE 'waiting' END, k, place, k || '-' || place
      FROM generate_series(1, ${KEYS + BYSTANDERS}) k,
        generate_series(0, CASE WHEN k <= ${KEYS} THEN ${LINE} ELSE 0 END) place`)
  })
  afterAll(async () => {
    await database.close()
    await server.dispose()
  })

  async function readSoFar(): Promise<number> {
    const [row] = await query<{ read: number }>(`
      SELECT sum(pg_stat_get_xact_blocks_fetched(oid) + pg_stat_get_xact_tuples_returned(oid))::integer AS read
      FROM pg_class WHERE relnamespace = 'mpreg'::regnamespace AND relname LIKE 'job%'`)
    return row?.read ?? 0
  }

  /** A call looks only at the keys that have changed. */
  async function advanceAll() {
    await query(`INSERT INTO mpreg.slot_change (queue, key) SELECT 1, generate_series(1, ${KEYS})`)
    return slots.advance(1, 200)
  }

  describe.each([
    ['without statistics', 'SELECT'],
    ['with statistics', 'ANALYZE mpreg.job'],
  ])('%s', (_, sql) => {
    beforeAll(async () => void (await query(sql)))

    it.each<[string, number, () => Promise<unknown>, object]>([
      ['advance all keys that have a line', 25 * KEYS, advanceAll, { begun: 0 }],
      ['advance no key', 60, () => slots.advance(1, 200), { begun: 0 }],
      [
        'count a line',
        60,
        () => slots.linesOf(1, Array(3).fill({ id: '', fairKey: '99', replaces: 'a' }), 100),
        Array(3).fill({ held: LINE }),
      ],
      [
        'name the holders',
        60,
        async () => (await slots.slotWaitOf(1, '99-5', 20))?.holders,
        ['99-0'],
      ],
      ['poll', 3 * KEYS * LINE, () => store.list(), [{ held: KEYS * LINE }]],
    ])('%s with at most %i reads', async (_, max, work, result) => {
      // The first call also reads for the planner.
      expect(await work()).toMatchObject(result)
      await query('BEGIN')
      const before = await readSoFar()
      await work()
      const read = (await readSoFar()) - before
      await query('COMMIT')
      expect(read).toBeGreaterThan(0)
      expect(read).toBeLessThanOrEqual(max)
    })
  })
})

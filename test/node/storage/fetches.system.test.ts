/**
 * Checks what makes a fetch cheap. A store that skips the gaps of its queues is compared with one
 * that reads everything.
 */
import * as fc from 'fast-check'
import { Client } from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { StorageError } from '../../../src/core/storage/index.ts'
import { Database } from '../../../src/core/storage/postgres/database.ts'
import type { Query } from '../../../src/core/storage/postgres/query.ts'
import type { CursorLimits } from '../../../src/jobs/storage/postgres/cursors.ts'
import { PostgresQueueTables } from '../../../src/jobs/storage/postgres/queues.ts'
import { surveyQueues } from '../../../src/jobs/storage/postgres/statements/spans.ts'
import { Wakes } from '../../../src/jobs/storage/postgres/wakes.ts'
import { openPostgresStorage } from '../../../src/node/storage/index.ts'
import { sampled } from '../../support/sampled.ts'
import { createPostgresServer, isPostgresNeeded, type PostgresServer } from './postgres-server.ts'

/** The audit would hide a mistake, so it examines almost nothing. */
const TINY: CursorLimits = { gapIds: 2, perSpan: 3, auditIdsMin: 0, quietMs: 0 }
const WANTED = { consumer: 'c', topics: null, lifetimeSeconds: null, perSecond: null }
const FAILURE = {
  reason: 'Max retries exceeded',
  detail: null,
  requeue: true,
  delaySeconds: 0,
  consumers: undefined,
} as const

describe.runIf(isPostgresNeeded)('fetches from PostgreSQL', () => {
  let server: PostgresServer
  let database: Database
  let clusters = 0
  let sent = 0
  const query: Query = (sql, values = []) => database.query(sql, values)

  beforeAll(async () => {
    server = await createPostgresServer({ settings: ['autovacuum=off'] })
    await server.start()
    const { url } = server
    await openPostgresStorage({ url, cluster: '', node: '' }).close()
    database = new Database({ url, node: '', connectionsMax: 3, onListening() {} })
    await database.open()
    await query("SELECT setval('mpreg.message_id_seq', 1000000)")
  })
  afterAll(async () => {
    await database.close()
    await server.dispose()
  })

  async function open(cursorLimits?: CursorLimits, through = query) {
    const cluster = `${clusters++}`
    const deps = { cluster, owner: cluster, node: () => 'n', query }
    const wakes = new Wakes(cluster, query)
    const limits = cursorLimits && { cursorLimits }
    const store = new PostgresQueueTables({ ...deps, wakes, ...limits, query: through })
    const plain = new PostgresQueueTables({ ...deps, wakes })
    await store.define('q', '{}')
    const queue = (await store.list())[0]?.number as number
    const add = (rank = 0, delaySeconds = 0) => {
      const id = `${sent++}`
      const timeouts = { deliveriesMax: 2, pulledSeconds: 600, pushedSeconds: 600 }
      const message = { id, body: id, topic: 't', key: null, fingerprint: undefined }
      return store.add(queue, { ...message, ...timeouts, rank, delaySeconds })
    }
    const take = async (max: number) =>
      (await store.fetch(queue, { ...WANTED, max })).messages.map(({ body }) => body)
    const claim = (id: string) => ({ id, consumer: 'c', attempt: undefined })
    async function handle(count: number) {
      await Promise.all(Array.from({ length: count }, () => add()))
      for (let left = count; left > 0; left -= 100)
        await Promise.all((await take(100)).map((id) => store.remove(queue, claim(id))))
    }
    return { store, plain, queue, add, take, claim, handle }
  }

  async function session(): Promise<Client> {
    const client = new Client({ connectionString: server.url })
    await client.connect()
    onTestFinished(() => client.end())
    return client
  }

  it('skip no message, and keep the order of delivery', { timeout: 300_000 }, async () => {
    const applications = [await session(), await session()]
    const count = fc.integer({ min: 1, max: 9 })
    const rank = fc.constantFrom(0, 0, 0, 1, -1, 7, -Number.MAX_SAFE_INTEGER)
    const one = <T extends string, U extends object>(does: T, fields: U) =>
      fc.record({ does: fc.constant(does), ...fields })
    const operation = fc.oneof(
      { weight: 3, arbitrary: one('add', { count, rank }) },
      { weight: 3, arbitrary: one('take', { count }) },
      { weight: 3, arbitrary: one('acknowledge', { count }) },
      { weight: 4, arbitrary: one('advance', {}) },
      one('delay', { rank }),
      one('fail', {}),
      one('redrive', {}),
      one('promote', {}),
      one('begin', { count, rank }),
      one('commit', { count }),
    )
    const commitAll = async () => {
      for (const application of applications) await application.query('COMMIT')
    }
    let skipping = 0
    const property = fc.property(
      fc.array(operation, { minLength: 10, maxLength: 60, size: 'max' }),
      async (operations: { does: string; count?: number; rank?: number }[]) => {
        // A case that fails must not leave its transactions open for the next one.
        await using _ = { [Symbol.asyncDispose]: commitAll }
        const { add, claim, plain, queue, store, take } = await open(TINY)
        const held: string[] = []
        for (const { count = 0, does, rank } of operations) {
          const application = applications[count % 2] as Client
          if (does === 'add') await Promise.all(Array.from({ length: count }, () => add(rank)))
          if (does === 'delay') await add(rank, 25)
          if (does === 'take') {
            const next = (await plain.peek(queue, count)).filter(({ readyAt }) => readyAt === null)
            const taken = await take(count)
            expect(taken).toEqual(next.map(({ body }) => body))
            held.push(...taken)
          }
          if (does === 'acknowledge')
            await Promise.all(held.splice(-count).map((id) => store.remove(queue, claim(id))))
          if (does === 'fail')
            for (const id of held.splice(0, 1)) await plain.fail(queue, claim(id), FAILURE)
          if (does === 'redrive') await plain.redrive(queue, 9, undefined)
          if (does === 'promote')
            await query(
              'UPDATE mpreg.message SET due = NULL WHERE queue = $1 AND consumers IS NULL',
              [queue],
            )
          if (does === 'begin')
            await application.query(`BEGIN; INSERT INTO mpreg.message
              (queue, name, topic, rank, body, is_job, deliveries_max, pulled_for, pushed_for)
              VALUES (${queue}, '${sent}', 't', ${rank}, '${sent++}', false, 2, 600, 600)`)
          if (does === 'commit') await application.query('COMMIT')
          if (does === 'advance') await store.cursors.advance()
          if (JSON.parse(store.cursors.spansOf(queue)).length > 3) skipping++
          const [ours, whole] = [(await store.list())[0], (await plain.list())[0]]
          expect({ ...ours, nowMs: 0 }).toEqual({ ...whole, nowMs: 0 })
        }
        await commitAll()
        expect(await store.peek(queue, 999)).toEqual(await plain.peek(queue, 999))
      },
    )
    await fc.assert(property, { numRuns: sampled(60), seed: 1 })
    expect(skipping).toBeGreaterThan(sampled(500))
  })

  it('read no more pages as dead rows pile up behind a snapshot', async () => {
    let pages: number | undefined
    const explained: Query = async (sql, values) => {
      if (pages === undefined) return query(sql, values)
      const [row] = await query<{ 'QUERY PLAN': string }>(
        `EXPLAIN (ANALYZE, BUFFERS, FORMAT JSON) ${sql}`,
        values,
      )
      const [{ Plan: plan }] = JSON.parse(row?.['QUERY PLAN'] as string)
      pages += plan['Shared Hit Blocks'] + plan['Shared Read Blocks']
      return []
    }
    const { add, claim, handle, queue, store, take } = await open(undefined, explained)
    async function pagesOf(work: () => Promise<unknown>): Promise<number> {
      pages = 0
      await work()
      const read = pages
      pages = undefined
      return read
    }
    const report = await session()
    await report.query('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM pg_class')
    // Neither a message that waits for a day nor a long delivery may hold the cursor back.
    await add(0, 86_400)
    await add()
    const [slow = ''] = await take(1)
    await handle(20_000)
    expect(await pagesOf(() => take(16))).toBeGreaterThan(200)
    await store.cursors.advance()
    expect(await pagesOf(() => take(16))).toBeLessThan(50)
    await store.fail(queue, claim(slow), FAILURE)
    expect(await take(16)).toEqual([slow])
  })

  it.each([undefined, '"done"'])(
    'take along acknowledgements with the result %s',
    async (result) => {
      let statements = 0
      const { add, claim, queue, store, take } = await open(undefined, (...args) => {
        statements++
        return query(...args)
      })
      const ids = (await Promise.all([add(), add(), add(), add()])).map(({ id }) => id)
      const [first = '', second = ''] = await take(2)
      const settle = (id: string) =>
        store.remove(queue, { ...claim(id), ...(result && { result }) })
      statements = 0
      expect(await Promise.all([settle('unknown'), settle(first), take(1)])).toMatchObject([
        undefined,
        { hasKey: false },
        [ids[2]],
      ])
      expect(statements).toBe(1)
      const [rejected, ...others] = await Promise.allSettled([
        settle('\0'),
        settle(second),
        take(1),
      ])
      expect(rejected.status).toBe('rejected')
      expect(others).toMatchObject([{ value: { hasKey: false } }, { value: [ids[3]] }])
    },
  )

  it('do not report an acknowledgement as refused if only its answer was lost', async () => {
    let isLosing = false
    const { add, claim, queue, store, take } = await open(undefined, async (...args) => {
      const rows = await query(...args)
      if (!isLosing) return rows as never
      isLosing = false
      throw new StorageError('storage_unavailable', 'the connection broke')
    })
    await add()
    const [id = ''] = await take(1)
    isLosing = true
    const [acknowledged] = await Promise.allSettled([store.remove(queue, claim(id)), take(1)])
    expect(acknowledged).toMatchObject({ reason: { code: 'storage_unavailable' } })
  })

  it.each([
    { max: 15, fetches: 9, statements: 1 },
    { max: 16, fetches: 7, statements: 1 },
    { max: 16, fetches: 8, statements: 2 },
  ])(
    'settle and fetch $max messages in $statements statements after $fetches full fetches',
    async ({ fetches, max, statements }) => {
      let count = 0
      const { add, claim, queue, store, take } = await open(undefined, (...args) => {
        count++
        return query(...args)
      })
      await Promise.all(Array.from({ length: 200 }, () => add()))
      let ids: string[] = []
      for (let done = 0; done < fetches; done++) ids = await take(max)
      count = 0
      const removing = Promise.all(ids.map((id) => store.remove(queue, claim(id))))
      const [removed, next] = await Promise.all([removing, take(max)])
      expect([removed.filter(Boolean).length, next.length, count]).toEqual([max, max, statements])
    },
  )

  it('find a message whose delay has ended while a survey waited for the database', async () => {
    const [survey] = await surveyQueues(async (sql) => [sql] as never, {} as never)
    let beforeSurvey = async () => {}
    const { add, handle, store, take } = await open(TINY, async (sql, values) => {
      if (sql === (survey as unknown)) await beforeSurvey()
      return query(sql, values)
    })
    vi.useFakeTimers({ toFake: ['Date'] })
    onTestFinished(() => void vi.useRealTimers())
    const { id } = await add(0, 31)
    await handle(10)
    await store.cursors.advance()
    vi.setSystemTime(Date.now() + 16_000)
    beforeSurvey = vi.fn(async () => {
      vi.setSystemTime(Date.now() + 16_000)
      await query('UPDATE mpreg.message SET due = NULL WHERE name = $1', [id])
    })
    await store.cursors.advance()
    expect(beforeSurvey).toHaveBeenCalled()
    expect(await take(1)).toEqual([id])
  })

  it("find a message whose delay has ended because the server's clock jumped ahead", async () => {
    let aheadSeconds = 0
    const { add, handle, store, take } = await open(TINY, async (sql, values) => {
      const rows = await query<{ now?: number }>(sql, values)
      for (const row of rows) if (row.now !== undefined) row.now += aheadSeconds
      return rows as never
    })
    const { id } = await add(0, 60)
    await handle(10)
    await store.cursors.advance()
    aheadSeconds = 60
    await query('UPDATE mpreg.message SET due = NULL WHERE name = $1', [id])
    await store.cursors.advance()
    expect(await take(1)).toEqual([id])
  })

  it('find a message that was changed by hand', async () => {
    const { add, handle, store, take } = await open({ ...TINY, auditIdsMin: 100_000 })
    const { id } = await add(0, 86_400)
    await handle(10)
    await store.cursors.advance()
    await query("UPDATE mpreg.message SET due = now() - interval '1 day' WHERE name = $1", [id])
    for (let surveys = 0; surveys < 12; surveys++) await store.cursors.advance()
    await store.sweep()
    expect(await take(1)).toEqual([id])
  })

  it('drop their cursors before a message that those leave out can be due', async () => {
    const { handle, queue, store } = await open(TINY)
    await handle(10)
    await store.cursors.advance()
    expect(store.cursors.spansOf(queue)).not.toBe('[{}]')
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 29_000 })
    onTestFinished(() => void vi.useRealTimers())
    expect(store.cursors.spansOf(queue)).toBe('[{}]')
  })

  it('start again when the ids go back, as they do after a restore', async () => {
    const { add, handle, store, take } = await open(TINY)
    await handle(10)
    await store.cursors.advance()
    await query("SELECT setval('mpreg.message_id_seq', 500000)")
    const { id } = await add()
    await store.cursors.advance()
    expect(await take(1)).toEqual([id])
  })

  it.for(['plain', 'fair'])(
    'return the messages of a %s fetch whose answer is lost',
    async (kind) => {
      let losesAnswer = false
      const lossy: Query = async <Row>(sql: string, values?: readonly unknown[]) => {
        const rows = await query<Row>(sql, values)
        if (losesAnswer) throw new StorageError('storage_unavailable', 'no answer')
        return rows
      }
      const { add, queue, store } = await open(undefined, lossy)
      const keyLimits = kind === 'fair' ? { inFlight: null, perSecond: null } : undefined
      const take = async (max: number) =>
        (await store.fetch(queue, { ...WANTED, max, keyLimits })).messages.map((one) => one.attempt)
      for (let count = 0; count < 4; count++) await add()
      if (kind === 'fair') await store.adoptKeyless(queue)
      expect(await take(1)).toEqual([1])
      losesAnswer = true
      await expect(take(2)).rejects.toThrow('no answer')
      losesAnswer = false
      expect(await take(4)).toEqual([1])
      expect((await store.sweep()).ready).toEqual([queue])
      expect(await take(4), 'the lost ones alone, and still in their first attempt').toEqual([1, 1])
      expect((await store.sweep()).ready).toEqual([])
    },
  )

  it('give a message back only from the delivery that they began', async () => {
    const { add, queue, store, take } = await open()
    await add()
    const { token, messages } = await store.fetch(queue, { ...WANTED, max: 1 })
    const ids = messages.map(({ body }) => body)
    await store.giveBack(queue, token, ids)
    expect(await take(1)).toEqual(ids)
    await store.giveBack(queue, token, ids)
    expect(await take(1), 'a repeated statement has no effect').toEqual([])
  })
})

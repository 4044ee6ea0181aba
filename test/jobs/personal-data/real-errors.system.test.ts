import { type } from 'arktype'
import { sql } from 'drizzle-orm'
import { drizzle } from 'drizzle-orm/node-postgres'
import { integer, pgTable, text } from 'drizzle-orm/pg-core'
import { Pool } from 'pg'
import * as v from 'valibot'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import { connect } from '../../../src/postgres.ts'
import {
  createPostgresServer,
  freePort,
  isPostgresNeeded,
  type PostgresServer,
} from '../../node/storage/postgres-server.ts'
import { httpSink } from '../../observe/monitoring/http-sink.ts'
import { expectForms, SECRET, TABLES, thrownBy } from './error-views.ts'
import { readable } from './markers.ts'

describe.runIf(isPostgresNeeded)('an error of the database', () => {
  let server: PostgresServer
  let pool: Pool
  beforeAll(async () => {
    server = await createPostgresServer()
    await server.start()
    pool = new Pool({ connectionString: server.url })
    await pool.query(TABLES)
  })
  afterAll(async () => {
    await pool?.end()
    await server?.dispose()
  })

  it.each([
    ['INSERT INTO customers VALUES ($1, 40)', 'unique constraint "customers_pkey"', '23505'],
    [
      'INSERT INTO customers VALUES ($1, 4)',
      '"customers" violates check constraint "adult"',
      '23514',
    ],
    ['SELECT $1::uuid', 'for type uuid', '22P02'],
    ['SELECT $1::timestamptz', 'for type timestamp with time zone', '22007'],
    ['SELECT $1::plan', 'for enum plan', '22P02'],
    ['SELECT $1::int[]', 'malformed array literal', '22P02'],
    ['SELECT $1::json', 'for type json', '22P02'],
    [`SELECT ('a"b ' || $1 || '{"c":1}')::int`, 'for type integer', '22P02'],
    ['SELECT $1 FROM missing', 'relation "missing" does not exist', '42P01'],
  ])('says what has failed without the value, from pg: %s', async (statement, telling, code) => {
    expectForms(await thrownBy(() => pool.query(statement, [SECRET])), telling, code)
  })

  it('says what has failed without the value, from Drizzle', async () => {
    const db = drizzle(pool as never)
    const customers = pgTable('customers', { name: text(), age: integer() })
    const insert = () => db.insert(customers).values({ name: `Ada\n${SECRET}`, age: 4 })
    expectForms(await thrownBy(insert), '"customers" violates check constraint "adult"', '23514')
    const inline = () => db.execute(sql.raw(`select '${SECRET}'::uuid`))
    expectForms(await thrownBy(inline), 'for type uuid', '22P02')
  })

  it('stays out of the log and the measurements of a worker without a node', async () => {
    const spies = [vi.spyOn(console, 'warn'), vi.spyOn(console, 'error')]
    for (const spy of spies) onTestFinished(spy.mockImplementation(() => {}).mockRestore)
    await using worker = await connect({ databaseUrl: server.url, withholdErrorMessages: true })
    const raise = () => pool.query(`DO $$ BEGIN RAISE '${SECRET} has moved'; END $$`)
    worker.workflow('move', (run) => run.step('save', raise, { retries: 0 }))
    const run = await worker.workflows.start('move', null)
    await worker.work({ forMs: 20_000 })
    await expect(run.result()).rejects.toThrow(SECRET)
    const { rows } = await pool.query('SELECT value FROM mpreg.pair')
    const measured = rows.map((row) => readable(String(Object(row).value))).join()
    for (const kept of [spies.map((spy) => spy.mock.calls).join(), measured]) {
      expect(kept).toContain('P0001')
      expect(kept).not.toContain(SECRET)
    }
  })
})

it.each<[string, () => unknown, string, string]>([
  [
    'Zod',
    () => z.object({ to: z.array(z.email()) }).parse({ to: [SECRET] }, { reportInput: true }),
    'to.0: Invalid email address',
    'ZodError',
  ],
  [
    'Zod, for a key',
    () => z.object({ to: z.strictObject({}) }).parse({ to: { [SECRET]: 1 } }),
    'to: Unrecognized key',
    'ZodError',
  ],
  ['Valibot', () => v.parse(v.number(), SECRET), 'Expected number', 'ValiError'],
  [
    'ArkType',
    () => type({ to: 'string.email' }).assert({ to: SECRET }),
    'to must be an email',
    'Error',
  ],
])('names the refused field without its value, from %s', async (_, parse, telling, strict) => {
  expectForms(await thrownBy(parse), telling, strict)
})

it('names the host and the status of a failed fetch, without its path or its body', async () => {
  const host = `127.0.0.1:${await freePort()}`
  expectForms(await thrownBy(() => fetch(`http://${host}/${SECRET}`)), host, 'ECONNREFUSED')
  expectForms(await thrownBy(() => fetch(`undefined/${SECRET}`)), 'undefined/…', 'ERR_INVALID_URL')
  await using sink = await httpSink()
  sink.answerWith({ status: 422, text: JSON.stringify({ error: 'taken', name: SECRET }) })
  const answer = await fetch(`${sink.url}/customers/${SECRET}?name=${SECRET}`)
  expectForms(answer, 'HTTP 422', 'HTTP 422')
  const quoting = new Error(`${answer.url} HTTP ${answer.status} ${await answer.text()}`)
  expectForms(quoting, `${new URL(sink.url).host} HTTP 422 {"error":"taken"`, 'HTTP 422')
})

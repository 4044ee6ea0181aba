/** A slow or failed query leads to its line and its statement. */
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { sql as drizzleSql } from 'drizzle-orm'
import { drizzle } from 'drizzle-orm/node-postgres'
import { Kysely, sql as kyselySql, PostgresDialect } from 'kysely'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import type { WorkSummary } from '../../../src/core/wire/index.ts'
import { createPostgresServer, isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { addQueue } from '../../support/add-queue.ts'
import { mpreg } from '../../support/run-mpreg.ts'
import { startExplaining } from '../monitoring/explained-work.ts'
import { READ_TOKEN } from '../monitoring/traced-fabric.ts'

const require = createRequire(import.meta.url)
const SOURCE = readFileSync(import.meta.filename, 'utf8').split('\n')
const SLOW = "select pg_sleep(0.03) from pg_database where datname <> 'secret' limit 1"

function sourceAt(line = ''): string | undefined {
  return SOURCE[Number(/statements\.system\.test\.ts:(\d+)/.exec(line)?.[1]) - 1]?.trim()
}

describe.skipIf(!isPostgresNeeded)('a query', { timeout: 120_000 }, () => {
  let server: Awaited<ReturnType<typeof createPostgresServer>>
  beforeAll(async () => {
    server = await createPostgresServer()
    await server.start()
  }, 120_000)
  afterAll(() => server.dispose())

  function openPool(max = 1) {
    const pool = new (require('pg').Pool)({ connectionString: server.url, max })
    onTestFinished(() => pool.end())
    return pool
  }

  it('has its line when it is first slow or fails on a busy node, also through an ORM', async () => {
    const pool = openPool(2)
    const { traceOf } = await startExplaining()
    const orm = drizzle(pool)
    const builder = new Kysely({ dialect: new PostgresDialect({ pool }) })
    const client = await pool.connect()
    onTestFinished(() => client.release())
    const { requests } = await traceOf(async () => {
      await Promise.all(Array.from({ length: 300 }, () => pool.query('set timezone = 0')))
      await pool.query(`${SLOW} for share`).catch(() => {})
      await client.query('select from missing').catch(() => {})
      await orm.execute(drizzleSql`select pg_sleep(0.03) from pg_am limit 1`)
      await kyselySql`select pg_sleep(0.03) from pg_type limit 1`.execute(builder)
    })
    const lines = requests.filter(({ summary }) => summary?.startsWith('SELECT'))
    expect(lines.map(({ line }) => sourceAt(line)?.slice(0, 15))).toEqual([
      'await pool.quer',
      'await client.qu',
      'await orm.execu',
      'await kyselySql',
    ])
    expect(JSON.stringify(requests)).not.toContain('"statement"')
  })

  it('does not get the line of the work that has freed its connection', async () => {
    const pool = openPool()
    const { traceOf } = await startExplaining()
    const client = await pool.connect()
    const { requests } = await traceOf(() => {
      const done = new Promise((resolve) => pool.query(SLOW, resolve))
      client.release()
      return done
    })
    expect(sourceAt(requests.at(-1)?.line)).toContain('pool.query(SLOW, resolve)')
  })

  it('has its text without literals if a setting asks for it, only for operators', async () => {
    const pool = openPool()
    const sql = require('postgres').default(server.url, { max: 1 })
    onTestFinished(() => sql.end())
    await sql`select 1`
    const { ask, node, spansOf, traceOf } = await startExplaining({ traceStatements: true })
    const statement = 'select pg_sleep(?) from pg_database where datname <> ? limit ?'
    const both = async () => {
      await pool.query(SLOW)
      await sql.unsafe(SLOW)
    }
    const { id, spans } = await traceOf(both)
    await addQueue(node, 'reports')
    node.consume('reports', both)
    const job = await node.submit('reports', 1)
    await job.result()
    for (const all of [spans, await spansOf(job.id)])
      expect(all.flatMap((span) => span.statement ?? [])).toEqual([statement, statement])
    for (const path of [
      `/timelines/${id}`,
      `/timelines/${job.id}`,
      `/timelines/${job.id}?whole=true`,
      '/calls',
      '/traces',
    ])
      expect(JSON.stringify(await ask(path, READ_TOKEN))).not.toMatch(/datname|test\.ts:\d/)
  })

  it('is measured by its statement, and counts once everywhere else', async () => {
    const pool = openPool()
    const { ask, traceOf, url } = await startExplaining()
    await pool.query('select from pg_am')
    await traceOf(async () => {
      await pool.query(SLOW)
      await pool.query(SLOW)
      await pool.query('nonsense').catch(() => {})
      await pool.query('delete from missing')
    })
    const name = new URL(server.url).host
    const query = `kind=dependency&name=${name}`
    const countsBy = async (by: string) => {
      const work: WorkSummary[] = (await ask(`/work?${query}&by=${by}`)).work
      const requests = work.filter(
        ({ operation }) => !['acquire', 'hold', 'open'].includes(operation),
      )
      return requests.map(({ count, failures, label }) => `${label}: ${count}, ${failures}`).sort()
    }
    await expect
      .poll(() => countsBy('statement'), { timeout: 60_000, interval: 1_000 })
      .toEqual([
        '(other): 1, 1',
        'DELETE missing: 1, 1',
        'SELECT pg_am: 1, 0',
        'SELECT pg_database: 2, 0',
      ])
    expect(await countsBy('version')).toEqual(['null: 5, 2'])
    const { operations } = await ask(`/work/series?${query}&by=statement`)
    const { all, parts } = operations.find(({ operation }: WorkSummary) => operation === '')
    expect([all.numbers.count, parts.length]).toEqual([5, 4])
    const shown = await mpreg(['work', 'show', name, '--by', 'statement'], {
      MPREG_MONITORING_URL: url,
      MPREG_MONITORING_TOKEN: READ_TOKEN,
    })
    expect(shown.stdout).toContain('SELECT pg_database')
  })
})

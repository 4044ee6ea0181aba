/**
 * Counts the pages that a list of one customer's hundred runs reads, among 100,000 runs of its
 * tenant and among a million. The customer's runs are spread over the oldest 100,000.
 */
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { Client } from 'pg'
import { expect, it, onTestFinished } from 'vitest'
import type { Query } from '../../../src/core/storage/postgres/query.ts'
import type * as mpreg from '../../../src/index.ts'
import { LATEST } from '../../../src/jobs/server/jobs/job-inspection.ts'
import { scanByTags } from '../../../src/jobs/storage/postgres/job-statements.ts'
import { JOB_TABLES, SqliteJobTables } from '../../../src/jobs/storage/sqlite/job-tables.ts'
import { termsOf } from '../../../src/jobs/wire/index.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { inPostgres, startNode } from '../../support/nodes.ts'

const FILTERS: mpreg.Tags[] = [{ customer: 'c' }, { tenant: 'acme', customer: 'c' }]
const CUSTOMER = "CASE WHEN n <= 100000 AND n % 1000 = 0 THEN 'c' ELSE 'c' || (n / 100) END"
const BOUNDS = { sinceMs: 0, max: 101 }

async function compare(
  add: (from: number, to: number) => unknown,
  pagesOf: (tags: mpreg.Tags) => Promise<number>,
) {
  const pages: number[] = []
  for (const [from, to] of [
    [1, 100_000],
    [100_001, 1_000_000],
  ] as const) {
    await add(from, to)
    for (const tags of FILTERS) pages.push(await pagesOf(tags))
  }
  console.info(`pages among 100,000: ${pages.slice(0, 2)}; among a million: ${pages.slice(2)}`)
  for (const at of [0, 1]) expect(pages[at + 2]).toBeLessThan(2 * (pages[at] as number))
}

it.runIf(existsSync('/proc/thread-self/io'))(
  'SQLite reads at most twice as many pages',
  async () => {
    const folder = mkdtempSync(join(tmpdir(), 'mpreg-tags-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    using db = new DatabaseSync(join(folder, 'jobs.sqlite'))
    db.exec(`CREATE TABLE queue (number); CREATE TABLE message (id, queue, body); ${JOB_TABLES}`)
    const table = new SqliteJobTables(
      db,
      () => 1,
      () => {},
    )
    const reads = () =>
      Number(/syscr: (\d+)/.exec(readFileSync('/proc/thread-self/io', 'utf8'))?.[1])
    await compare(
      (from, to) => {
        const numbers = `WITH RECURSIVE s (n) AS (SELECT ${from} UNION ALL SELECT n + 1 FROM s WHERE n < ${to})`
        db.exec(`
        ${numbers} INSERT INTO job (queue, id, state, has_ended, submitted, since, attempts, is_unhandled, progress_count)
          SELECT 1, 'r' || n, 'completed', 1, n, n, 1, 0, 0 FROM s;
        ${numbers} INSERT INTO job_part SELECT 1, 'r' || n, 'tag/' || value, n
          FROM s, json_each(json_array('tenant=acme', 'customer=' || ${CUSTOMER}))`)
      },
      async (tags) => {
        db.exec('PRAGMA shrink_memory')
        const before = reads()
        expect(table.scanJobs('q', { ...BOUNDS, before: LATEST, states: [], tags })).toHaveLength(
          100,
        )
        return reads() - before
      },
    )
  },
  600_000,
)

it.runIf(isPostgresNeeded)(
  'PostgreSQL reads at most twice as many pages',
  async () => {
    const storage = await inPostgres()
    const node = await startNode(storage)
    await node.declareQueue('runs')
    await node.stop()
    const db = new Client({ connectionString: storage.databaseUrl as string })
    await db.connect()
    await using _ = { [Symbol.asyncDispose]: () => db.end() }
    const queue = 1
    await compare(
      (from, to) =>
        db.query(`
        INSERT INTO mpreg.job (queue, name, state, submitted, ended, tags)
        SELECT ${queue}, 'r' || n, 'completed', to_timestamp(n), now(),
          jsonb_build_object('tenant', 'acme', 'customer', ${CUSTOMER})
        FROM generate_series(${from}, ${to}) n;
        ANALYZE`),
      async (tags) => {
        let pages = 0
        const explain: Query = async (text, values) => {
          const { rows } = await db.query(
            `EXPLAIN (ANALYZE, BUFFERS, FORMAT JSON) ${text}`,
            values as unknown[],
          )
          const [{ Plan: plan }] = Object(rows[0])['QUERY PLAN']
          expect(plan['Actual Rows']).toBe(100)
          pages = plan['Shared Hit Blocks'] + plan['Shared Read Blocks']
          return []
        }
        await scanByTags(explain, {
          ...BOUNDS,
          queue,
          values: termsOf(tags),
          beforeMs: LATEST.submittedMs,
          beforeId: LATEST.id,
        })
        return pages
      },
    )
  },
  600_000,
)

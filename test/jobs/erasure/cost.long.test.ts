/**
 * Counts the pages that PostgreSQL touches to erase one customer's hundred runs, among 100,000 runs
 * of its tenant and among a million.
 */
import { Client } from 'pg'
import { expect, it } from 'vitest'
import { connect } from '../../../src/postgres.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { inPostgres, startNode } from '../../support/nodes.ts'
import { WAIT } from './promises.ts'

it.runIf(isPostgresNeeded)(
  'an erasure touches at most twice as many pages among a million runs',
  async () => {
    const storage = await inPostgres()
    const url = storage.databaseUrl as string
    const node = await startNode(storage)
    await node.declareQueue('workflow.order')
    await node.stop()
    async function query(text: string) {
      const db = new Client({ connectionString: url })
      await db.connect()
      return (await db.query<{ sum?: string }>(text).finally(() => db.end())).rows?.[0]
    }
    /** A session reports its statistics when it ends. */
    async function pagesSoFar(): Promise<number> {
      const sessions =
        "SELECT count(*)::integer FROM pg_stat_activity WHERE backend_type = 'client backend'"
      await expect.poll(() => query(sessions), WAIT).toEqual({ count: 1 })
      return Number(
        (
          await query(
            'SELECT sum(heap_blks_read + heap_blks_hit + idx_blks_read + idx_blks_hit) FROM pg_statio_user_tables',
          )
        )?.sum,
      )
    }
    await query('ALTER SYSTEM SET autovacuum = off')
    await query('SELECT pg_reload_conf()')
    const pages: number[] = []
    for (const [from, to] of [
      [1, 100_000],
      [100_001, 1_000_000],
    ] as const) {
      const runs = `mpreg.queue, generate_series(${from}, ${to}) n`
      await query(`
      INSERT INTO mpreg.job (queue, name, state, submitted, ended, tags)
      SELECT number, 'r' || n, 'completed', to_timestamp(n), now(), jsonb_build_object('tenant', 'acme', 'customer',
        CASE WHEN n % ${(to - from + 1) / 100} = 0 THEN 'c' ELSE 'c' || (n / 100) END)
      FROM ${runs};
      INSERT INTO mpreg.job_part SELECT number, 'r' || n, 'step/00000000', '[]' FROM ${runs};
      ANALYZE`)
      const before = await pagesSoFar()
      const client = await connect(url)
      expect(await client.erase({ tags: { tenant: 'acme', customer: 'c' } })).toMatchObject({
        runs: 100,
      })
      await client.close()
      pages.push((await pagesSoFar()) - before)
    }
    console.info(`pages among 100,000 and among a million: ${pages}`)
    expect(pages[1]).toBeLessThan(2 * (pages[0] as number))
  },
  900_000,
)

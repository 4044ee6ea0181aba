/**
 * A connection keeps the plan of a statement until its tables are analysed again. A drained queue
 * looks empty to the planner, and the plans that it makes then must still serve the next burst.
 */
import { Client } from 'pg'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { Node } from '../../../src/index.ts'
import { declared } from './declared-statements.ts'
import { createPostgresServer, isPostgresNeeded, type PostgresServer } from './postgres-server.ts'

const SETTINGS = `SET jit = off; SET plan_cache_mode = force_generic_plan;
  SET enable_seqscan = off; SET enable_bitmapscan = off; SET enable_hashjoin = off; SET enable_mergejoin = off`
/** The tables that grow with the work. */
const LARGE = /^(message|fingerprint|job\w*)$/

interface Plan {
  readonly 'Node Type': string
  readonly 'Relation Name': string
  readonly 'Index Name'?: string
  readonly 'Index Cond'?: string
  readonly Plans?: readonly Plan[]
}

const nodesOf = (plan: Plan): Plan[] => [plan, ...(plan.Plans ?? []).flatMap(nodesOf)]

describe.runIf(isPostgresNeeded)('the plans of statements', () => {
  let server: PostgresServer
  let admin: Client
  let node: Node

  beforeAll(async () => {
    server = await createPostgresServer({ settings: ['autovacuum=off'] })
    await server.start()
    const settings = { host: '127.0.0.1', port: 0, logLevel: 'CRITICAL' } as const
    const { createNode } = await import('../../../src/index.ts')
    node = await createNode({ ...settings, databaseUrl: server.url })
    await node.start()
    await node.declareQueue('q')
    node.consume('q', () => 1)
    admin = new Client({ connectionString: server.url })
    await admin.connect()
    await admin.query(SETTINGS)
  })
  afterAll(async () => {
    await admin.end()
    await node.stop()
    await server.dispose()
  })

  /**
   * Lists the scans that read a large table, or a complete index of one, without its first column.
   */
  async function wholeScans(): Promise<string[]> {
    const { rows } = await admin.query<{
      name: string
      first: string
    }>(`SELECT relname AS name, pg_get_indexdef(oid, 1, false) AS first
      FROM pg_index JOIN pg_class ON oid = indexrelid WHERE indpred IS NULL`)
    const firstOf = new Map(rows.map(({ first, name }) => [name, first]))
    const found: string[] = []
    expect(declared.length).toBeGreaterThan(100)
    for (const { parameters, place, text } of declared) {
      await admin.query(`DEALLOCATE ALL; PREPARE p AS ${text}`)
      const nulls = parameters === 0 ? '' : `(${new Array(parameters).fill('NULL')})`
      const explained = await admin.query<{ 'QUERY PLAN': [{ Plan: Plan }] }>(
        `EXPLAIN (FORMAT JSON) EXECUTE p${nulls}`,
      )
      for (const scan of explained.rows.flatMap((row) => nodesOf(row['QUERY PLAN'][0].Plan))) {
        if (!LARGE.test(scan['Relation Name']) || !/^(Seq|Index)/.test(scan['Node Type'])) continue
        const index = scan['Index Name']
        const first = index === undefined ? 'no index' : firstOf.get(index)
        if (first !== undefined && !scan['Index Cond']?.includes(first.replace(/^\(+|\)+$/g, '')))
          found.push(`${place}: ${index ?? scan['Relation Name']}`)
      }
    }
    return [...new Set(found)]
  }

  it('read no whole table before it has statistics', async () => {
    expect(await wholeScans()).toEqual([])
  })

  it('read no whole table that was analysed while it was empty', async () => {
    await admin.query('VACUUM ANALYZE')
    expect(await wholeScans()).toEqual([])
  })

  it('read no whole table of a queue that was drained', async () => {
    for (const payload of [1, 2, 3]) await (await node.submit('q', payload)).result()
    await admin.query('VACUUM ANALYZE')
    expect(await wholeScans()).toEqual([])
  })

  it.each([3, 300])('read no whole table that was analysed with %i rows', async (count) => {
    for (let at = 0; at < count; at++) {
      await (await node.submit('q', at, { messageId: `${count}-${at}` })).result()
      if (at % 100 === 0) await node.send('q', at, { delaySeconds: 600 })
    }
    await admin.query('VACUUM ANALYZE')
    expect(await wholeScans()).toEqual([])
  })
})

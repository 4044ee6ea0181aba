/** A database that only workers have used, with work of every kind that a node would take up. */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { Client } from 'pg'
import * as present from '../../../src/postgres.ts'
import type { TestDatabase } from '../../jobs/database-client/database.ts'

export const KEY = Buffer.alloc(32, 7).toString('base64')
const FAILED_RUNS = 6

export interface WorkersDatabase {
  readonly url: string
  /** The URL of a user who has only `SELECT`. */
  readonly readerUrl: string
  sql<Row>(text: string): Promise<Row[]>
  /** Returns the schema and all rows and sequences. */
  dump(): string
  /** Counts the transactions that have failed. Call it when no session is open. */
  rollbacks(): Promise<number>
}

interface Options {
  readonly release?: Pick<typeof present, 'connect'>
  readonly isEncrypted?: boolean
}

export async function workerOn(databaseUrl: string, { isEncrypted, release }: Options = {}) {
  const worker = await (release ?? present).connect({
    databaseUrl,
    ...(isEncrypted && { encryption: { current: 'k1', keys: { k1: KEY } } }),
  })
  const state = { isBroken: true }
  const quiet = { onError() {} }
  const save = () => {
    if (state.isBroken) throw new TypeError('the sheet has no header')
    return 'saved'
  }
  worker.workflow('import', (run) => run.step('save', save, { retries: 0 }), quiet)
  worker.workflow('review', (run) => run.waitFor('verdict'), quiet)
  worker.workflow('welcome', (run, user) => run.step('mail', () => user), { on: 'user.created' })
  return { state, worker }
}

export async function workersDatabase(
  database: TestDatabase,
  options: Options = {},
): Promise<WorkersDatabase> {
  const url = await database.another()
  const name = new URL(url).pathname.slice(1)
  await leaveWork(url, options)
  async function sql<Row>(text: string): Promise<Row[]> {
    const client = new Client({ connectionString: url })
    await client.connect()
    return (await client.query<Row>(text).finally(() => client.end())).rows
  }
  await sql(`
    CREATE ROLE reader_${name} LOGIN;
    GRANT USAGE ON SCHEMA mpreg TO reader_${name};
    GRANT SELECT ON ALL TABLES IN SCHEMA mpreg TO reader_${name};
    INSERT INTO mpreg.pair VALUES ('default-cluster/@/silences', 'expired', '{}', 1);
    UPDATE mpreg.schedule SET due = due - 86400000`)
  return {
    url,
    readerUrl: Object.assign(new URL(url), { username: `reader_${name}` }).href,
    sql,
    dump: () =>
      execFileSync(join(database.server.programs, 'pg_dump'), [url], { maxBuffer: 1e8 })
        .toString()
        // Each dump has a random key on these lines.
        .replaceAll(/^\\(?:un)?restrict .*$/gm, ''),
    async rollbacks() {
      const text = 'SELECT xact_rollback::int AS count FROM pg_stat_database WHERE datname = $1'
      return (await database.sql<{ count: number }>(text, [name]))[0]?.count as number
    },
  }
}

async function leaveWork(url: string, options: Options): Promise<void> {
  const { worker } = await workerOn(url, options)
  try {
    await worker.declareQueue('mails', { messageTtlSeconds: 1, fairShare: true })
    await worker.declareQueue('reports')
    for (let run = 1; run <= FAILED_RUNS; run++)
      await worker.workflows.start('import', { file: 'salaries.csv' }, { id: `import-${run}` })
    await worker.workflows.start('review', null, { id: 'review-1' })
    await worker.events.send('user.created', 'ada')
    await worker.work({ forMs: 30_000 })
    await worker.workflows.schedule('welcome', 'daily', { cron: '0 3 * * *', input: 'all' })
    await worker.events.send('user.created', 'bob')
    await worker.send('mails', 'soon expired')
    await worker.send('reports', 'soon due', { delaySeconds: 1 })
  } finally {
    await worker.close()
  }
}

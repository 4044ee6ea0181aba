/** A store of queues in a database of its own, which can count the pages that it reads. */
import { hash } from 'node:crypto'
import { Client } from 'pg'
import { onTestFinished } from 'vitest'
import { BEGIN } from '../../../src/core/storage/postgres/connection.ts'
import { Database } from '../../../src/core/storage/postgres/database.ts'
import type { Query } from '../../../src/core/storage/postgres/query.ts'
import type {
  PostgresMessage,
  PostgresRequest,
} from '../../../src/jobs/storage/postgres/queue-store-types.ts'
import { PostgresQueueTables } from '../../../src/jobs/storage/postgres/queues.ts'
import { Wakes } from '../../../src/jobs/storage/postgres/wakes.ts'
import { openPostgresStorage } from '../../../src/node/storage/index.ts'

/** Unlike `EXPLAIN`, this also counts what triggers read. */
const PAGES = `SELECT sum(pg_stat_get_xact_blocks_fetched(oid))::integer AS pages
  FROM pg_class WHERE relnamespace = 'mpreg'::regnamespace`
const WANTED = { consumer: 'c', topics: null, lifetimeSeconds: null, perSecond: null }
const TIMEOUTS = { deliveriesMax: 99, pulledSeconds: 600, pushedSeconds: 600 }

let databases = 0

async function connect(connectionString: string): Promise<Client> {
  const client = new Client({ connectionString })
  await client.connect()
  onTestFinished(() => client.end())
  return client
}

/** The body of each message is its id. */
export async function openKeyedStore(serverUrl: string, kind: Partial<PostgresRequest> = {}) {
  const name = `keyed${++databases}`
  await (await connect(serverUrl)).query(`CREATE DATABASE ${name}`)
  const url = serverUrl.replace(/postgres$/, name)
  await openPostgresStorage({ url, cluster: '', node: '' }).close()
  const database = new Database({ url, node: '', connectionsMax: 6, onListening() {} })
  await database.open()
  onTestFinished(() => database.close())
  const counter = await connect(url)
  const readPages = async () => (await counter.query<{ pages: number }>(PAGES)).rows[0]?.pages ?? 0
  let pages: number | undefined

  const query: Query = async <Row>(sql: string, values: readonly unknown[] = []) => {
    if (pages === undefined) return database.query<Row>(sql, values)
    await counter.query(BEGIN)
    const before = await readPages()
    const { rows } = await counter.query({
      name: hash('sha1', sql),
      text: sql,
      values: [...values],
    })
    await counter.query('SET CONSTRAINTS ALL IMMEDIATE')
    pages += (await readPages()) - before
    await counter.query('COMMIT')
    return rows as Row[]
  }
  const wakes = new Wakes('', query)
  const newStore = () =>
    new PostgresQueueTables({ cluster: '', owner: 'o', node: () => 'n', query, wakes })
  const store = newStore()
  await store.define('q', '{}')
  const queue = (await store.list())[0]?.number as number
  const claim = (id: string) => ({ id, consumer: 'c', attempt: undefined })

  return {
    store,
    queue,
    query,
    claim,
    newStore,
    session: () => connect(url),
    add(id: string, key: string | null, more: Partial<PostgresMessage> = {}) {
      const message = { id, body: id, key, topic: 't', rank: 0, delaySeconds: 0, ...TIMEOUTS }
      const lane = kind.keyLimits && { fairKey: '' }
      return store.add(queue, { ...message, fingerprint: undefined, ...lane, ...more })
    },
    /** Returns an insert that knows nothing of parking. `key` and `due` are expressions of `n`. */
    insert: (prefix: string, count: number, key: string, due = 'NULL') => `
      INSERT INTO mpreg.message (
        queue, name, body, key, fair_key, due, topic, rank, is_job, deliveries_max, pulled_for, pushed_for)
      SELECT ${queue}, '${prefix}' || n, '${prefix}' || n, ${key}, ${kind.keyLimits ? "''" : 'NULL'}, ${due},
        't', 0, false, 99, 600, 600
      FROM generate_series(1, ${count}) n`,
    async take(max: number, more: Partial<PostgresRequest> = {}, from = store) {
      const { messages } = await from.fetch(queue, { ...WANTED, ...kind, ...more, max })
      return messages.map(({ body }) => body)
    },
    acknowledge: (id: string) => store.remove(queue, claim(id)),
    fail: (id: string, { requeue = true, delaySeconds = 0 } = {}) =>
      store.fail(queue, claim(id), {
        reason: 'Max retries exceeded',
        detail: null,
        consumers: undefined,
        requeue,
        delaySeconds,
      }),
    /** The work must run one statement at a time. */
    async pagesOf(work: () => Promise<void>): Promise<number> {
      pages = 0
      await work()
      const read = pages
      pages = undefined
      return read
    },
  }
}

export type KeyedStore = Awaited<ReturnType<typeof openKeyedStore>>

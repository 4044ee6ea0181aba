/**
 * Measures queues that keep many jobs, on SQLite and PostgreSQL, and prints the figures.
 *
 * A thousand real jobs run first, of which one in ten fails. SQL then copies their rows, under
 * older ids and times, until the queue keeps a tenth of `KEPT_JOBS`, and later all of them. At both
 * sizes the queue is at its limit, so the real jobs that are measured also cause pruning.
 */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { Pool } from 'pg'
import { expect, it, onTestFinished } from 'vitest'
import { type Client, connect, type SettingsInput } from '../../../src/index.ts'
import { createPostgresServer, isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { start } from './job-nodes.ts'

const KEPT = Number(process.env.KEPT_JOBS ?? 1_000_000)
const ORIGINALS = 1_000
const WARM_UP = 2_000
const MEASURED = 4_000
const IN_FLIGHT = 64
/** The time between two copies of a job. A million jobs then span a few hours. */
const COPY_SECONDS = 10
const COPIES = KEPT / ORIGINALS
const TIMEOUT_MS = 900_000

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void

interface Store {
  readonly settings: SettingsInput
  /**
   * Adds the copies with these numbers, while no node runs. A higher number is younger.
   * @param lastId The originals are the jobs with a real id up to this one.
   */
  copy(first: number, last: number, lastId: string): Promise<void>
  /** Returns the processor time that the database server has used, in microseconds. */
  serverUs(): number
}

/**
 * A real id is a ULID that starts with `01`. That of a copy has the same length, and starts with
 * `00`.
 */
const isOriginal = (id: string, lastId: string) => `${id} > '01' AND ${id} <= '${lastId}'`

/** Lists the columns of a table, some of which get another value. */
function columnsWith(
  columns: readonly { name: string }[],
  changed: Record<string, string>,
): string {
  return columns.map(({ name }) => changed[name] ?? `original.${name}`).join(', ')
}

/** Returns the id of the last job. */
async function runJobs(client: Client, count: number): Promise<string> {
  let [next, lastId] = [0, '']
  const loop = async () => {
    while (next < count) {
      const job = await client.submit('jobs', next++)
      if (job.id > lastId) lastId = job.id
      await job.result().catch(String)
    }
  }
  await Promise.all(Array.from({ length: IN_FLIGHT }, loop))
  return lastId
}

/** Starts a node, a client and a consumer, and stops them after the work. */
async function withQueue<T>(
  store: Store,
  keepJobsMax: number,
  work: (client: Client, url: string) => Promise<T>,
) {
  const node = await start('Ada', { ...store.settings, clusterId: 'shop' })
  await using _stopping = { [Symbol.asyncDispose]: () => node.stop() }
  await using client = await connect(node.url)
  await client.declareQueue('jobs', { keepJobsMax, maxRetries: 0 })
  const handle = ({ payload }: { payload: number }) =>
    payload % 10 === 9 ? Promise.reject(new Error(`no paper for ${payload}`)) : payload
  await using _consumer = client.consume('jobs', handle, { concurrency: IN_FLIGHT, onError() {} })
  return await work(client, `${node.monitoringUrl}/mgmt/v1/queues/shop/jobs/jobs`)
}

/** Returns the best of three times of each listing of the management API, in milliseconds. */
async function listingMs(client: Client, url: string, id: string): Promise<Record<string, number>> {
  const earlier = Date.now() / 1000 - (COPIES * COPY_SECONDS) / 20
  const queries = {
    newest: '?limit=500',
    failed: '?state=failed',
    running: '?state=running',
    id: `?id=${id}`,
    key: '?key=nobody',
    error: '?error=matches+nothing',
    until: `?to=${earlier}`,
    details: `/${id}`,
  }
  const times: Record<string, number> = {}
  for (const [name, query] of Object.entries(queries))
    for (let round = 0; round < 3; round++) {
      const startedMs = performance.now()
      const response = await fetch(url + query)
      await response.json()
      expect(response.status).toBe(200)
      times[name] = Math.min(
        times[name] ?? Number.POSITIVE_INFINITY,
        Math.round(performance.now() - startedMs),
      )
    }
  const { jobs } = await client.jobs.list('jobs', { error: 'NO PAPER', until: earlier, limit: 20 })
  const copy = await client.jobs.details('jobs', jobs[0]?.job_id ?? '')
  expect([jobs.length, copy?.job_id.slice(0, 2), copy?.attempt_log.length]).toEqual([20, '00', 1])
  return times
}

/** Processor times run until the pruning has ended. The wall time ends with the last result. */
async function measureAt(store: Store, kept: number, originalId: string) {
  return withQueue(store, kept, (client, url) => measureJobs(store, kept, client, url, originalId))
}

async function measureJobs(
  store: Store,
  kept: number,
  client: Client,
  url: string,
  originalId: string,
) {
  const id = await runJobs(client, WARM_UP)
  // The measured jobs displace this copy, and those of the warm-up do not.
  const copy = String(COPIES - (kept - WARM_UP) / ORIGINALS + 1).padStart(8, '0')
  const victim = client.job('jobs', `00${copy}${originalId.slice(10)}`)
  expect((await victim.status()).state).not.toBe('unknown')
  const [startedMs, before, serverBefore] = [
    performance.now(),
    process.cpuUsage(),
    store.serverUs(),
  ]
  await runJobs(client, MEASURED)
  const wallUs = ((performance.now() - startedMs) * 1000) / MEASURED
  await expect
    .poll(async () => (await victim.status()).state, { interval: 500, timeout: 120_000 })
    .toBe('unknown')
  const { system, user } = process.cpuUsage(before)
  const serverUs = (store.serverUs() - serverBefore) / MEASURED
  collectGarbage()
  const heapMB = process.memoryUsage().heapUsed / 1e6
  const costs = { wallUs, nodeUs: (system + user) / MEASURED, serverUs, heapMB }
  const listing = await listingMs(client, url, id)
  console.log(
    `${kept} jobs kept:`,
    JSON.stringify({ ...costs, listing }, (_, v) => (typeof v === 'number' ? Math.round(v) : v)),
  )
  return { ...costs, slowestListingMs: Math.max(...Object.values(listing)) }
}

async function measure(store: Store): Promise<void> {
  const lastId = await withQueue(store, KEPT, (client) => runJobs(client, ORIGINALS))
  await store.copy(COPIES * 0.9, COPIES - 2, lastId)
  const few = await measureAt(store, KEPT / 10, lastId)
  await store.copy(0, COPIES * 0.9 - 1, lastId)
  const many = await measureAt(store, KEPT, lastId)
  // The times are only printed, because they depend on how busy the machine is.
  expect(many.heapMB).toBeLessThan(few.heapMB + 20)
}

it('keeps and lists many jobs in SQLite', { timeout: TIMEOUT_MS }, async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'mpreg-kept-jobs-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true }))
  async function copy(first: number, last: number, lastId: string): Promise<void> {
    using db = new DatabaseSync(join(dataDir, 'mpreg.sqlite'))
    const shift = `(${COPIES} - copy) * ${COPY_SECONDS * 1000}`
    const changed = {
      id: "printf('00%08d', copy) || substr(original.id, 11)",
      submitted: `submitted - ${shift}`,
      since: `since - ${shift}`,
    }
    db.exec('PRAGMA synchronous = OFF; PRAGMA cache_size = -300000')
    for (const table of ['job', 'job_part']) {
      const columns = db.prepare(`PRAGMA table_info(${table})`).all() as { name: string }[]
      db.exec(`
        CREATE TEMP TABLE ${table}_originals AS
          SELECT * FROM ${table} WHERE ${isOriginal('id', lastId)};
        WITH RECURSIVE copies (copy) AS (
          SELECT ${first} UNION ALL SELECT copy + 1 FROM copies WHERE copy < ${last})
        INSERT INTO ${table}
        SELECT ${columnsWith(columns, changed)} FROM copies CROSS JOIN ${table}_originals original`)
    }
  }
  await measure({
    settings: { persistenceConfig: { mode: 'sqlite', dataDir } },
    copy,
    serverUs: () => 0,
  })
})

it.runIf(isPostgresNeeded)('does the same in PostgreSQL', { timeout: TIMEOUT_MS }, async () => {
  const server = await createPostgresServer()
  await server.start()
  const pool = new Pool({ connectionString: server.url })
  onTestFinished(() => pool.end().then(() => server.dispose()))
  async function copy(first: number, last: number, lastId: string): Promise<void> {
    const { rows: columns } = await pool.query<{ name: string }>(`
      SELECT column_name AS name FROM information_schema.columns
      WHERE table_schema = 'mpreg' AND table_name = 'job' ORDER BY ordinal_position`)
    const shift = `(${COPIES} - copy) * interval '${COPY_SECONDS} s'`
    const changed = {
      name: "'00' || lpad(copy::text, 8, '0') || substr(original.name, 11)",
      submitted: `submitted - ${shift}`,
      ended: `ended - ${shift}`,
    }
    // The role of a replica skips the check of the foreign key for each row.
    await pool.query(`
      SET LOCAL session_replication_role = replica;
      INSERT INTO mpreg.job
      SELECT ${columnsWith(columns, changed)} FROM generate_series(${first}, ${last}) copy, LATERAL (
        SELECT * FROM mpreg.job WHERE ${isOriginal('name', lastId)} AND copy IS NOT NULL
          AND queue = (SELECT number FROM mpreg.queue) OFFSET 0) original`)
    // A table that has grown over hours has been vacuumed.
    await pool.query('VACUUM ANALYZE mpreg.job')
  }
  /**
   * Only Linux tells. It counts in hundredths of a second, and includes processes that have ended.
   */
  function serverUs(): number {
    const read = (path: string) => {
      try {
        return readFileSync(path, 'utf8')
      } catch {
        return ''
      }
    }
    const pid = Number.parseInt(read(`${server.folder}/data/postmaster.pid`), 10)
    return [pid, ...read(`/proc/${pid}/task/${pid}/children`).trim().split(' ')]
      .flatMap((one) => read(`/proc/${one}/stat`).split(' ').slice(13, 17))
      .reduce((sum, ticks) => sum + Number(ticks) * 10_000, 0)
  }
  await measure({
    settings: { persistenceConfig: { mode: 'postgres', postgresUrl: server.url } },
    copy,
    serverUs,
  })
})

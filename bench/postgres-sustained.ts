/** Keeps one system on PostgreSQL under load for minutes, and shows whether its rate holds. */
import { Client, Pool } from 'pg'
import type { PostgresServer } from '../test/node/storage/postgres-server.ts'
import type { BenchOptions } from './options.ts'
import { type SetUp, startContender } from './postgres-contenders.ts'
import { Report } from './report.ts'
import { summarize } from './statistics.ts'

const PERIOD_SECONDS = 30
const BURST_SECONDS = 2

const APART = { library: 'mpreg', work: 'message', inFlight: 64 } as const
const SET_UPS: Readonly<Record<string, SetUp>> = {
  send: APART,
  submit: { ...APART, work: 'result' },
  send_replicas: { ...APART, replicas: 2 },
  job_replicas: { ...APART, work: 'job', replicas: 2 },
  graphile_worker: { ...APART, library: 'graphile_worker' },
}

const VACUUM_ACTIVITY = `
  SELECT sum(autovacuum_count)::text AS vacuums, sum(n_dead_tup)::text AS dead,
    pg_size_pretty(sum(pg_total_relation_size(relid))) AS size,
    (SELECT blks_hit + blks_read FROM pg_stat_database WHERE datname = current_database()) AS pages
  FROM pg_stat_user_tables`

export async function sustain(server: PostgresServer, options: BenchOptions): Promise<void> {
  const { beside, minutes = 0, only: system = 'send', snapshot = false } = options
  const setUp = SET_UPS[system]
  if (setUp === undefined)
    throw new Error(`with --minutes, --only takes one of ${Object.keys(SET_UPS)}`)
  const contender = await startContender(server, { ...setUp, checkout: beside })
  const database = new Pool({ connectionString: contender.url })
  const holder = new Client({ connectionString: contender.url })
  const activity = async () =>
    (await database.query<Record<string, string>>(VACUUM_ACTIVITY)).rows[0]
  const rates: number[] = []
  try {
    await contender.warmUp()
    await holder.connect()
    if (snapshot) await holder.query('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM pg_class')
    let earlier = await activity()
    console.log(
      'second  messages/s  pages/message  autovacuums so far  dead rows  size of the tables',
    )
    const startedMs = performance.now()
    const elapsed = (): number => (performance.now() - startedMs) / 1000
    while (elapsed() < minutes * 60) {
      // The consumer catches up after each burst, so the rate is that of finished messages.
      const from = elapsed()
      const until = Math.min(minutes * 60, (Math.floor(from / PERIOD_SECONDS) + 1) * PERIOD_SECONDS)
      let messages = 0
      while (elapsed() < until) {
        const before = elapsed()
        messages += (await contender.measure(BURST_SECONDS)).rate * (elapsed() - before)
      }
      const rate = messages / (elapsed() - from)
      rates.push(rate)
      const row = await activity()
      const pages = (Number(row?.pages) - Number(earlier?.pages)) / messages
      earlier = row
      const cells = [
        ...[elapsed(), rate, pages].map(Math.round),
        row?.vacuums,
        row?.dead,
        row?.size,
      ]
      console.log(
        cells.map((cell, at) => `${cell}`.padStart([6, 12, 15, 20, 11, 20][at] ?? 0)).join(''),
      )
    }
  } finally {
    await holder.end()
    await database.end()
    await contender.stop()
  }
  const report = new Report('postgres')
  report.result(`${system}_sustained`, 'messages/s', summarize(rates))
  report.print()
}

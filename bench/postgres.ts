/**
 * Measures a queue in PostgreSQL beside graphile-worker, pg-boss and BullMQ on the same server.
 * With `--minutes`, it keeps one system under load instead, and shows whether the rate holds.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { Client, Pool } from 'pg'
import { createPostgresServer, type PostgresServer } from '../test/storage/postgres-server.ts'
import type { BenchOptions } from './options.ts'
import { processorUs, serverUs } from './processor-time.ts'
import { IN_FLIGHT } from './queue-load.ts'
import {
  type QueueSystem,
  startEmbeddedNodes,
  startPostgresPeer,
  startQueueNode,
} from './queue-systems.ts'
import { Report } from './report.ts'
import { summarize } from './statistics.ts'

const PEERS = ['graphile_worker', 'pg_boss', 'bullmq'] as const
const SYSTEMS = ['send', 'submit', 'remote', ...PEERS] as const
type System = (typeof SYSTEMS)[number]

const BYTES = 100
const WARM_UP_MS = 3_000
const WARM_UP_BURST_SECONDS = 0.3
const RUNS_MAX = 5
const PERIOD_SECONDS = 30
const BURST_SECONDS = 2
/** pg-boss is left out, because its consumer here polls without a pause. */
const WOKEN: readonly System[] = ['send', 'graphile_worker', 'bullmq']
const IDLE_SENDS = 100
const IDLE_MS = 25
/** A sustained run of jobs keeps this many, so that the cost of a large table shows. */
const KEPT_JOBS = 1_000_000

interface Contender {
  /** Returns the messages per second, and the processor time of all processes for each message. */
  measure(seconds: number): Promise<{ readonly rate: number; readonly costUs: number }>
  /** Returns the milliseconds from the send of one message to the start of its handler. */
  latency(): Promise<number>
  readonly url: string
  stop(): Promise<void>
}

export async function benchPostgres(options: BenchOptions): Promise<void> {
  const server = await createPostgresServer({ fsync: true })
  await server.start()
  try {
    await (options.minutes === undefined ? compare(server, options) : sustain(server, options))
  } finally {
    await server.dispose()
  }
}

/** Only one system is up at a time, so that no other one polls the server. */
async function compare(server: PostgresServer, { only = '', runs, seconds }: BenchOptions) {
  const report = new Report('postgres')
  for (const inFlight of IN_FLIGHT) {
    const systems = SYSTEMS.filter(
      (system) =>
        (system !== 'submit' || inFlight > 1) &&
        only.split(',').some((part) => `${system}_${inFlight}`.includes(part)),
    )
    const results = new Map<System, { rates: number[] }>()
    for (const system of systems) {
      console.error(`measuring ${system}_${inFlight}`)
      const [rates, costs]: [number[], number[]] = [[], []]
      const contender = await start(server, system, inFlight)
      try {
        await warmUp(contender)
        while (rates.length < Math.min(runs, RUNS_MAX)) {
          const { costUs, rate } = await contender.measure(seconds)
          rates.push(rate)
          costs.push(costUs)
        }
        if (inFlight === 1 && WOKEN.includes(system))
          report.result(`${system}_idle_latency`, 'ms', summarize(await latencies(contender)))
      } finally {
        await contender.stop()
      }
      results.set(system, { rates })
      report.result(`${system}_${inFlight}`, 'messages/s', summarize(rates))
      report.result(`${system}_${inFlight}_processor`, 'us/message', summarize(costs))
    }
    const ratio = (name: string, ours: System, theirs: readonly System[], target: string): void => {
      const others = theirs.flatMap((system) => results.get(system) ?? [])
      const ratios = results
        .get(ours)
        ?.rates.map((rate, run) => rate / Math.max(...others.map(({ rates }) => rates[run] ?? 0)))
      if (ratios !== undefined && others.length > 0)
        report.ratio(`${name}_${inFlight}`, summarize(ratios), target)
    }
    ratio('send_vs_fastest', 'send', PEERS, inFlight === 1 ? '>= 1.1' : '>= 1.3')
    ratio('remote_vs_fastest', 'remote', PEERS, 'none')
    ratio('submit_vs_send', 'submit', ['send'], '>= 0.5')
  }
  report.print()
}

async function latencies(contender: Contender): Promise<number[]> {
  const times: number[] = []
  while (times.length < IDLE_SENDS) times.push(await sleep(IDLE_MS).then(contender.latency))
  return times
}

const VACUUM_ACTIVITY = `
  SELECT sum(autovacuum_count)::text AS vacuums, sum(n_dead_tup)::text AS dead,
    pg_size_pretty(sum(pg_total_relation_size(relid))) AS size,
    (SELECT blks_hit + blks_read FROM pg_stat_database WHERE datname = current_database()) AS pages
  FROM pg_stat_user_tables`

async function sustain(server: PostgresServer, options: BenchOptions) {
  const { minutes = 0, only = 'send', snapshot = false } = options
  const system = SYSTEMS.find((name) => name === only)
  if (system === undefined) throw new Error(`with --minutes, --only takes one of ${SYSTEMS}`)
  const contender = await start(server, system, Math.max(...IN_FLIGHT), {
    jobOutcomesMax: KEPT_JOBS,
  })
  const database = new Pool({ connectionString: contender.url })
  const holder = new Client({ connectionString: contender.url })
  const activity = async () =>
    (await database.query<Record<string, string>>(VACUUM_ACTIVITY)).rows[0]
  const rates: number[] = []
  try {
    await warmUp(contender)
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
      let messages = 0
      while (elapsed() < Math.min(minutes * 60, (rates.length + 1) * PERIOD_SECONDS)) {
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

/** Uses short bursts, because a slow consumer needs many times their length to catch up. */
async function warmUp(contender: Contender): Promise<void> {
  const endMs = performance.now() + WARM_UP_MS
  while (performance.now() < endMs) await contender.measure(WARM_UP_BURST_SECONDS)
}

/** Starts a system in a new database, which is dropped when the system stops. */
async function start(
  server: PostgresServer,
  name: System,
  inFlight: number,
  settings: object = {},
): Promise<Contender> {
  const admin = new Pool({ connectionString: server.url })
  await admin.query('CREATE DATABASE bench')
  const url = server.url.replace(/postgres$/, 'bench')
  const system = await startSystem(name, url, inFlight, settings)
  const pids = [...system.clients, system.node].flatMap((role) => role?.pid ?? [])
  const usedUs = (): number => pids.reduce((sum, pid) => sum + processorUs(pid), serverUs(server))
  return {
    url,
    async measure(seconds) {
      const [beforeUs, beforeMs] = [usedUs(), performance.now()]
      const load = { seconds, inFlight, bytes: BYTES, asJobs: name === 'submit' }
      const rate = await system.through(load)
      const messages = (rate * (performance.now() - beforeMs)) / 1000
      return { rate, costUs: (usedUs() - beforeUs) / messages }
    },
    async latency() {
      const [producer, consumer] = system.clients
      await consumer.ask('begin', { inFlight })
      const startedUs = await producer.ask('sendOne', { bytes: BYTES, inFlight })
      await consumer.ask('finish', { count: 1 })
      return ((await consumer.ask('arrivedUs', undefined)) - startedUs) / 1000
    },
    async stop() {
      await system.stop()
      await admin.query('DROP DATABASE bench WITH (FORCE)')
      await admin.end()
    },
  }
}

function startSystem(
  name: System,
  url: string,
  inFlight: number,
  settings: object,
): Promise<QueueSystem & { readonly node?: { readonly pid: number } }> {
  if (name === 'send' || name === 'submit')
    return startEmbeddedNodes({ ...settings, databaseUrl: url }, inFlight)
  if (name === 'remote') return startQueueNode({ mode: 'postgres', postgresUrl: url })
  return startPostgresPeer(name, url, inFlight)
}

/** Starts one system of the benchmark `postgres` in a database of its own, and measures it. */
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from 'pg'
import { root } from '../scripts/bootstrap.mjs'
import type { PostgresServer } from '../test/node/storage/postgres-server.ts'
import type { NodeVariant } from './node.ts'
import type { PostgresRoleInput, Work } from './postgres-role.ts'
import { processorUs, serverUs } from './processor-time.ts'
import type { Consumers, Producer } from './queue-load.ts'
import { role, startQueueNode } from './queue-systems.ts'
import { type Role, startRole } from './role.ts'

const ROLES = {
  mpreg: 'postgres-node',
  graphile_worker: 'postgres-peer',
  pg_boss: 'postgres-peer',
  bullmq: 'postgres-peer',
  dbos: 'postgres-dbos',
  bare_sql: 'postgres-bare',
} as const

export interface SetUp extends NodeVariant {
  /** `remote` is MPREG with clients that reach a node in a third process. */
  readonly library: keyof typeof ROLES | 'remote'
  readonly work: Work
  /** The number of sends that each producer awaits, and the concurrency of each consumer. */
  readonly inFlight: number
  /**
   * The number of processes that each send and consume. By default, one process sends and another
   * one consumes.
   */
  readonly replicas?: number
}

export interface Measured {
  /** The messages per second, from the first send until the last message has been handled. */
  readonly rate: number
  /** The processor time for each message, of all processes and of the server alone. */
  readonly costUs: number
  readonly serverUs: number
  /** The write-ahead log for each message. */
  readonly logBytes: number
}

export interface Contender {
  readonly url: string
  /** Runs at least one burst, which also reopens the connections that have closed during a rest. */
  warmUp(ms?: number): Promise<void>
  measure(seconds: number): Promise<Measured>
  /** Returns the milliseconds from the send of one message to the start of its handler. */
  latency(): Promise<number>
  /**
   * Vacuums and analyzes the system's tables. Autovacuum may analyze a table that is empty and full
   * of dead rows, as it is between two turns. graphile-worker then falls to a tenth of its rate.
   */
  vacuum(): Promise<void>
  /** Freezes a system that polls, so that it does not slow down another one. */
  rest(isResting: boolean): void
  stop(): Promise<void>
}

interface Processes {
  readonly producers: readonly Role<Producer>[]
  readonly consumers: readonly Role<Consumers>[]
  readonly pids: readonly number[]
  stop(): Promise<unknown>
}

const BYTES = 100
const WARM_UP_MS = 4_000
/** The bursts are short, because a slow consumer needs many times their length to catch up. */
const WARM_UP_BURST_SECONDS = 0.3
const LOG_POSITION = "SELECT (pg_current_wal_insert_lsn() - '0/0')::float8 AS bytes"

let databases = 0

export async function startContender(server: PostgresServer, setUp: SetUp): Promise<Contender> {
  const { inFlight, library } = setUp
  const database = `bench_${++databases}`
  const admin = new Client({ connectionString: server.url })
  await admin.connect()
  await admin.query(`CREATE DATABASE ${database}`)
  const url = server.url.replace(/postgres$/, database)
  const processes = await startProcesses(setUp, url)
  const { consumers, pids, producers } = processes
  const begin = () => Promise.all(consumers.map((one) => one.ask('begin', { inFlight })))

  async function usage(): Promise<Omit<Measured, 'rate'>> {
    const [{ bytes }] = (await admin.query(LOG_POSITION)).rows as [{ bytes: number }]
    const ofServer = serverUs(server)
    const costUs = pids.reduce((sum, pid) => sum + processorUs(pid), ofServer)
    return { costUs, serverUs: ofServer, logBytes: bytes }
  }

  async function measure(seconds: number): Promise<Measured> {
    await begin()
    const before = await usage()
    const startedMs = performance.now()
    const load = { seconds, inFlight, bytes: BYTES }
    const count = sum(await Promise.all(producers.map((one) => one.ask('send', load))))
    await handled(consumers, count)
    const rate = (1000 * count) / (performance.now() - startedMs)
    const after = await usage()
    const each = (field: keyof typeof after): number => (after[field] - before[field]) / count
    return { rate, costUs: each('costUs'), serverUs: each('serverUs'), logBytes: each('logBytes') }
  }

  return {
    url,
    measure,
    async warmUp(ms = WARM_UP_MS) {
      const endMs = performance.now() + ms
      do await measure(WARM_UP_BURST_SECONDS)
      while (performance.now() < endMs)
    },
    async latency() {
      const [[producer], [consumer]] = [producers, consumers] as [
        [Role<Producer>],
        [Role<Consumers>],
      ]
      await begin()
      const startedUs = await producer.ask('sendOne', { bytes: BYTES, inFlight })
      await consumer.ask('finish', { count: 1 })
      return ((await consumer.ask('arrivedUs', undefined)) - startedUs) / 1000
    },
    async vacuum() {
      const client = new Client({ connectionString: url })
      await client.connect()
      await client.query('VACUUM ANALYZE').finally(() => client.end())
    },
    rest(isResting) {
      // A frozen node would count as dead.
      if (library === 'mpreg' || library === 'remote') return
      for (const pid of pids) process.kill(pid, isResting ? 'SIGSTOP' : 'SIGCONT')
    },
    async stop() {
      await processes.stop()
      await admin.query(`DROP DATABASE ${database} WITH (FORCE)`)
      await admin.end()
    },
  }
}

async function handled(consumers: readonly Role<Consumers>[], count: number): Promise<void> {
  const [only] = consumers
  if (consumers.length === 1) return only?.ask('finish', { count })
  for (; ; await sleep(2)) {
    const all = await Promise.all(consumers.map((one) => one.ask('progress', undefined)))
    if (sum(all.map(({ handled }) => handled)) >= count && all.every(({ open }) => open === 0))
      return
  }
}

async function startProcesses(setUp: SetUp, url: string): Promise<Processes> {
  const { inFlight, library, monitored, replicas, work } = setUp
  const checkout = path.resolve(setUp.checkout ?? root)
  if (library === 'remote') {
    const { clients, node, stop } = await startQueueNode(
      { mode: 'postgres', postgresUrl: url },
      { checkout, monitored },
    )
    const pids = [...clients, node].map(({ pid }) => pid)
    return { producers: [clients[0]], consumers: [clients[1]], pids, stop }
  }
  // The consumer starts first, because it creates the queue in some libraries.
  const sides: PostgresRoleInput['side'][] =
    replicas === undefined ? ['consumer', 'producer'] : new Array(replicas).fill('both')
  const all: Role<Consumers & Producer>[] = []
  for (const side of sides) {
    const input: PostgresRoleInput = { library, side, work, url, inFlight, checkout, monitored }
    all.push(await startRole(role(ROLES[library]), input))
  }
  return {
    producers: all.filter((_, at) => sides[at] !== 'consumer'),
    consumers: all.filter((_, at) => sides[at] !== 'producer'),
    pids: all.map(({ pid }) => pid),
    stop: () => Promise.all(all.map((one) => one.stop())),
  }
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}

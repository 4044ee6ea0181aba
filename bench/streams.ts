/**
 * Measures output streams in PostgreSQL: beside those of DBOS, with slow readers, and with long
 * streams. Every run checks that its readers get as many chunks as were written.
 */
import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { Pool } from 'pg'
import { createPostgresServer, type PostgresServer } from '../test/node/storage/postgres-server.ts'
import type { BenchOptions } from './options.ts'
import { outcomeOf } from './pairs.ts'
import { processorUs, serverUs } from './processor-time.ts'
import { role } from './queue-systems.ts'
import { Report } from './report.ts'
import { type Role, startRole } from './role.ts'
import type { StreamNode } from './roles/stream-node.ts'
import { nowMs } from './stream-load.ts'

interface System {
  readonly server: PostgresServer
  readonly writer: Role<StreamNode>
  readonly reader: Role<StreamNode>
}

interface Load {
  readonly streams: number
  /** The chunks of each stream in a second. */
  readonly rate: number
  readonly seconds?: number
  /** The readers stop at their first chunk, until this time has passed. */
  readonly pauseMs?: number
}

const SECONDS = 8
const JOINING_MS = 2_000
const FULL_SPEED = Number.POSITIVE_INFINITY
const LOADS = {
  light: { streams: 10, rate: 50 },
  paced: { streams: 200, rate: 50 },
  highest: { streams: 200, rate: FULL_SPEED, seconds: 3 },
} satisfies Record<string, Load>
const UNITS = { median: 'ms', p99: 'ms', rate: 'chunks/s', processor: 'us/chunk', heap: 'MB' }

type Figures = Partial<Record<keyof typeof UNITS, number>>

export async function benchStreams({ only = '', runs }: BenchOptions): Promise<void> {
  const report = new Report('streams')
  const server = await createPostgresServer({ fsync: true })
  const roles: Role<StreamNode>[] = []
  async function start(name: string, input: object): Promise<Role<StreamNode>> {
    roles.unshift(await startRole<StreamNode>(role(name), input, ['--expose-gc']))
    return roles[0] as Role<StreamNode>
  }
  async function startSystem(name: string, database: string): Promise<System> {
    const admin = new Pool({ connectionString: server.url })
    await admin.query(`CREATE DATABASE ${database}`).finally(() => admin.end())
    const databaseUrl = server.url.replace(/postgres$/, database)
    const writer = await start(name, { databaseUrl, writes: true })
    return { server, writer, reader: await start(name, { databaseUrl }) }
  }
  /** The two sides take turns, after a first turn that only warms them up. */
  async function compare(name: string, sides: Record<string, () => Promise<Figures>>) {
    if (!only.split(',').some((part) => name.includes(part))) return
    const results = Object.keys(sides).map((): Figures[] => [])
    for (let run = 0; run <= runs; run++)
      for (const [at, measure] of Object.values(sides).entries()) results[at]?.push(await measure())
    for (const figure of Object.keys(results[0]?.[0] ?? {}) as (keyof Figures)[]) {
      const [ours = [], theirs = []] = results.map((all) =>
        all.slice(1).map((one) => one[figure] ?? 0),
      )
      const [first = '', second = ''] = Object.keys(sides).map(
        (side) => `${name}_${figure}_${side}`,
      )
      report.pair(
        `${name}_${figure}`,
        UNITS[figure],
        [first, second],
        outcomeOf({ ours, theirs }),
        'none',
      )
    }
  }
  await server.start()
  try {
    const mpreg = await startSystem('stream-node', 'mpreg')
    const dbos = await startSystem('dbos-streams', 'dbos')
    for (const [name, load] of Object.entries(LOADS))
      await compare(name, { mpreg: () => measure(mpreg, load), dbos: () => measure(dbos, load) })
    const client = await start('stream-node', { url: await mpreg.reader.ask('url', undefined) })
    const heapWith = (load: Load) => () => heapDuring(mpreg, client, load)
    const fast = { streams: 20, rate: 2_000, seconds: 4 }
    await compare('readers', { slow: heapWith({ ...fast, pauseMs: 7_000 }), fast: heapWith(fast) })
    const lasting = (chunks: number) => ({ streams: 1, rate: 5_000, seconds: chunks / 5_000 })
    await compare('length', { long: heapWith(lasting(100_000)), short: heapWith(lasting(10_000)) })
    const timeOf = (chunks: number) => () => measure(mpreg, lasting(chunks))
    await compare('length', { long: timeOf(100_000), short: timeOf(10_000) })
  } finally {
    await Promise.all(roles.map((one) => one.stop()))
    await server.dispose()
  }
  report.print()
}

/** The processor time is that of the writer, the reader and the database together. */
async function measure({ reader, server, writer }: System, load: Load, beforeEnd = async () => {}) {
  const { pauseMs = 0, rate, seconds = SECONDS } = load
  const usedUs = () => processorUs(writer.pid) + processorUs(reader.pid) + serverUs(server)
  const ids = Array.from({ length: load.streams }, () => randomUUID())
  const startMs = nowMs() + JOINING_MS
  await writer.ask('start', { ids, startMs, intervalMs: 1000 / rate, seconds })
  const [{ chunks, lastMs, medianMs, p99Ms }, beforeUs] = await Promise.all([
    reader.ask('read', { ids, pauseMs }),
    sleep(Math.max(0, startMs - nowMs())).then(usedUs),
    sleep(Math.max(0, startMs + 1000 * (seconds - 0.5) - nowMs())).then(beforeEnd),
  ])
  const processor = (usedUs() - beforeUs) / chunks
  const written = await writer.ask('written', ids)
  if (chunks !== written) throw new Error(`${written} chunks were written, but ${chunks} were read`)
  return { median: medianMs, p99: p99Ms, rate: (1000 * chunks) / (lastMs - startMs), processor }
}

/** Returns the heap of both replicas shortly before the streams end, while a client reads them. */
async function heapDuring(system: System, client: Role<StreamNode>, load: Load): Promise<Figures> {
  let heap = 0
  await measure({ ...system, reader: client }, load, async () => {
    const nodes = [system.writer, system.reader]
    for (const bytes of await Promise.all(nodes.map((one) => one.ask('reachableBytes', undefined))))
      heap += bytes / 1e6
  })
  return { heap }
}

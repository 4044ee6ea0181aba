/**
 * Measures messages and jobs in PostgreSQL beside other libraries on the same server, and beside
 * bare SQL on MPREG's tables. The systems of one comparison take turns, so that a change in the
 * speed of the machine affects them all.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { createPostgresServer, type PostgresServer } from '../test/node/storage/postgres-server.ts'
import { UNMONITORED } from './node.ts'
import type { BenchOptions } from './options.ts'
import { type Contender, type Measured, type SetUp, startContender } from './postgres-contenders.ts'
import { sustain } from './postgres-sustained.ts'
import { Report } from './report.ts'
import { summarize } from './statistics.ts'

interface Comparison {
  readonly ours: Omit<SetUp, 'library'> & Partial<SetUp>
  /** The systems to compare with, and how each differs from ours. */
  readonly others: Readonly<Record<string, Partial<SetUp>>>
  /** The aim for the ratio to the best of them, apart from bare SQL. */
  readonly target: string
  /** Measures the time from a send to its handler on an idle queue, instead of the rate. */
  readonly isLatency?: true
}

const libraries = (...names: SetUp['library'][]): Comparison['others'] =>
  Object.fromEntries(names.map((library) => [library, { library }]))

const OF_MESSAGES = libraries('graphile_worker', 'pg_boss', 'bullmq', 'bare_sql')
/** graphile-worker deletes a job that has succeeded, so it cannot keep a result. */
const OF_JOBS = libraries('pg_boss', 'bullmq', 'dbos', 'bare_sql')
/** The others only poll. */
const WOKEN = libraries('graphile_worker', 'bullmq')
const SEND = { send: { library: 'mpreg', work: 'message' } } as const
const MESSAGES = { work: 'message', inFlight: 64 } as const
const JOBS = { work: 'job', inFlight: 64 } as const
const RESULTS = { work: 'result', inFlight: 64 } as const
const SINGLE = { work: 'message', inFlight: 1 } as const

const COMPARISONS: Readonly<Record<string, Comparison>> = {
  single_apart: { ours: SINGLE, others: OF_MESSAGES, target: '>= 1' },
  send_apart: { ours: MESSAGES, others: OF_MESSAGES, target: '>= 1.4' },
  send_replicas: { ours: { ...MESSAGES, replicas: 2 }, others: OF_MESSAGES, target: '>= 2' },
  job_apart: { ours: JOBS, others: OF_JOBS, target: '>= 1.5' },
  job_replicas: { ours: { ...JOBS, replicas: 2 }, others: OF_JOBS, target: '>= 1.5' },
  result_apart: { ours: RESULTS, others: SEND, target: '>= 0.5' },
  result_replicas: { ours: { ...RESULTS, replicas: 2 }, others: SEND, target: '>= 0.5' },
  remote: { ours: { ...MESSAGES, library: 'remote' }, others: SEND, target: 'none' },
  latency_apart: { ours: SINGLE, others: WOKEN, target: '<= 1', isLatency: true },
  latency_alone: {
    ours: { ...SINGLE, replicas: 1 },
    others: WOKEN,
    target: '<= 0.6',
    isLatency: true,
  },
}

const SCALES = [1, 3, 10]
const IDLE_SENDS = 15
const IDLE_MS = 25
/** All systems of a comparison are connected at once. */
const CONNECTIONS_MAX = 200

export async function benchPostgres(options: BenchOptions): Promise<void> {
  const settings = [`max_connections=${CONNECTIONS_MAX}`]
  // Systems that take turns are vacuumed before each turn instead. See `Contender.vacuum`.
  if (options.minutes === undefined) settings.push('autovacuum=off')
  const server = await createPostgresServer({ fsync: true, settings })
  await server.start()
  try {
    if (options.minutes !== undefined) return await sustain(server, options)
    const report = new Report('postgres')
    const parts = (options.only ?? '').split(',')
    const isWanted = (name: string): boolean => parts.some((part) => name.includes(part))
    for (const [name, comparison] of Object.entries(COMPARISONS)) {
      const wanted = Object.entries(comparison.others).filter(([system]) =>
        isWanted(`${name}_vs_${system}`),
      )
      if (wanted.length > 0)
        await compare(
          server,
          report,
          name,
          { ...comparison, others: Object.fromEntries(wanted) },
          options,
        )
    }
    for (const replicas of SCALES)
      if (isWanted(`scale_${replicas}`)) await measureScale(server, report, replicas, options)
    report.print()
  } finally {
    await server.dispose()
  }
}

async function compare(
  server: PostgresServer,
  report: Report,
  name: string,
  { isLatency, others, target, ...comparison }: Comparison,
  { beside, monitoringCost, runs, seconds }: BenchOptions,
): Promise<void> {
  console.error(`measuring ${name}`)
  const ours: SetUp = { library: 'mpreg', ...comparison.ours }
  // The contender without monitoring comes first, so that its runs are adjacent to MPREG's.
  const changes = {
    ...(monitoringCost && { unmonitored: UNMONITORED }),
    mpreg: {},
    ...others,
    ...(beside && { beside: { checkout: beside } }),
  }
  const setUps = Object.values(changes).map((change) => ({ ...ours, ...change }))
  const samples = await inTurns<Measured | number>(server, setUps, runs, (contender) =>
    isLatency ? latencyOf(contender) : contender.measure(seconds),
  )
  const figures = new Map<string, number[]>()
  for (const [at, system] of Object.keys(changes).entries()) {
    const all = samples[at] ?? []
    figures.set(
      system,
      all.map((one) => (typeof one === 'number' ? one : one.rate)),
    )
    if (isLatency) report.result(`${name}_${system}`, 'ms', summarize(all as number[]))
    else reportRuns(report, `${name}_${system}`, all as Measured[], ['rate', 'costUs'])
  }
  function ratio(label: string, systems: readonly string[], aim: string): void {
    const theirs = systems.flatMap((system) => (figures.has(system) ? [figures.get(system)] : []))
    const best = (run: number): number =>
      (isLatency ? Math.min : Math.max)(...theirs.map((all) => all?.[run] ?? Number.NaN))
    const ratios = figures.get('mpreg')?.map((figure, run) => figure / best(run)) ?? []
    if (theirs.length > 0) report.ratio(`${name}_vs_${label}`, summarize(ratios), aim)
  }
  const rivals = Object.keys(others).filter((system) => system !== 'bare_sql')
  if (rivals.length > 1) ratio('best_peer', rivals, target)
  for (const system of rivals) ratio(system, [system], rivals.length === 1 ? target : 'none')
  for (const system of ['bare_sql', 'beside', 'unmonitored']) ratio(system, [system], 'none')
}

/** Measures what a job costs the server when more replicas share it. */
async function measureScale(
  server: PostgresServer,
  report: Report,
  replicas: number,
  { runs, seconds }: BenchOptions,
): Promise<void> {
  console.error(`measuring scale_${replicas}`)
  const setUp: SetUp = { ...JOBS, library: 'mpreg', replicas }
  const [all = []] = await inTurns(server, [setUp], runs, (one) => one.measure(seconds))
  reportRuns(report, `scale_${replicas}`, all, ['rate', 'costUs', 'serverUs', 'logBytes'])
}

/** Returns the samples of each system. */
async function inTurns<T>(
  server: PostgresServer,
  setUps: readonly SetUp[],
  runs: number,
  measure: (contender: Contender) => Promise<T>,
): Promise<T[][]> {
  const samples = new Map<Contender, T[]>()
  try {
    for (const setUp of setUps) {
      const contender = await startContender(server, setUp)
      samples.set(contender, [])
      await contender.warmUp()
      contender.rest(true)
    }
    for (let run = 0; run < runs; run++)
      for (const [contender, own] of run % 2 === 0 ? samples : [...samples].reverse()) {
        contender.rest(false)
        await contender.vacuum()
        await contender.warmUp(0)
        own.push(await measure(contender))
        contender.rest(true)
      }
    return [...samples.values()]
  } finally {
    for (const contender of samples.keys()) {
      contender.rest(false)
      await contender.stop()
    }
  }
}

async function latencyOf(contender: Contender): Promise<number> {
  const times: number[] = []
  while (times.length < IDLE_SENDS) times.push(await sleep(IDLE_MS).then(contender.latency))
  return summarize(times).median
}

const COLUMNS = {
  rate: ['', 'messages/s'],
  costUs: ['_processor', 'us/message'],
  serverUs: ['_server_processor', 'us/message'],
  logBytes: ['_log', 'bytes/message'],
} as const

function reportRuns(
  report: Report,
  name: string,
  runs: readonly Measured[],
  fields: readonly (keyof Measured)[],
): void {
  for (const field of fields) {
    const [suffix, unit] = COLUMNS[field]
    report.result(name + suffix, unit, summarize(runs.map((run) => run[field])))
  }
}
